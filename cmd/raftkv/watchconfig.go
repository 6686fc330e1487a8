package main

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/config"
)

// watchConfig checks each edit of the file, so that the status shows a mistake before the next start fails on it.
// While cluster.auto_join is on, it applies cluster.voters: nothing sends a signal when Kubernetes updates
// a ConfigMap. Other keys wait for a reload. It returns when ctx ends.
func watchConfig(ctx context.Context, file string, flags []config.Flag, log *slog.Logger, control *daemon.Control) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var seen []byte
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
			continue // being replaced, or a pipe that can be read only once
		}
		content, err := os.ReadFile(file)
		if err != nil || bytes.Equal(content, seen) {
			continue
		}
		seen = content
		l, err := loadConfig(file, flags)
		if control.FileChecked(err); err != nil {
			log.Warn("the configuration file has changed and is invalid: "+err.Error(), "file", file)
		} else if changed, err := control.SetVoters(l.Config); err != nil {
			log.Warn("the configuration file has changed, but cluster.voters stays as it was: "+err.Error(), "file", file)
		} else if changed {
			log.Info("applied the new cluster.voters", "file", file, "voters", len(l.Cluster.Voters))
		}
	}
}
