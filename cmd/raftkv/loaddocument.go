package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/jsonvalue"
	"github.com/raftkv/raftkv/internal/rdb"
)

// storeBytes is the most JSON that is sent as one request.
const storeBytes = 256 << 10

// aloneBytes is the size above which collections are staged one at a time, because the memory check counts one staged copy.
const aloneBytes = 1 << 20

// store writes the collection of one line: in one request if that can hold it, else in several steps.
func (l *loader) store(ctx context.Context, c *client.Client, it loadItem) error {
	d := jsonvalue.Document(*it.document)
	small := len(d.Value)+len(d.ValueBase64) <= storeBytes
	if !small || d.Type == "stream" {
		r, err := d.Record([]byte(it.key), time.Now().UnixMilli())
		switch {
		case err == nil && (!small || pendingButDeleted(r)):
			if r.DB = it.db.number; r.Size() > aloneBytes {
				l.staging.Lock()
				defer l.staging.Unlock()
			}
			return writeRecord(ctx, l.clients.config, r)
		case !small:
			return err
		}
	}
	return c.Store(ctx, it.key, *it.document)
}

func writeRecord(ctx context.Context, cfg client.Config, r *rdb.Record) error {
	cluster := bulk.NewCluster(ctx, cfg)
	defer cluster.Close()
	src := func(yield func(*rdb.Record) error) error { return yield(r) }
	plan, err := bulk.Check(cluster, src, bulk.Options{MayEvict: true})
	if err != nil {
		return err
	}
	if plan.Problems != nil {
		return fmt.Errorf("the cluster cannot hold %s", strings.Join(plan.Problems, "; "))
	}
	_, err = writeRecords(ctx, cluster, plan.Writes(src), false)
	return err
}

// pendingButDeleted reports whether a stream has deliveries of deleted entries, which RAFT STORE would drop.
func pendingButDeleted(r *rdb.Record) bool {
	deleted := func(p rdb.Pending) bool {
		_, found := slices.BinarySearchFunc(r.Entries, p.ID, func(e rdb.Entry, id rdb.ID) int { return e.ID.Compare(id) })
		return !found
	}
	for _, g := range r.State.Groups {
		for _, c := range g.Consumers {
			if slices.ContainsFunc(c.Pending, deleted) {
				return true
			}
		}
	}
	return false
}
