package main

import (
	"context"
	"slices"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/jsonvalue"
	"github.com/raftkv/raftkv/internal/rdb"
)

// storeBytes is the most JSON that is sent as one request.
const storeBytes = 256 << 10

// store writes the collection of one line: in one request if that can hold it, else in several steps.
func (l *loader) store(ctx context.Context, c *client.Client, it loadItem) error {
	d := jsonvalue.Document(*it.document)
	small := len(d.Value)+len(d.ValueBase64) <= storeBytes
	if !small || d.Type == "stream" {
		r, err := d.Record([]byte(it.key), time.Now().UnixMilli())
		switch {
		case err == nil && (!small || pendingButDeleted(r)):
			r.DB = it.db.number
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
	if err := bulk.RemoveLeftovers(cluster, bulk.Key{DB: r.DB, Name: string(r.Key)}); err != nil {
		return err
	}
	_, err := writeRecords(ctx, cluster, func(yield func(*rdb.Record) error) error { return yield(r) }, false)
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
