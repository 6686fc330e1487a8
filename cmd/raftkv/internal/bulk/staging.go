package bulk

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/internal/prefix"
	"github.com/raftkv/raftkv/internal/rdb"
)

const (
	// stagingSeconds is the TTL of an unfinished value, so that it goes even if a killed writer
	// is never run again. A writer that stalls for so long has already lost its session.
	stagingSeconds = 7200
	// stagingNameBytes is how much of a key's name its staging key repeats, to match the same ACL patterns.
	stagingNameBytes = 200
)

// stagingPrefix returns the name of a key's staging key without the session that ends it.
func stagingPrefix(key string) string {
	if len(key) > stagingNameBytes {
		key = fmt.Sprintf("%s%016x", key[:stagingNameBytes], xxh3.HashString(key))
	}
	return key + ":raftkv-staging:"
}

// needsStaging reports whether a record belongs to a collection that does not fit into one transaction.
func needsStaging(r *rdb.Record) bool {
	return r.Kind != rdb.String && r.Kind < rdb.Function &&
		(r.Continued || r.More || r.Size() > batchBytes || commands(r) > min(batchCommands, batchBytes/(1+len(r.Key))))
}

// leftovers returns the staging keys of a key, and their size as MEMORY USAGE reports it.
// It finds none for a user who may not list keys.
func leftovers(c *Cluster, k Key) (names []string, usage int64, err error) {
	start := stagingPrefix(k.Name)
	replies, err := c.Run(k.DB, new(Pipeline).Add("RAFT", "SCAN", prefix.Before(start), "MATCH", prefix.Pattern(start), "COUNT", "32"))
	if isReply(err) { // no such database, which Check reports
		return nil, 0, nil
	} else if err != nil || len(replies[0].Array) == 0 {
		return nil, 0, err
	}
	for _, v := range replies[0].Array[1:] {
		name := v.Text()
		if _, err := strconv.ParseUint(strings.TrimPrefix(name, start), 10, 64); err != nil {
			continue
		}
		facts, err := c.Run(k.DB, new(Pipeline).Add("TTL", name).Add("MEMORY", "USAGE", name))
		if err != nil {
			return nil, 0, err
		}
		if ttl := facts[0].Int; ttl > 0 && ttl <= stagingSeconds {
			names, usage = append(names, name), usage+facts[1].Int
		}
	}
	return names, usage, nil
}

// removeLeftovers deletes what killed writers have staged for a key. A writer that is still
// staging that key notices the loss and fails.
func removeLeftovers(c *Cluster, k Key) error {
	names, _, err := leftovers(c, k)
	if len(names) > 0 {
		_, err = single(c.Run(k.DB, new(Pipeline).Add(append([]string{"DEL"}, names...)...)))
	}
	return err
}

// removeStaged deletes the unfinished value, also after an interrupt.
func (w *Writer) removeStaged() error {
	c := w.cluster
	if c.ctx.Err() != nil {
		c = NewCluster(context.WithoutCancel(c.ctx), c.cfg)
		defer c.Close()
	}
	// Closing the session first keeps a transaction in flight from creating the key again.
	replies, err := c.Run(w.staging.DB, new(Pipeline).Add("SESSION", "CLOSE", w.session).Add("DEL", w.staging.Name))
	if err == nil {
		err = FirstError(replies[1])
	}
	if err != nil {
		return fmt.Errorf("the unfinished value %.250q remains until the next run, or for two hours: %v", w.staging.Name, err)
	}
	return nil
}
