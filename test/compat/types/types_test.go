// Package types sends random commands to Redis 7.4 and to our server, and compares
// what clients read, byte by byte.
package types

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/resp"
	server "github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

var (
	seed = flag.Uint64("seed", 1, "where random commands begin")
	many = flag.Int("many", 20_000, "how many random commands there are of each type")
	show = flag.Bool("show", false, "print each command with its reply")
)

// kind is one type of value: how its commands are drawn.
type kind struct {
	name string
	draw func(m *maker) []string
	// unordered are commands whose elements come in an order that means nothing. They are sorted, by
	// pairs if the number is 2.
	unordered map[string]int
}

// kinds are all types. Each has a file of its own.
func kinds() []kind { return []kind{hashes(), sets(), zsets(), lists(), sorting(), geos()} }

// maker draws commands. Most make sense.
type maker struct{ *rand.Rand }

func (m *maker) pick(list ...string) string { return list[m.IntN(len(list))] }

// key is one of few, so that they meet keys of other types now and then.
func (m *maker) key() string { return m.pick("a", "b", "c", "d") }

// name is one of few, and now and then a long one.
func (m *maker) name() string {
	if m.IntN(40) == 0 {
		return strings.Repeat("n", 20+m.IntN(600))
	}
	return m.pick("x", "y", "z", "1", "2", "17", "-3", "", "\xff\x00", "f1", "f2", "f3", "f4", "f5", "F6")
}

func (m *maker) number() string {
	return m.pick("0", "1", "-1", "2", "3", "-2", "10", "100", "9223372036854775807", "-9223372036854775808", "1.5", "-0.25", "1e3", "x", "", " 1", "inf", "nan")
}

func (m *maker) names(most int) (list []string) {
	for range 1 + m.IntN(most) {
		list = append(list, m.name())
	}
	return list
}

// generic is a command on keys of any type.
func (m *maker) generic() []string {
	k := m.key()
	switch m.IntN(16) {
	case 0:
		return []string{"DEL", k}
	case 1:
		return []string{"SET", k, m.name()}
	case 2:
		return []string{"RENAME", k, m.key()}
	case 3:
		return []string{"COPY", k, m.key(), "REPLACE"}
	case 4:
		return []string{"EXPIRE", k, "1000"}
	case 5:
		return []string{"PERSIST", k}
	case 6:
		return []string{"GET", k}
	case 7:
		return []string{"APPEND", k, "x"}
	case 8:
		return []string{"STRLEN", k}
	case 9:
		return []string{"MGET", k, m.key()}
	case 10:
		return []string{"EXISTS", k, m.key()}
	case 11, 12:
		return []string{"OBJECT", "ENCODING", k}
	}
	return []string{"TYPE", k}
}

// runner is a script that runs a command in a version of the protocol, and returns its reply or error.
const runner = `redis.setresp(ARGV[1]) local r = redis.pcall(unpack(ARGV, 2)) return type(r) == 'table' and r.err or r`

// inOneOrder sorts the names in a reply: maps that scripts return have no order.
func inOneOrder(raw string) string {
	v, err := resp.NewReplyReader(strings.NewReader(raw), resp.ReplyLimits{}).Read()
	if err != nil {
		return raw
	}
	var sort func(resp.Value)
	sort = func(v resp.Value) {
		for _, e := range v.Array {
			sort(e)
		}
		if v.Kind == resp.KindMap {
			pairs := slices.Collect(slices.Chunk(slices.Clone(v.Array), 2))
			slices.SortFunc(pairs, func(a, b []resp.Value) int { return bytes.Compare(a[0].Bytes, b[0].Bytes) })
			copy(v.Array, slices.Concat(pairs...))
		}
	}
	sort(v)
	w := resp.Writer{Proto: 3}
	w.Value(v)
	return raw[:1] + string(w.Bytes()[1:])
}

// startInMemory starts a server without a log, at the newest cluster version.
func startInMemory(t *testing.T) string {
	addr, _ := resptest.Start(t, resptest.NewMemory(), server.Config{})
	redistest.Dial(t, "tcp", addr).Do("EVAL", "return 1", "0") // it raises the version as commands need it
	return addr
}

func TestRepliesAreThoseOfRedis(t *testing.T) {
	socket, follower := redistest.Start(t), redistest.StartFollower(t)
	for _, x := range append(kinds(), streams(), groups(), databases()) {
		for way := range 5 {
			proto, script, replicated := 2+way%2, way == 2 || way == 3, way == 4
			name, commands := fmt.Sprintf("%s in version %d", x.name, proto), *many
			if script {
				name, commands = name+" of scripts", commands/5
			}
			if replicated {
				name, commands = name+" at a follower", commands/20
			}
			t.Run(name, func(t *testing.T) {
				addr := follower
				if !replicated {
					addr = startInMemory(t)
				}
				theirs, ours := redistest.Dial(t, "unix", socket), redistest.Dial(t, "tcp", addr)
				for _, l := range []*redistest.Link{theirs, ours} {
					l.Do("HELLO", fmt.Sprint(proto))
					l.Do("FLUSHALL")
				}
				m := &maker{rand.New(rand.NewPCG(*seed, uint64(way)))}
				var before []string
				for n := range commands {
					args := x.draw(m)
					if m.IntN(25) == 0 {
						args = m.generic()
					}
					sent := args
					if script {
						sent = append([]string{"EVAL", runner, "0", fmt.Sprint(proto)}, args...)
					}
					theirs.Do(sent...)
					ours.Do(sent...)
					want, got := theirs.Raw.String(), ours.Raw.String()
					if script {
						want, got = inOneOrder(want), inOneOrder(got)
					}
					if *show {
						fmt.Printf("%.200q %.200q\n", args, want)
					}
					if by := x.unordered[strings.ToUpper(args[0])]; by > 0 {
						want, got = sorted(want, by), sorted(got, by)
					}
					want, got = timeless(want, x.name), timeless(got, x.name)
					if x.name == "places" && args[0] == "ZRANGE" {
						want, got = rounded(want), rounded(got)
					}
					if slices.Contains(args, "OBJECT") && encodingHasHistory(want, got) {
						want = got
					}
					before = append(before, fmt.Sprintf("%.200q", args))
					if want != got {
						t.Fatalf("-seed %d, command %d\n%s\n got %.600q\nwant %.600q", *seed, n, strings.Join(before[max(0, len(before)-12):], "\n"), got, want)
					}
				}
				t.Logf("%d commands compared", len(before))
			})
		}
	}
}

// encodingHasHistory reports whether Redis's encoding differs from ours because of what the key held earlier:
// a string that APPEND made, a set that had other members.
func encodingHasHistory(theirs, ours string) bool {
	pair := strings.Fields(theirs + ours)
	return len(pair) == 4 && slices.Contains([]string{"raw embstr", "hashtable listpack", "listpack intset"}, pair[1]+" "+pair[3])
}

// sorted sorts the elements of a reply, each of so many values.
func sorted(raw string, by int) string {
	v, err := resp.NewReplyReader(strings.NewReader(raw), resp.ReplyLimits{}).Read()
	if err != nil || len(v.Array) == 0 {
		return raw
	}
	var list []string
	for part := range slices.Chunk(v.Array, by) {
		list = append(list, fmt.Sprintf("%+v", part))
	}
	slices.Sort(list)
	return raw[:1] + strings.Join(list, "\n")
}
