package statemachine

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
)

// mixedKeys begins with one key for each model in mixedCommand.
var mixedKeys = []string{"hash", "set", "zset", "list", "stream", "string", "hll", "other"}

const mixedDatabases = 2

// mixedCommand draws a read or write of any type that a transaction or script may contain.
func (g *generator) mixedCommand(m *Machine) Command {
	db, models := DB(g.draw("db", mixedDatabases)), append(collections(), streamModel())
	if i := g.draw("type", 2*len(models)); i < len(models) {
		return models[i].draw(g, mixedKeys[i]).In(db)
	}
	key, name := mixedKeys[g.draw("key", len(mixedKeys))], fmt.Sprint("f", g.draw("field", 2))
	ttl, to := int64(1+g.draw("ttl", 30)), int64(g.draw("to", mixedDatabases))
	dump, _ := DecodeResult(m.Query(AppendCommand(nil, cmd(OpDump, key)), nil))
	choices := []Command{
		cmd(OpHSet, "hash", name, "1"), cmd(OpHExpire, "hash", name).with(ttl, FlagIn),
		cmd(OpSetRange, "string", "x").with(ttl * 3000), cmd(OpRestore, key, string(dump.Bytes)).with(0, FlagReplace),
		cmd(OpSwapDB).with(1), cmd(OpMove, key).with(to), cmd(OpCopy, key, "other").with(to, FlagToDB, FlagReplace),
		cmd(OpHIncrBy, "hash", name).with(1), cmd(OpHPersist, "hash", name), cmd(OpRename, key, "other"),
		cmd(OpExpire, key).with(m.st.wallMillis()+ttl, FlagAt), cmd(OpDel, key), cmd(OpFlush).with(to),
		cmd(OpAppend, "string", name), cmd(OpPFAdd, "hll", fmt.Sprint(ttl)), cmd(OpPFCount, "hll"),
		cmd(OpFunctionLoad, name, name, key).with(0, FlagReplace), cmd(OpFunctionDelete), cmd(OpScriptLoad, key),
		cmd(OpMemory, key), cmd(OpDump, key), cmd(OpDatabases), cmd(OpRandomKey).with(ttl),
		cmd(OpSetRange, "refused", "x").with(400 << 20),
	}
	choices = append(choices, g.redis8Commands(m, db, key, name, ttl)...)
	return choices[g.draw("command", len(choices))].In(db)
}

func (g *generator) mixedBlock(m *Machine, op Op) Command {
	list := make([]Command, 1+g.draw("commands", 8))
	for i := range list {
		list[i] = g.mixedCommand(m)
	}
	return block(op, nil, list...)
}

// mixedEntry draws a command for the log.
func (g *generator) mixedEntry(m *Machine, session int64) Command {
	switch g.draw("entry", 8) {
	case 0, 1:
		return g.mixedBlock(m, OpBlock)
	case 2:
		return once(session, m.st.session(session).last+1, g.mixedBlock(m, OpBlock))
	case 3:
		return Command{Op: OpClock, Num: int64(g.draw("offset", 1000) - 500)}
	case 4:
		return Command{Op: OpMaxMemory, Flags: FlagPolicy, Seq: uint64(g.draw("policy", int(lastPolicy)+1))}
	case 5:
		move := cmd(OpListMove, "list", "other").In(DB(g.draw("db", mixedDatabases)))
		return cmd(OpWait, fmt.Sprint(m.Applied().Index), string(AppendCommand(nil, move)))
	}
	return g.mixedCommand(m)
}

// visibleData returns the libraries, and the values and expiries of mixedKeys.
func visibleData(m *Machine) []byte {
	reads := []Command{cmd(OpFunctions)}
	for db := range DB(mixedDatabases) {
		for _, key := range mixedKeys {
			reads = append(reads, cmd(OpDump, key).In(db), cmd(OpDeadline, key).In(db))
		}
	}
	return m.Query(AppendCommand(nil, block(OpReadBlock, nil, reads...)), nil)
}

// A leader serves reads, runs scripts and writes snapshots while it applies the log. A replica that
// restores such a snapshot and replays the rest gets the same results, hashes and memory accounting.
func TestRestoredReplicaMatchesTheLeader(t *testing.T) {
	testenv.NotShort(t)
	type outcome struct {
		result string
		hash   [16]byte
		used   int64
	}
	applyTo := func(m *Machine, e raft.Entry) outcome {
		return outcome{string(m.Apply(e, nil)), m.Hash(), m.st.used()}
	}
	rapid.Check(t, func(rt *rapid.T) {
		g, r := newGenerator(rt), levelled(t)
		leader := r.m
		r.do(Command{Op: OpCapacity, Num: 256 << 10 >> g.draw("capacity", 5)})
		r.do(cmd(OpSessionOpen))
		session := int64(leader.Applied().Index)
		for range 4 {
			var (
				log      []raft.Entry
				outcomes []outcome
				snapshot []byte
			)
			commit := func(data []byte) {
				e := r.entry(data)
				log, outcomes = append(log, e), append(outcomes, applyTo(leader, e))
				leader.st.check(rt)
			}
			step := func(size int) {
				var err error
				if snapshot, _, err = leader.Step(snapshot, size); err != nil {
					rt.Fatal(err)
				}
			}
			frozen := meta(leader)
			if err := leader.Freeze(); err != nil {
				rt.Fatal(err)
			}
			for range 10 {
				r.now += raft.Time(g.draw("pause", 10)) * millisecond
				v := leader.View(r.now)
				for range g.draw("scripts", 3) {
					v.Run(AppendCommand(nil, g.mixedBlock(leader, OpEvalBlock)), nil)
				}
				seen := visibleData(v.m)
				for _, data := range v.entries {
					commit(data)
				}
				if len(v.entries) > 0 && !bytes.Equal(seen, visibleData(leader)) {
					rt.Fatal("the effects of scripts differ from what the scripts saw")
				}
				commit(AppendCommand(nil, g.mixedEntry(leader, session)))
				step(g.draw("step", 3000))
			}
			step(1 << 30)
			leader.Thaw()

			replica := New(DefaultLimits())
			if err := replica.Restore(frozen, bytes.NewReader(snapshot)); err != nil {
				rt.Fatal(err)
			}
			for i, e := range log {
				if got, want := applyTo(replica, e), outcomes[i]; got != want {
					rt.Fatalf("entry %d: result %.200q, hash %x, %d bytes; the leader has %.200q, %x, %d",
						e.Index, got.result, got.hash, got.used, want.result, want.hash, want.used)
				}
			}
		}
	})
}
