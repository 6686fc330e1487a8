package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// aofPart matches the files in the AOF directory of Redis 7 and newer. The first group is appendfilename.
var aofPart = regexp.MustCompile(`^(.+)\.(?:\d+\.(?:base\.rdb|base\.aof|incr\.aof)|manifest)$`)

// aof is an append-only file of Redis: a single file, or a directory of parts with a manifest.
type aof struct {
	path  string // of the file or the directory
	parts string // the name that the parts begin with; empty for a single file
}

// aofOf returns the append-only file to which a file belongs. path is empty for standard input.
func aofOf(path string) aof {
	if m := aofPart.FindStringSubmatch(filepath.Base(path)); m != nil {
		return aof{filepath.Dir(path), m[1]}
	}
	if path == "" {
		return aof{"appendonlydir", "appendonly.aof"}
	}
	return aof{path: path}
}

// refuseAOFPath returns an error if path names an AOF directory, the directory above it, or one of its files.
// Other append-only files are recognized by their content.
func refuseAOFPath(path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil // reported when it is opened
	case !info.IsDir() && aofPart.MatchString(info.Name()):
		return aofOf(path).refusal()
	}
	for _, dir := range []string{path, filepath.Join(path, "appendonlydir")} {
		entries, _ := os.ReadDir(dir) // none for a file
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), ".aof.manifest") || aofPart.MatchString(e.Name()) && strings.HasSuffix(e.Name(), ".incr.aof") {
				return aofOf(filepath.Join(dir, e.Name())).refusal()
			}
		}
	}
	return nil
}

// isCommandLog reports whether head is the start of an append-only file without an RDB preamble.
func isCommandLog(head []byte) bool {
	return bytes.HasPrefix(head, []byte("#TS:")) || len(head) > 1 && head[0] == '*' && head[1] >= '1' && head[1] <= '9'
}

// aofError refuses an append-only file, and says how to convert it.
type aofError struct{ aof }

func (a aof) refusal() error { return aofError{a} }

func (e aofError) Error() string {
	cp, option := "cp "+shellQuoted(e.path)+" aof-copy/appendonly.aof", ""
	if e.parts != "" {
		cp, option = "cp -R "+shellQuoted(e.path)+" aof-copy/appendonlydir", " --appendfilename "+shellQuoted(e.parts)
	}
	return fmt.Sprintf(`nothing was written: this is an append-only file (AOF) or a part of one, and only Redis can replay it.
Its base file alone lacks every write since the last rewrite. Convert a copy with the version of Redis or Valkey that wrote it:
  mkdir aof-copy && %s
  redis-server --dir aof-copy --port 0 --unixsocket redis.sock --appendonly yes%s &
  until redis-cli -e -s aof-copy/redis.sock save; do sleep 1; done
  redis-cli -s aof-copy/redis.sock shutdown
  raftkv load aof-copy/dump.rdb`, cp, option)
}

func shellQuoted(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
