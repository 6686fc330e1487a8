package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/viper"
)

// Options says where a configuration comes from.
type Options struct {
	File  string // YAML; empty: none, and then Example is the base
	Flags []Flag // highest
}

// Flag is a value from the command line.
type Flag struct {
	Name  string // as the user wrote it, for messages: --log-level, --set
	Key   string // raft.tick
	Value string // as in YAML
}

// Loaded is a valid configuration and where its values come from.
type Loaded struct {
	Config
	// Origin says for each key that is not at its default where it was set:
	// "n1.yaml:12", "environment RAFTKV_RAFT_TICK", "flag --log-level".
	Origin map[string]string
	// Warnings are what is allowed but probably not meant, one sentence each.
	Warnings []string
}

// Load merges defaults, the file, the environment (RAFTKV_...) and flags, each
// over the one before. The error is Faults, with every fault of all of them, or one of
// the operating system about the file. An empty variable counts as not set.
func Load(o Options) (*Loaded, error) {
	var text []byte
	if o.File != "" {
		var err error
		if text, err = readFile(o.File); err != nil {
			return nil, fmt.Errorf("read the configuration: %w", err)
		}
	}
	loaded, err := loadText(o, text)
	if err == nil || len(text) > maxFile || !utf8.Valid(text) {
		return loaded, err
	}
	if spaces := oddSpaces(o.File, text); len(spaces) > 0 {
		// They are to blame if the faults change without them. Report those that would remain, too.
		if _, plain := loadText(o, withPlainSpaces(text)); plain == nil || plain.Error() != err.Error() {
			rest, _ := errors.AsType[Faults](plain)
			return nil, append(spaces, rest...).err()
		}
	}
	return nil, err
}

// loadText is Load with the content of the file.
func loadText(o Options, text []byte) (*Loaded, error) {
	l := loader{v: newViper(), origin: map[string]origin{}, bad: map[string]bool{}}
	base := Default()
	if o.File == "" {
		base = Example()
	} else if err := l.take(parseFile(o.File, text)); err != nil {
		return nil, err
	}
	l.environment()
	l.flags(o.Flags)
	c := l.merge(base)
	c.resolve()
	l.fitDefaults(&c)
	if !l.broken {
		l.faults = append(l.faults, l.place(c.check(l.bad))...)
	}
	if err := l.faults.err(); err != nil {
		return nil, err
	}
	out := &Loaded{Config: c, Origin: map[string]string{}, Warnings: c.warnings()}
	for key, at := range l.origin {
		out.Origin[key] = at.where
	}
	out.Warnings = append(out.Warnings, strayVariables()...)
	return out, nil
}

func newViper() *viper.Viper { return viper.New() }

// origin is where a value was set.
type origin struct {
	where string // as in Fault.Where
	line  int
	dir   string // relative paths start here; empty: the working directory
	raw   string // as given, if one text
}

type loader struct {
	v      *viper.Viper
	origin map[string]origin // of the value that counts
	lines  map[string]int    // of the file, elements of lists too
	path   string
	bad    map[string]bool // keys with a fault: nothing is concluded from them
	faults Faults
	broken bool // the file can't be read as YAML
}

func (l *loader) fault(f Fault) {
	l.faults = append(l.faults, f)
	l.bad[f.Key] = true
	if list, _, ok := strings.Cut(f.Key, "["); ok {
		l.bad[list] = true
	}
}

// take adds what a file gave.
func (l *loader) take(p *fileValues) error {
	l.path, l.lines, l.broken = p.path, p.lines, p.broken
	for _, f := range p.faults {
		l.fault(f)
	}
	tree := map[string]any{}
	for key, value := range p.values {
		at := origin{where: fmt.Sprintf("%s:%d", p.path, p.lines[key]), line: p.lines[key], dir: filepath.Dir(p.path)}
		at.raw, _ = value.(string)
		l.origin[key] = at
		nest(tree, strings.Split(key, "."), value)
	}
	return l.v.MergeConfigMap(tree)
}

// nest puts a value into nested maps.
func nest(m map[string]any, path []string, value any) {
	for _, name := range path[:len(path)-1] {
		sub, ok := m[name].(map[string]any)
		if !ok {
			sub = map[string]any{}
			m[name] = sub
		}
		m = sub
	}
	m[path[len(path)-1]] = value
}

// environment binds each key to its variable, one by one: no other variable is looked at.
func (l *loader) environment() {
	for _, f := range schema() {
		value, ok := os.LookupEnv(f.env())
		if !ok || value == "" {
			continue
		}
		where := "environment " + f.env()
		if _, what := f.parse(value); what != "" {
			l.fault(Fault{Where: where, Key: f.key, Value: value, What: what, Want: f.allowedText()})
			continue
		}
		if err := l.v.BindEnv(f.key, f.env()); err != nil {
			l.fault(Fault{Where: where, Key: f.key, What: err.Error()})
		}
		l.origin[f.key] = origin{where: where, raw: value}
	}
}

func (l *loader) flags(flags []Flag) {
	for _, fl := range flags {
		where := "flag " + fl.Name
		f, ok := lookup(fl.Key)
		if !ok {
			what := "unknown key"
			if near := Nearest(fl.Key, keys()); near != "" {
				what += ", did you mean " + near + "?"
			}
			l.fault(Fault{Where: where, Key: quoteOdd(fl.Key), What: what, Want: "a key that raftkv config print shows, such as raft.tick"})
			continue
		}
		if _, what := f.parse(fl.Value); what != "" {
			l.fault(Fault{Where: where, Key: f.key, Value: fl.Value, What: what, Want: f.allowedText()})
			continue
		}
		l.v.Set(f.key, fl.Value)
		l.origin[f.key] = origin{where: where, raw: fl.Value}
	}
}

func quoteOdd(key string) string {
	if checkName(strings.NewReplacer("_", "", ".", "").Replace(key)) == "" {
		return key
	}
	return quote(key)
}

// allowedText is allowed, for a value that must fit into one text.
func (f field) allowedText() string {
	if f.isList() {
		return "name=peer/client/http, separated by commas"
	}
	return f.allowed()
}

func keys() []string {
	var ks []string
	for _, f := range schema() {
		ks = append(ks, f.key)
	}
	return ks
}

// merge takes for each key the value that viper settles on.
func (l *loader) merge(base Config) Config {
	c := base
	for _, f := range schema() {
		at, set := l.origin[f.key]
		if !set {
			continue
		}
		v := l.v.Get(f.key)
		if text, ok := v.(string); ok {
			v, _ = f.parse(text) // was parsed without a fault before
		}
		if path, ok := v.(string); ok && f.is == "path" && path != "" && !filepath.IsAbs(path) {
			v = filepath.Join(at.dir, path)
		}
		f.set(&c, v)
	}
	return c
}

// fitDefaults lowers the request sizes that were not set, so that they fit those that were. They stop
// at the defaults of earlier releases: a configuration that was valid then stays valid.
func (l *loader) fitDefaults(c *Config) {
	fit := func(key string, size *Bytes, least, most Bytes) {
		if _, set := l.origin[key]; !set {
			*size = max(min(*size, most), least)
		}
	}
	fit("peer.frame_bytes", &c.Peer.FrameBytes, 32<<20, c.Peer.QueueBytes)
	fit("limits.command_bytes", &c.Limits.CommandBytes, 16<<20, min(c.Peer.FrameBytes-frameOverhead, c.Raft.UncommittedBytes, c.Raft.RetainedBytes/4))
	fit("limits.value_bytes", &c.Limits.ValueBytes, 8<<20, min(c.Limits.CommandBytes-c.Limits.KeyBytes-1024, c.Redis.OutputBytes))
}

// place gives the faults of a check the places where their values were set.
func (l *loader) place(faults Faults) Faults {
	const voter = "cluster.voters["
	all := slices.Clone(faults)
	// The own addresses come from cluster.voters: what is wrong there is told there.
	faults = slices.DeleteFunc(faults, func(f Fault) bool {
		_, given := l.origin[f.Key]
		return !given && !strings.HasPrefix(f.Key, voter) && f.Value != "" && slices.ContainsFunc(all, func(o Fault) bool {
			return strings.HasPrefix(o.Key, voter) && o.Value == f.Value
		})
	})
	for i := range faults {
		f := &faults[i]
		key, _, isElement := strings.Cut(f.Key, "[")
		at, ok := l.origin[key]
		if !ok {
			f.Where = first(l.path, "default")
			continue
		}
		f.Where, f.Line = at.where, at.line
		if isElement && at.line > 0 {
			line, ok := l.lines[f.Key]
			if !ok { // what is missing has the line of its element
				line = l.lines[f.Key[:strings.LastIndex(f.Key, "]")+1]]
			}
			f.Where, f.Line = fmt.Sprintf("%s:%d", l.path, line), line
		}
		if at.raw != "" && f.Value != "" {
			f.Value = at.raw
		}
	}
	return faults
}

// strayVariables warns of RAFTKV_ variables that set nothing: probably misspelt ones.
func strayVariables() []string {
	known := []string{"RAFTKV_ENDPOINTS", "RAFTKV_CACERT", "RAFTKV_USER", "RAFTKV_PASSWORD", "RAFTKV_TEST"}
	for _, f := range schema() {
		known = append(known, f.env())
	}
	var warnings []string
	for _, kv := range os.Environ() {
		name, value, _ := strings.Cut(kv, "=")
		if !strings.HasPrefix(name, envPrefix) || slices.Contains(known, name) || ofPlatform(name, value) {
			continue
		}
		w := "environment " + quoteOdd(name) + " sets no key"
		if near := Nearest(strings.TrimPrefix(name, envPrefix), lowered(known)); near != "" {
			w += ", did you mean " + envPrefix + strings.ToUpper(near) + "?"
		}
		warnings = append(warnings, w)
	}
	slices.Sort(warnings)
	return warnings
}

// Kubernetes and Docker tell a container in these where a service or container called
// raftkv, or raftkv-something, is.
var platformNames = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR|START|END))?)$`)

// ofPlatform tells whether a container platform has set a variable, and not a user.
func ofPlatform(name, value string) bool {
	return platformNames.MatchString(name) ||
		strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://") || // a user who means a port gives a number
		strings.HasSuffix(name, "_NAME") && strings.HasPrefix(value, "/")
}

func lowered(names []string) []string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = strings.ToLower(strings.TrimPrefix(n, envPrefix))
	}
	return out
}
