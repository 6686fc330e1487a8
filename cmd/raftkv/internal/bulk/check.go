package bulk

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/server/script"
	"github.com/raftkv/raftkv/statemachine"
)

// Limits are the sizes that a cluster accepts.
type Limits struct{ valueBytes int }

// limits assumes the defaults for a user who may not read the configuration.
func (c *Cluster) limits() (Limits, error) {
	l := Limits{valueBytes: int(statemachine.DefaultLimits().ValueBytes)}
	replies, err := c.Run(0, new(Pipeline).Add("CONFIG", "GET", "proto-max-bulk-len"))
	if err == nil && len(replies[0].Array) == 2 {
		l.valueBytes, err = strconv.Atoi(replies[0].Array[1].Text())
	}
	return l, err
}

// Accepts reports whether a command with these arguments is certain to be within the limits.
func (l Limits) Accepts(args [][]byte) bool {
	const maxArgs = 65_000 // every release takes 65,536
	return len(args) <= maxArgs && totalLen(args) <= l.valueBytes
}

// Refuses returns why the cluster cannot hold a record, or "".
func (l Limits) Refuses(r *rdb.Record) string {
	tooLong := func(b []byte) bool { return len(b) > l.valueBytes }
	if slices.ContainsFunc(r.Elements, tooLong) || slices.ContainsFunc(r.Entries, func(e rdb.Entry) bool { return slices.ContainsFunc(e.Fields, tooLong) }) {
		return fmt.Sprintf("a string or element above %d bytes (limits.value_bytes)", l.valueBytes)
	}
	return r.Feature
}

// Report describes a data set.
type Report struct {
	Keys      int64            `json:"keys"`
	Bytes     int64            `json:"bytes"`  // of keys and values
	Memory    int64            `json:"memory"` // estimated bytes towards maxmemory
	Types     map[string]int64 `json:"types"`
	Databases map[int]int64    `json:"databases"`
	WithTTL   int64            `json:"with_ttl"`
	Functions int64            `json:"functions"`
	Problems  []string         `json:"problems,omitempty"` // what the cluster cannot hold
	Skipped   []Skipped        `json:"skipped,omitempty"`  // by Options.SkipUnsupported; the other fields do not count them

	skippable bool // Options.SkipUnsupported would remove a problem
}

// Skipped is a key that is left out because the cluster cannot hold its value.
type Skipped struct {
	Key
	Reason string `json:"reason"`
}

func (s Skipped) String() string {
	return fmt.Sprintf("skipped key %q in database %d: %s", s.Name, s.DB, s.Reason)
}

// Err returns an error that lists the problems, or nil.
func (r *Report) Err() error {
	if len(r.Problems) == 0 {
		return nil
	}
	advice := ""
	if r.skippable {
		advice = "\n--skip-unsupported leaves out keys with such values, and lists them"
	}
	return fmt.Errorf("nothing was written, because the cluster cannot hold:\n  %s%s", strings.Join(r.Problems, "\n  "), advice)
}

// Options say how the data will be written.
type Options struct {
	DryRun          bool // it will not be: Check deletes no leftovers
	Flushed         bool // all keys and functions are deleted first
	Missing         bool // as Writer.Missing
	InPlace         bool // as Writer.InPlace
	Bounded         bool // as Writer.Bounded
	MayEvict        bool // a cluster with an eviction policy needs no free memory
	SkipUnsupported bool // keys whose values the cluster cannot hold are left out
	// Deleted, if set, returns the MEMORY USAGE of keys that are deleted first. They include all that the data replaces.
	Deleted func() (int64, error)
}

// Plan is the result of Check: a Report, and the keys that are not to be written.
type Plan struct {
	Report
	Existing int64 // keys that Options.Missing leaves alone

	left    []uint64 // a bit per key of the source: it stays as it is in the cluster
	skipped map[Key]bool
}

func (p *Plan) leave(number int) {
	for len(p.left) <= number/64 {
		p.left = append(p.left, 0)
	}
	p.left[number/64] |= 1 << (number % 64)
}

// Writes returns the records that are to be written. Unless Options.InPlace was set, src must
// yield the same keys in the same order as for Check.
//
// With Options.Missing, a key that existed during Check is not written even if it is gone by now:
// an eviction must not bring its old value back.
func (p *Plan) Writes(src rdb.Source) rdb.Source {
	return func(yield func(*rdb.Record) error) error {
		return numbered(src, func(n int, r *rdb.Record) error {
			if n >= 0 && (n/64 < len(p.left) && p.left[n/64]&(1<<(n%64)) != 0 || p.skipped[Key{r.DB, string(r.Key)}]) {
				return nil
			}
			return yield(r)
		})
	}
}

// feature is something in the data that a cluster may lack.
type feature struct {
	probe    []string // a read that fails if the cluster lacks it; nil if it certainly does
	examples []string
	count    int64
	last     Key // counted last
}

// checker builds a Plan.
type checker struct {
	Plan
	c           *Cluster
	opts        Options
	limits      Limits
	features    map[string]*feature
	libraries   []*script.Library
	longest     string // key
	forecast    forecast
	reclaimable int64 // bytes of leftovers that a dry run has not deleted
}

// Check reads all of src, and reports whether the cluster can hold it at every step of writing it.
// It changes nothing, except that it deletes what earlier runs have left in staging keys.
func Check(c *Cluster, src rdb.Source, opts Options) (*Plan, error) {
	limits, err := c.limits()
	if err != nil {
		return nil, err
	}
	k := &checker{c: c, opts: opts, limits: limits, features: map[string]*feature{}}
	k.Types, k.Databases, k.skipped = map[string]int64{}, map[int]int64{}, map[Key]bool{}
	k.forecast = forecast{c: c, plan: &k.Plan, opts: opts}
	addPart := summarize(limits, k.addKey)
	err = src(func(r *rdb.Record) error {
		k.addRecord(r)
		return addPart(r)
	})
	for _, step := range []func() error{k.forecast.flush, k.ask, k.askFunctions} {
		if err == nil {
			err = step()
		}
	}
	if err == nil && k.Problems == nil {
		err = k.askMemory(src)
	}
	return &k.Plan, err
}

func (k *checker) addRecord(r *rdb.Record) {
	const unusedKey = "raftkv:probe"
	if r.Kind == rdb.Function {
		k.addLibrary(r)
	}
	if r.FieldExpiry != nil {
		k.needs(Key{r.DB, string(r.Key)}, "hash field TTLs", "HPTTL", unusedKey, "FIELDS", "1", "f")
	}
	if r.State != nil {
		k.needs(Key{r.DB, string(r.Key)}, "imported streams, until every node is upgraded", "DUMP", unusedKey)
	}
}

func (k *checker) addLibrary(r *rdb.Record) {
	k.Functions++
	k.Bytes += int64(r.Size())
	k.Memory += statemachine.Footprint(r)
	lib, err := CompileLibrary(r)
	if err != nil {
		k.problem("%v", err)
		return
	}
	k.libraries = append(k.libraries, lib)
	k.needs(Key{Name: lib.Name}, "function libraries", "FUNCTION", "LIST")
}

// CompileLibrary loads a function library as FUNCTION LOAD does, without storing it.
func CompileLibrary(r *rdb.Record) (*script.Library, error) {
	lib, err := script.CompileLibrary(r.Elements[0])
	if err != nil {
		header, _, _ := strings.Cut(string(r.Elements[0]), "\n")
		return nil, fmt.Errorf("the function library %.60q, which does not load: %w", header, err)
	}
	return lib, nil
}

func (k *checker) addKey(s summary) (err error) {
	switch {
	case s.unsupported != "" && k.opts.SkipUnsupported:
		k.Skipped, k.skipped[s.Key] = append(k.Skipped, Skipped{s.Key, s.unsupported}), true
		return nil
	case s.unsupported != "":
		k.needs(s.Key, s.unsupported)
		k.skippable = true
	}
	k.Keys++
	k.Bytes += s.bytes
	k.Memory += s.footprint
	k.Types[s.kind.String()]++
	k.Databases[s.DB]++
	if s.hasTTL {
		k.WithTTL++
	}
	if len(s.Name) > len(k.longest) {
		k.longest = s.Name
	}
	switch {
	case !s.staged || k.opts.InPlace:
	case k.opts.DryRun:
		var usage int64
		_, usage, err = leftovers(k.c, s.Key)
		if usage > 0 {
			k.reclaimable += s.footprint - s.growthOver(usage)
		}
	default:
		err = removeLeftovers(k.c, s.Key)
	}
	if err == nil && k.opts.Missing {
		err = k.forecast.add(s)
	}
	return err
}

func (k *checker) needs(key Key, name string, probe ...string) {
	f := k.features[name]
	if f == nil {
		f = &feature{probe: probe}
		k.features[name] = f
	}
	if f.count == 0 || f.last != key {
		f.last = key
		if f.count++; f.count <= 5 {
			f.examples = append(f.examples, fmt.Sprintf("%.60q", key.Name))
		}
	}
}

func (k *checker) problem(format string, args ...any) {
	k.Problems = append(k.Problems, fmt.Sprintf(format, args...))
}

// ask compares what the data needs with what the cluster has.
func (k *checker) ask() (failure error) {
	refused := func(db int, probe ...string) bool {
		if failure != nil {
			return false
		}
		_, err := single(k.c.Run(db, new(Pipeline).Add(probe...)))
		e, ok := errors.AsType[*client.ReplyError](err)
		if !ok {
			failure = err
		}
		return ok && e.Code() == "ERR"
	}
	for _, name := range slices.Sorted(maps.Keys(k.features)) {
		if f := k.features[name]; f.probe == nil || refused(0, f.probe...) {
			k.problem("%s: %s (%d in all)", name, strings.Join(f.examples, ", "), f.count)
		}
	}
	for _, db := range slices.Sorted(maps.Keys(k.Databases)) {
		if refused(db, "PING") {
			k.problem("database %d, which it does not have (keys: %d)", db, k.Databases[db])
		}
	}
	if refused(0, "EXISTS", k.longest) {
		k.problem("a key name of %d bytes (limits.key_bytes): %.60q", len(k.longest), k.longest)
	}
	return failure
}

// askFunctions looks for function names that another library of the cluster has. With Options.Missing such a library is left out.
func (k *checker) askFunctions() error {
	if len(k.libraries) == 0 || k.opts.Missing {
		return nil
	}
	owners := map[string]string{} // library by function
	if !k.opts.Flushed {
		replies, err := k.c.Run(0, new(Pipeline).Add("FUNCTION", "LIST"))
		if err != nil {
			return err
		}
		for _, lib := range replies[0].Array {
			for _, f := range Field(lib, "functions").Array {
				owners[strings.ToLower(Field(f, "name").Text())] = Field(lib, "library_name").Text()
			}
		}
	}
	for _, lib := range k.libraries {
		maps.DeleteFunc(owners, func(_, owner string) bool { return strings.EqualFold(owner, lib.Name) })
		for _, f := range lib.Functions {
			if owner := owners[strings.ToLower(f.Name)]; owner != "" {
				k.problem("the function library %q, whose function %q exists in library %q", lib.Name, f.Name, owner)
			}
			owners[strings.ToLower(f.Name)] = lib.Name
		}
	}
	return nil
}
