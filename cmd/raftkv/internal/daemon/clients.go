package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/password"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp"
)

// openAccess makes what decides on clients: users, who come with the state, the
// password that holds before there are any, and TLS.
func (d *daemon) openAccess() error {
	secret, err := password.Read(d.cfg.Redis.PasswordFile)
	if err != nil {
		return fileFault("redis.password_file", err)
	}
	if name := d.cfg.Redis.PasswordFile; name != "" {
		if info, err := os.Stat(name); err == nil {
			if advice := password.TooOpen(info); advice != "" {
				d.log.Warn("other users of this machine can read the password; "+advice, "file", name, "mode", info.Mode().Perm().String())
			}
		}
	}
	d.access = access.NewStore(resp.Catalog(), secret.Clean, d.log, secret.Other...)
	recovery, err := password.Read(d.cfg.Redis.RecoveryPasswordFile)
	if err != nil {
		return fileFault("redis.recovery_password_file", err)
	}
	d.access.SetRecoveryPassword(recovery.Clean, recovery.Other...)
	t := d.cfg.TLS.Client
	if t.Cert == "" {
		return nil
	}
	d.clientCert, err = access.NewTLS(access.TLSFiles{Cert: t.Cert, Key: t.Key, CA: t.CA, Require: t.RequireCert}, d.log)
	if err != nil {
		return fileFault("tls.client", err)
	}
	d.clientTLS = d.clientCert.Config()
	return nil
}

// checkAccess logs each new warning about passwords. It waits for readiness, because a replay passes through old states.
func (d *daemon) checkAccess(logged *[]string) {
	if !d.node.Ready() {
		return
	}
	now := d.access.Warnings()
	for _, w := range now {
		if !slices.Contains(*logged, w) {
			d.log.Warn(w)
		}
	}
	*logged = now
}

// fileFault is the fault of a file that the configuration names.
func fileFault(key string, err error) error {
	code, advice := exit.Config, ""
	switch {
	case errors.Is(err, fs.ErrPermission):
		code, advice = exit.Permission, cmp.Or(hiddenByUnit(err), "; the node's user must be able to read it")
	case errors.Is(err, fs.ErrNotExist):
		code = exit.Disk // it may come with a disk that is mounted late: unlike the others, this code is tried again
	}
	return exit.With(code, fmt.Errorf("%s: %w%s", key, err, advice))
}
