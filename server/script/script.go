// Package script runs the Lua scripts of EVAL as Redis 7.4 does, with the table server
// and os.clock of later versions.
//
// It knows no node, no network and no clock: a script sees the store through its
// Host alone, and nothing that it does outlives its run but what the Host made of
// its calls. Every run has limits that hold inside one call too: no pattern, no
// concatenation and no table makes a script exceed its steps or its memory.
//
// Read Compile first, then Engine.Run, then Host.
package script

import (
	"crypto/sha1"
	"encoding/hex"
	"sync"
	"time"

	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/script/lua"
)

// Host is what a running script sees of the store. One goroutine, that of
// Engine.Run, calls it.
type Host interface {
	// Call runs one Redis command of the script and returns its reply as version 2 or 3 of the
	// protocol has it: the script chooses with redis.setresp, and the shapes differ. Errors are
	// Values of KindError whose text begins with its prefix (ERR, WRONGTYPE ...). Call may keep args.
	Call(args [][]byte, version int) resp.Value
	// Log writes msg, which redis.log was called with, at level: 0 is debug, 3 a warning.
	Log(level int, msg string)
}

// Permitter is what a Host implements besides if its scripts may ask for
// permissions with redis.acl_check_cmd.
type Permitter interface {
	// Permitted reports whether the script's user may run the command args; known
	// is false if there is no such command.
	Permitted(args [][]byte) (permitted, known bool)
}

// Ender is what a Host implements besides to hear that the script was ended, by a limit or by
// Run.Stop, instead of coming to its own end: text is the reply. What it did until then is half done.
type Ender interface{ Ended(text string) }

// PanicObserver is a Host that wants to know of a panic in the engine, which ends the script with an error.
// Panicked gets the result of recover, and is called while the stack still shows the cause.
type PanicObserver interface{ Panicked(recovered any) }

// Flags are what a script says of itself in its first line: "#!lua flags=no-writes".
type Flags uint8

// The flags of Redis 7.0.15.
const (
	NoWrites   Flags = 1 << iota // "no-writes": it may run where only reads are allowed, and its writes are refused
	AllowOOM                     // "allow-oom"
	AllowStale                   // "allow-stale"
	NoCluster                    // "no-cluster"
	CrossSlot                    // "allow-cross-slot-keys"
	Declared                     // there is such a line: without one Redis assumes what it did before there were flags
)

// Script is a compiled script. It never changes, and any number of goroutines may
// run it at the same time.
type Script struct {
	sha      string
	function string // the name of a library function, which has no SHA
	flags    Flags
	chunk    *lua.Chunk
	states   *sync.Pool // of a library function: Lua states in which the library is loaded
}

// SHA returns the name of the script for EVALSHA.
func (s *Script) SHA() string { return s.sha }

// Flags returns what the first line of the script declares.
func (s *Script) Flags() Flags { return s.flags }

// SHA returns the name of a script for EVALSHA: SHA1 in lower-case hexadecimal digits.
func SHA(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

// Limits bound one run. A zero field stands for its default.
type Limits struct {
	Steps  int // instructions of the Lua machine, and what library functions do in their place; default 10,000,000
	Memory int // bytes that all its values may take at a time; default 64 MiB
	Reply  int // bytes of the reply; default 64 MiB
}

// Run is one run of a script.
type Run struct {
	Keys, Args [][]byte // KEYS and ARGV
	Limits     Limits
	// Stop is asked every few thousand steps whether to end the script: after SCRIPT
	// KILL, or at a deadline. nil never ends it. A script can't catch that.
	Stop func() bool
	// Seed is where math.random begins; 0 draws a seed.
	Seed uint64
	// Clock is the monotonic clock of os.clock. nil stands still at 0.
	Clock func() time.Duration
}
