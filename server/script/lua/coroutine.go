package lua

import (
	"iter"
	"slices"
)

// coroutine is a thread beside that of the run. It has a stack of Go of its own,
// and only one of all threads runs at a time.
type coroutine struct {
	fn      Value
	status  string
	in, out []Value
	err     *Error
	other   any // a panic that is no error of the script
	next    func() (struct{}, bool)
	stop    func()
	yield   func(struct{}) bool
}

// killed unwinds a coroutine that will never be resumed.
type killed struct{}

// maxThreads bounds coroutines that wait for one another.
const maxThreads = 100

func (t *Thread) newThread(f Value) *Thread {
	t.Alloc(threadBytes)
	return &Thread{State: t.State, co: &coroutine{fn: f, status: "suspended"}}
}

func (t *Thread) start() {
	co := t.co
	t.others = append(t.others, t)
	co.next, co.stop = iter.Pull(func(yield func(struct{}) bool) {
		co.yield = yield
		defer func() {
			switch r := recover().(type) {
			case nil, killed:
			case *Error:
				co.err = r
			default:
				co.other = r
			}
		}()
		co.out = t.clone(t.call(co.fn, co.in))
	})
}

func (t *Thread) kill() {
	t.co.stop()
	t.end()
}

func (t *Thread) end() {
	t.co.status = "dead"
	if i := slices.Index(t.others, t); i >= 0 {
		t.others = slices.Delete(t.others, i, i+1)
	}
}

// resume runs co until it yields or ends. failed is its error, or why it can't run.
func (t *Thread) resume(thread *Thread, args []Value) (out []Value, failed *Value) {
	why := func(text string) ([]Value, *Value) {
		v := t.String(text)
		return nil, &v
	}
	if thread.co == nil || thread.co.status == "running" || thread.co.status == "normal" {
		return why("cannot resume non-suspended coroutine")
	}
	co := thread.co
	if co.status == "dead" {
		return why("cannot resume dead coroutine")
	}
	if t.State.depth >= maxThreads {
		return why("C stack overflow")
	}
	t.Spend(20)
	co.in = t.clone(args)
	if co.next == nil {
		thread.start()
	}
	if t.co != nil {
		t.co.status = "normal"
	}
	co.status = "running"
	t.State.depth++
	_, alive := co.next()
	t.State.depth--
	if t.co != nil {
		t.co.status = "running"
	}
	if alive {
		co.status = "suspended"
		return co.out, nil
	}
	thread.end()
	if co.other != nil {
		panic(co.other)
	}
	if co.err != nil {
		return nil, &co.err.Value
	}
	return co.out, nil
}

func (t *Thread) threadArg(args []Value) *Thread {
	th, ok := Arg(args, 1).ref.(*Thread)
	if !ok {
		t.BadArgument(1, "coroutine expected")
	}
	return th
}

var coroutineLibrary = map[string]Native{
	"create": func(t *Thread, args []Value) []Value {
		return t.One(Of(t.newThread(t.functionArg(args, 1))))
	},
	"resume": func(t *Thread, args []Value) []Value {
		out, failed := t.resume(t.threadArg(args), args[1:])
		if failed != nil {
			return t.Many(False, *failed)
		}
		return t.Prepend(True, out)
	},
	"running": func(t *Thread, args []Value) []Value {
		if t.co == nil {
			return t.One(Nil)
		}
		return t.One(Of(t))
	},
	"status": func(t *Thread, args []Value) []Value {
		th := t.threadArg(args)
		switch {
		case th == t || th.co == nil && t.co == nil:
			return t.One(Constant("running"))
		case th.co == nil:
			return t.One(Constant("normal"))
		}
		return t.One(Constant(th.co.status))
	},
	"wrap": func(t *Thread, args []Value) []Value {
		th := t.newThread(t.functionArg(args, 1))
		return t.One(t.closure(func(t *Thread, args []Value) []Value {
			out, failed := t.resume(th, args)
			if failed == nil {
				return out
			}
			if text, ok := failed.ToText(); ok {
				*failed = t.String(t.where(1) + text)
			}
			t.Throw(*failed)
			return nil
		}, Of(th)))
	},
	"yield": func(t *Thread, args []Value) []Value {
		if t.co == nil {
			t.Throw(t.String("attempt to yield across metamethod/C-call boundary"))
		}
		t.co.out = t.clone(args)
		if !t.co.yield(struct{}{}) {
			panic(killed{})
		}
		return t.co.in
	},
}
