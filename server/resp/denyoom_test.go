package resp

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// The flag DenyOOM of a command and the growth column of its operation state the same fact. Every write
// that the parsers make of guessed arguments is applied above maxmemory, and must be refused if and only if it has the flag.
func TestDenyOOMMatchesGrowth(t *testing.T) {
	m := statemachine.New(statemachine.DefaultLimits())
	apply := func(c statemachine.Command) []byte {
		id := raft.EntryID{Term: 1, Index: m.Applied().Index + 1}
		return m.Apply(raft.Entry{EntryID: id, Type: raft.EntryCommand, Time: 1, Data: statemachine.AppendCommand(nil, c)}, nil)
	}
	apply(statemachine.Command{Op: statemachine.OpLevel, Num: int64(m.MaxLevel())})
	apply(statemachine.Command{Op: statemachine.OpMaxMemory, Flags: statemachine.FlagBytes, Num: 1})
	env := &command.Env{Databases: 16, BelowLevel: func(uint32) bool { return false }}
	env.SetSizes(command.Sizes{Key: 100, Value: 1000, Command: 10_000})

	library := []byte("#!lua name=l\nredis.register_function('f', function() end)")
	values := [][]byte{[]byte("1"), []byte("1"), []byte("1"), []byte("1"), []byte("0"), []byte("k"), []byte(">"), []byte("-"), []byte("u8"), []byte("return 1"), library,
		[]byte(`{"type":"string","value":"v"}`),
		rdb.FunctionPayload([][]byte{library}), (&rdb.Value{Kind: rdb.Stream, State: new(rdb.StreamState)}).Payload()}
	for name, c := range newTable(nil).byName {
		if c.Parse == nil || c.Flags&command.Write == 0 || c.Flags&(command.Script|command.Admin) != 0 || c.Group == "session" { // their parsers need a server
			continue
		}
		random, words := rand.New(rand.NewPCG(1, 2)), regexp.MustCompile(`[A-Z]{2,}`).FindAll([]byte(c.Syntax), -1)
		writes := 0
		for tries := 0; tries < 200_000 && writes < 20; tries++ {
			args := bytes.Split([]byte(name), []byte("|"))
			for n := max(c.Arity, -c.Arity) + random.IntN(5); len(args) < n; {
				if len(words) > 0 && random.IntN(3) == 0 {
					args = append(args, words[random.IntN(len(words))])
				} else {
					args = append(args, values[random.IntN(len(values))])
				}
			}
			var r command.Request
			if !c.Fits(len(args)) || r.Prepare(&c.Spec, args, command.Caller{Env: env, User: new(access.User), Script: true}) != "" {
				continue
			}
			write := r.Cmd
			if r.Then != nil { // a search, whose result is stored
				write = r.Then(statemachine.Result{Kind: statemachine.ResultArray})
			}
			if write.Op == 0 || write.Op.ReadOnly() {
				continue
			}
			writes++
			if got, want := apply(write), c.Flags&command.DenyOOM != 0; bytes.Contains(got, []byte(statemachine.OutOfMemory)) != want {
				t.Errorf("%.40q answers %.60q above maxmemory; DenyOOM is %t", args, got, want)
				break
			}
		}
		if writes == 0 {
			t.Errorf("%s: found no valid arguments", name)
		}
	}
}
