package bulk

import (
	"fmt"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine"
)

// summary describes all parts of one key's value.
type summary struct {
	Key
	number      int // keys before it in the source
	kind        rdb.Kind
	hasTTL      bool
	staged      bool
	bytes       int64 // of the name and the value
	members     int64
	footprint   int64  // towards maxmemory
	unsupported string // why the cluster cannot hold it
}

// summarize returns a function that takes records, and calls done after the last part of each key.
func summarize(l Limits, done func(summary) error) func(*rdb.Record) error {
	s := summary{number: -1}
	return func(r *rdb.Record) error {
		if r.Kind == rdb.Function {
			return nil
		}
		if !r.Continued {
			s = summary{
				Key: Key{r.DB, string(r.Key)}, number: s.number + 1, kind: r.Kind,
				hasTTL: r.ExpireAt != 0, staged: needsStaging(r), bytes: int64(len(r.Key)),
			}
		}
		s.bytes += int64(r.Size())
		s.members += int64(len(r.Elements) / r.Kind.Width())
		s.footprint += statemachine.Footprint(r)
		if reason := l.Refuses(r); reason != "" {
			s.unsupported = reason
		}
		if r.More {
			return nil
		}
		return done(s)
	}
}

// growthOver estimates how much the data grows when the value replaces one of this MEMORY USAGE.
// That command counts less overhead than maxmemory does, so both sizes are compared in its terms.
func (s summary) growthOver(usage int64) int64 {
	const perKey, perMember, perRank, flatBytes = 136, 48, 28, 2048
	own := s.bytes
	switch {
	case s.bytes <= flatBytes:
	case s.kind == rdb.ZSet:
		own += s.members * (perMember + perRank)
	case s.kind == rdb.Hash || s.kind == rdb.Set:
		own += s.members * perMember
	}
	if own = perKey + min(own, s.footprint); own <= usage {
		return own - usage
	}
	return int64(float64(s.footprint) * float64(own-usage) / float64(own))
}

// forecast follows the size of the cluster's data through a load, key by key.
type forecast struct {
	c     *Cluster
	plan  *Plan
	opts  Options
	queue []summary // not looked up yet; all in one database

	growth   int64 // after the keys so far
	peak     int64 // of growth
	usage    int64 // MEMORY USAGE of the keys that are replaced
	replaced []replacement
}

// replacement is a staged value, which needs memory while the old one still exists.
type replacement struct {
	summary
	peak int64
}

func (f *forecast) add(s summary) (err error) {
	if len(f.queue) == batchCommands || len(f.queue) > 0 && f.queue[0].DB != s.DB {
		err = f.flush()
	}
	if s.unsupported == "" {
		f.queue = append(f.queue, s)
	}
	return err
}

func (f *forecast) flush() error {
	queue := f.queue
	if f.queue = queue[:0]; len(queue) == 0 {
		return nil
	}
	var p Pipeline
	for _, s := range queue {
		if p.Add("EXISTS", s.Name); !f.opts.Missing {
			p.Add("MEMORY", "USAGE", s.Name)
		}
	}
	replies, err := f.c.Run(queue[0].DB, &p)
	if isReply(err) { // no such database, which checker.ask reports
		return nil
	} else if err != nil {
		return err
	}
	step := len(replies) / len(queue)
	for i, s := range queue {
		switch exists := replies[step*i].Int == 1; {
		case !exists:
			f.growth += s.footprint
		case f.opts.Missing:
			f.plan.leave(s.number)
			f.plan.Existing++
		default:
			if s.staged && !f.opts.InPlace {
				f.replaced = append(f.replaced, replacement{s, f.growth + s.footprint})
			}
			if usage := replies[step*i+1].Int; usage > 0 { // otherwise it is taken to keep its size
				f.growth += s.growthOver(usage)
				f.usage += usage
			}
		}
		f.peak = max(f.peak, f.growth)
	}
	return nil
}

// askMemory compares the peak size of the load with the cluster's free memory.
func (k *checker) askMemory(src rdb.Source) error {
	// DBSIZE lets a follower catch up.
	replies, err := k.c.Run(0, new(Pipeline).Add("DBSIZE").Add("INFO", "memory"))
	if err != nil {
		return err
	}
	info, f := ParseInfo(replies[1]), &k.forecast
	limit := info.Int("maxmemory")
	if k.opts.Bounded {
		limit -= margin(limit)
	}
	free := limit
	if !k.opts.Flushed {
		free = min(max(limit-info.Int("used_memory")+k.reclaimable, 0), limit)
	}
	switch {
	case limit == 0 || k.Memory <= free || k.opts.MayEvict && info["maxmemory_policy"] != "noeviction":
		return nil
	case k.opts.Flushed:
		f.peak = k.Memory
	case !k.opts.Missing: // which has looked the keys up already
		if err := src(summarize(k.limits, f.add)); err != nil {
			return err
		}
		if err := f.flush(); err != nil {
			return err
		}
	}
	if k.opts.Deleted != nil && !k.opts.Flushed {
		deleted, err := k.opts.Deleted()
		if err != nil {
			return err
		}
		f.peak, free = f.growth+f.usage, max(limit-info.Int("used_memory")+deleted, 0)
	}
	if f.peak > free {
		k.problem("about %s of data, with %s available below maxmemory", mebibytes(f.peak), mebibytes(free))
		return nil
	}
	return k.askReplacements(src, free)
}

// askReplacements deals with the collections that do not fit twice. Those that the cluster already has,
// as after an interrupted load, are left as they are.
func (k *checker) askReplacements(src rdb.Source, free int64) error {
	tight := map[int]replacement{}
	for _, r := range k.forecast.replaced {
		if r.peak > free {
			tight[r.number] = r
		}
	}
	if len(tight) == 0 {
		return nil
	}
	var same comparison
	return numbered(src, func(number int, r *rdb.Record) error {
		old, ok := tight[number]
		if !ok {
			return nil
		}
		if err := same.add(k.c, r); err != nil || r.More {
			return err
		}
		if same.differs {
			k.problem("a second copy of key %.60q (about %s) while it is replaced, with %s available below maxmemory; delete it first, or leave it out as --missing does",
				old.Name, mebibytes(old.footprint), mebibytes(free-old.peak+old.footprint))
		} else {
			k.leave(number)
		}
		return nil
	})
}

// numbered calls visit with each record and the number of its key; -1 for a function library.
func numbered(src rdb.Source, visit func(number int, r *rdb.Record) error) error {
	number := -1
	return src(func(r *rdb.Record) error {
		if r.Kind == rdb.Function {
			return visit(-1, r)
		}
		if !r.Continued {
			number++
		}
		return visit(number, r)
	})
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

// memoryGuard stops a Writer before it displaces keys of the applications.
type memoryGuard struct {
	connection int   // of the Cluster, when evicted was read; each node counts by itself
	evicted    int64 // evicted_keys
}

// admit returns an error if the cluster has begun to evict, or would reach its limit with so many more bytes.
func (g *memoryGuard) admit(c *Cluster, bytes int64) error {
	replies, err := c.Run(0, new(Pipeline).Add("DBSIZE").Add("INFO", "memory").Add("INFO", "stats"))
	if err != nil {
		return err
	}
	memory, before := ParseInfo(replies[1]), *g
	*g = memoryGuard{c.connections, ParseInfo(replies[2]).Int("evicted_keys")}
	switch used, limit := memory.Int("used_memory"), memory.Int("maxmemory"); {
	case before.connection != 0 && g.connection == before.connection && g.evicted > before.evicted:
		return fmt.Errorf("stopped because the cluster has begun to evict keys at its maxmemory of %s", mebibytes(limit))
	case limit > 0 && used+bytes > limit:
		return fmt.Errorf("stopped because the data has grown to %s, and the rest does not fit below the maxmemory of %s", mebibytes(used), mebibytes(limit))
	}
	return nil
}
