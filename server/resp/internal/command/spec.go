package command

import (
	"cmp"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

// Spec describes one command or subcommand. COMMAND, ACL checks and the reference are derived from it.
type Spec struct {
	Name  string // lower case; for a subcommand, the part after the bar
	Arity int    // including the name; negative: at least that many
	Flags Flags
	ACL   Category // in addition to those that Flags imply; default: the parent's, or that of the group
	Keys  KeySpecs
	// FindKeys overrides Keys where options decide which arguments are keys, or how they are used.
	FindKeys func(args [][]byte, visit KeyVisitor)
	// Channels returns the channels that the user needs permission for.
	Channels func(args [][]byte) [][]byte

	Group   string
	Summary string
	Syntax  string // of the arguments
	Since   string // the Redis version that introduced it; "" for a command of raftkv
	Cost    string

	// Parse builds Request.Cmd from Request.Args. It is nil if the command never reaches the state machine.
	Parse Parser
	// Reply formats a result that is not an error. If it is nil, WriteResult does.
	Reply Replier
	// uniform means that Reply formats all elements, or pairs of elements, of an array alike: see Output.pages.
	uniform bool
	// paged sends a large array that is not uniform.
	paged pager
	// lookups derives keyspace hits and misses from a result.
	lookups func(res statemachine.Result, aux uint64) (hits, misses uint64)

	Subs   []*Spec // subcommands
	Parent *Spec   // set by Inherit
}

// Parser builds the command of a request. It returns an error reply, or "".
type Parser func(r *Request) string

// Replier writes the reply for a result. aux is the Request.Aux that the parser left.
type Replier func(env *Env, w *wire.Writer, res statemachine.Result, aux uint64)

// registered holds the functions that return specs. It is complete once the package is initialized.
var registered []func() []Spec

// register adds specs to the result of Specs. Each file of commands calls it from init.
func register(specs func() []Spec) { registered = append(registered, specs) }

// Specs returns a new copy of the commands of this package.
func Specs() (all []Spec) {
	for _, specs := range registered {
		all = append(all, specs()...)
	}
	return all
}

// Inherit fills in the group and ACL categories that c takes from its parent, which is nil for a top-level command.
func (c *Spec) Inherit(parent *Spec) {
	if parent == nil {
		c.ACL = cmp.Or(c.ACL, groupCategory[c.Group])
		return
	}
	c.Parent, c.Group, c.ACL = parent, parent.Group, cmp.Or(c.ACL, parent.ACL)
}

// OnCollection reports whether c works on lists, sets, sorted sets, hashes or streams.
func (c *Spec) OnCollection() bool {
	return groupCategory[c.Group]&(catList|catSet|catSortedSet|catHash|catStream) != 0
}

// FullName returns the name, in the form client|setname for a subcommand.
func (c *Spec) FullName() string {
	if c.Parent != nil {
		return c.Parent.Name + "|" + c.Name
	}
	return c.Name
}

// Fits reports whether the command takes n arguments, including its name.
func (c *Spec) Fits(n int) bool {
	return n == c.Arity || c.Arity < 0 && n >= -c.Arity
}

// ArityError returns the error reply for a wrong number of arguments.
func (c *Spec) ArityError() string {
	return "ERR wrong number of arguments for '" + c.FullName() + "' command"
}
