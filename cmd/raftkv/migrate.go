package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/cmd/raftkv/internal/migrate"
	"github.com/raftkv/raftkv/internal/password"
	"github.com/raftkv/raftkv/internal/pemfile"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/server/access"
)

func newMigrate() *cobra.Command {
	var f clientFlags
	var source sourceFlags
	var cfg migrate.Config
	cmd := &cobra.Command{
		Use:   "migrate redis://HOST[:PORT]",
		Short: "Move the data of a running Redis or Valkey into the cluster",
		Long: "migrate attaches to Redis as a replica, copies all databases, follows the changes and verifies every key. When it\n" +
			"reports \"in sync\", stop the writes to Redis and press Enter. Switch your applications after it has exited with\n" +
			"status 0; until then nothing else may write to the cluster. It never writes to Redis.\n\n" +
			"If it is interrupted, run it again: it resumes without applying anything twice. Where replication is forbidden\n" +
			"it copies by SCAN, and writes must pause for longer. Use rediss:// for TLS and redis://USER@HOST for an ACL user.\n" +
			"It needs space for the source's RDB files in $TMPDIR.\n\n" +
			"For a Redis Cluster give any node: migrate follows every primary. For a source behind Sentinel give a Sentinel and\n" +
			"--master-name. With --db or --match only those keys are migrated, and the cluster's other keys are left alone.",
		Example: "  raftkv migrate redis://10.0.0.5 --dry-run\n  raftkv migrate rediss://redis.example.com:6380 --source-password-file redis.pw\n" +
			"  raftkv migrate redis://10.0.0.9:26379 --master-name mymaster --db 2",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cfg.Source, err = source.server(args[0]); err != nil {
				return usageError(err)
			}
			if source.sentinelPasswordFile != "" {
				p, err := password.Read(source.sentinelPasswordFile)
				if err != nil {
					return usageError(fmt.Errorf("--sentinel-password-file: %w", err))
				}
				cfg.SentinelPassword = p.Clean
			}
			cfg.MasterName = source.masterName
			if !cfg.Finish && !cfg.DryRun {
				cfg.Enter = enterPresses(cmd.InOrStdin())
			}
			return runMigration(cmd, &f, cfg)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&cfg.DryRun, "dry-run", false, "only check that the cluster can hold the data")
	flags.BoolVar(&cfg.Replace, "replace", false, "delete the cluster's keys and functions, or only the keys of --db and --match, and start over")
	flags.BoolVar(&cfg.Scan, "scan", false, "copy by SCAN instead of attaching as a replica")
	flags.BoolVar(&cfg.Finish, "finish", false, "writes to Redis have stopped: finish without waiting for Enter")
	flags.StringVar(&cfg.Selection.Match, "match", "", "only keys that match this `glob`")
	flags.BoolVar(&cfg.SkipUnsupported, "skip-unsupported", false, skipUnsupportedHelp)
	flags.StringVar(&source.masterName, "master-name", "", "the source is a Sentinel: migrate the master with this `name`")
	flags.StringVar(&source.sentinelPasswordFile, "sentinel-password-file", "", "`file` with the Sentinel's password; default none, else that of Redis")
	flags.StringVar(&source.passwordFile, "source-password-file", "", "`file` with the Redis password; default the one in the URL, else $"+redisPasswordEnv)
	flags.StringVar(&source.caCert, "source-cacert", "", "`file` of the CAs that verify Redis; implies TLS; default the system's")
	flags.StringVar(&source.cert, "source-cert", "", "`file` of the client certificate for Redis; implies TLS")
	flags.StringVar(&source.key, "source-key", "", "private key `file` for --source-cert")
	return f.add(cmd)
}

func runMigration(cmd *cobra.Command, f *clientFlags, cfg migrate.Config) error {
	progress := statusLine{meter: newMeter(cmd.ErrOrStderr()), shown: time.Now()}
	cfg.Event, cfg.Status = progress.event, progress.status
	var result migrate.Result
	var failure error
	err := f.stream(cmd, func(ctx context.Context, _ *client.Client) error {
		// Unlike for load, a number in a URL selects nothing: $RAFTKV_ENDPOINTS must not silently leave data behind.
		if cfg.Target = *f.config; cfg.Target.DB != 0 && !f.db.given {
			return usageError(errors.New("omit the database number in --endpoints; --db migrates a single database"))
		}
		cfg.Selection.OneDB, cfg.Selection.DB = f.db.given, f.db.number
		if result, failure = migrate.Run(ctx, cfg); interrupted(ctx, failure) {
			return exitWith(exitInterrupted, errors.New("interrupted; run the command again, without --replace, to resume"))
		}
		return failure
	})
	progress.clear()
	if err == nil && f.output != outJSON {
		for _, key := range result.Skipped {
			fmt.Fprintln(cmd.OutOrStdout(), key)
		}
	}
	switch {
	case migrate.IsDialError(failure):
		return fmt.Errorf("%w; check the URL (rediss:// for TLS) and the --source-* flags", failure)
	case migrate.IsSourceError(failure): // without the advice about the cluster's flags
		return failure
	case err != nil:
	case f.output == outJSON:
		err = printJSON(cmd.OutOrStdout(), result)
	case cfg.DryRun:
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "no problems found in %s; nothing was written\n", plural(int(result.Keys), "key"))
	default:
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "migrated and verified %s (%s replayed, %s copied again)\nswitch your applications to raftkv now\n",
			plural(int(result.Keys), "key"), plural(int(result.Replayed), "command"), plural(int(result.Recopied), "key"))
	}
	return err
}

// enterPresses returns a channel that holds a value once a line was entered.
func enterPresses(in io.Reader) <-chan struct{} {
	sys.FailBackgroundReads()
	pressed := make(chan struct{}, 1)
	go func() { // ends with the input or the process
		for lines := bufio.NewScanner(in); lines.Scan(); {
			if len(pressed) == 0 {
				pressed <- struct{}{}
			}
		}
	}()
	return pressed
}

const redisPasswordEnv = "REDISCLI_AUTH"

// sourceFlags say how to connect to Redis.
type sourceFlags struct {
	passwordFile, caCert, cert, key  string
	masterName, sentinelPasswordFile string
}

func (f sourceFlags) server(address string) (s bulk.Server, err error) {
	if !strings.Contains(address, "://") {
		address = "redis://" + address
	}
	u, err := url.Parse(address)
	switch { // errors do not quote the address, which may contain a password
	case err != nil || u.Hostname() == "" || u.RawQuery != "" || u.Fragment != "":
		return s, errors.New("the source must be redis://[USER[:PASSWORD]@]HOST[:PORT], with special characters percent-encoded")
	case u.Scheme != "redis" && u.Scheme != "rediss":
		return s, errors.New("the source must begin with redis:// or rediss://")
	case u.Path != "" && u.Path != "/" && u.Path != "/0":
		return s, errors.New("remove the number from the URL; --db migrates a single database")
	}
	port := "6379"
	if f.masterName != "" {
		port = "26379"
	}
	given, _ := u.User.Password()
	s = bulk.Server{
		Addr: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)), User: u.User.Username(), Password: cmp.Or(given, os.Getenv(redisPasswordEnv)),
		Timeout: time.Minute, // as Redis's repl-timeout
	}
	if f.passwordFile != "" {
		p, err := password.Read(f.passwordFile)
		if err != nil {
			return s, fmt.Errorf("--source-password-file: %w", err)
		}
		s.Password = p.Clean
	}
	if u.Scheme == "rediss" || f.caCert != "" || f.cert != "" || f.key != "" {
		s.TLS, err = f.tlsConfig()
	}
	return s, err
}

func (f sourceFlags) tlsConfig() (c *tls.Config, err error) {
	c = &tls.Config{MinVersion: tls.VersionTLS12}
	if f.caCert != "" {
		if c.RootCAs, err = access.ReadCA(f.caCert); err != nil {
			return nil, fmt.Errorf("--source-cacert: %w", err)
		}
	}
	if f.cert != "" || f.key != "" {
		pair, err := pemfile.KeyPair(f.cert, f.key)
		if err != nil {
			return nil, fmt.Errorf("--source-cert and --source-key: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// statusLine redraws one line on a terminal. Elsewhere it prints a line every few seconds.
type statusLine struct {
	*meter
	shown time.Time
}

func (s *statusLine) event(format string, args ...any) {
	s.clear()
	fmt.Fprintf(s.w, format+"\n", args...)
}

func (s *statusLine) status(format string, args ...any) {
	switch elapsed := time.Since(s.shown); {
	case s.on && elapsed >= meterEvery:
		s.clear()
		fmt.Fprintf(s.w, format, args...)
	case elapsed >= 5*time.Second:
		s.event(format, args...)
	default:
		return
	}
	s.shown = time.Now()
}
