package lua

// The tree becomes functions of Go that call one another: there is no instruction
// whose cost could hide, and what an expression holds while another one runs stands
// in the registers of its frame, where it is counted.

type (
	eval  func(fr *frame) Value
	evals func(fr *frame) []Value
	exec  func(fr *frame) signal
)

// signal is how a statement ended.
type signal int

const (
	goOn signal = iota
	broken
	returned
	tailCall
)

// proto is a compiled function. It never changes.
type proto struct {
	source      string // as it was named
	chunk       string // as messages name it
	line        int
	params      []bool // whether it lives in a cell
	vararg      bool
	hasArg      bool
	argCaptured bool
	slots       int
	stack       int // bytes of Go's stack that a call needs beyond frameBytes
	ups         []up
	run         exec
}

// Chunk is a compiled source. It never changes, and any number of States may run it.
type Chunk struct{ main *proto }

// Compile compiles a source. name is that of Lua: "@file", "=text" or the source itself.
// The error is a *SyntaxError.
func Compile(source, name string) (c *Chunk, err error) {
	defer func() {
		if r := recover(); r != nil {
			e, ok := r.(*SyntaxError)
			if !ok {
				panic(r)
			}
			c, err = nil, e
		}
	}()
	chunk := chunkName(name)
	return &Chunk{compile(parse(source, chunk), name, chunk, 0)}, nil
}

// Load makes a function of c.
func (s *State) Load(c *Chunk) Value {
	s.Alloc(functionBytes)
	s.ids++
	return Of(&Function{proto: c.main, id: s.ids})
}

type compiler struct {
	f      *function
	source string
	chunk  string
	held   int // registers in use behind the variables
	most   int
	weight int // steps of what was compiled since it was last taken
	nesting
}

// compile compiles a function that starts at the given depth of the syntax tree.
func compile(f *function, source, chunk string, depth int) *proto {
	c := &compiler{f: f, source: source, chunk: chunk, nesting: nesting{base: depth}}
	body := c.block(f.body)
	p := &proto{source: source, chunk: chunk, line: f.line, vararg: f.vararg, hasArg: f.hasArg, ups: f.ups, run: body, slots: f.slots + c.most, stack: c.stackBytes()}
	for _, v := range f.params {
		p.params = append(p.params, v.captured)
	}
	if f.arg != nil {
		p.argCaptured = f.arg.captured
	}
	return p
}

// hold takes n registers, which the caller gives back.
func (c *compiler) hold(n int) int {
	at := c.f.slots + c.held
	c.held += n
	c.most = max(c.most, c.held)
	return at
}

// measured returns the steps of what f compiles, and leaves them out of what is around it.
func (c *compiler) measured(f func()) int {
	outer := c.weight
	c.weight = 1
	f()
	w := c.weight
	c.weight = outer
	return w
}

// block compiles statements. They are paid for together, before the first.
func (c *compiler) block(b *block) exec {
	var list []exec
	w := c.measured(func() {
		for _, s := range b.stmts {
			c.weight++
			list = append(list, c.stmt(s))
		}
	})
	at := &site{line: b.line}
	switch len(list) {
	case 0:
		return func(fr *frame) signal { fr.spend(1, at); return goOn }
	case 1:
		only := list[0]
		return func(fr *frame) signal {
			fr.spend(w, at)
			return only(fr)
		}
	}
	return func(fr *frame) signal {
		fr.spend(w, at)
		for _, s := range list {
			if sig := s(fr); sig != goOn {
				return sig
			}
		}
		return goOn
	}
}

// spend takes steps for what begins at a place.
func (fr *frame) spend(n int, at *site) {
	s := fr.t.State
	if s.steps -= n; s.steps < 0 {
		fr.site = at
		s.refill()
	}
}

func (c *compiler) stmt(s stmt) exec {
	defer c.nest()()
	held := c.held
	defer func() { c.held = held }()
	switch s := s.(type) {
	case *localStmt:
		return c.local(s)
	case *assignStmt:
		return c.assign(s)
	case *callStmt:
		call := c.call(s.call)
		return func(fr *frame) signal { call(fr); return goOn }
	case *doStmt:
		return c.block(s.body)
	case *whileStmt:
		return c.while(s)
	case *repeatStmt:
		return c.repeat(s)
	case *ifStmt:
		return c.ifs(s)
	case *forStmt:
		return c.counting(s)
	case *eachStmt:
		return c.each(s)
	case *localFunctionStmt:
		make, slot := c.function(s.f), s.v.slot
		if !s.v.captured {
			return func(fr *frame) signal { fr.regs[slot] = make(fr); return goOn }
		}
		return func(fr *frame) signal {
			v := fr.t.cell(Nil)
			fr.regs[slot] = v
			v.ref.(*cell).v = make(fr)
			return goOn
		}
	case *returnStmt:
		return c.returns(s)
	case breakStmt:
		return func(*frame) signal { return broken }
	}
	panic("statement of unknown kind")
}

// define compiles the beginning of a variable's life.
func define(v *local) func(fr *frame, x Value) {
	slot := v.slot
	if v.captured {
		return func(fr *frame, x Value) { fr.regs[slot] = fr.t.cell(x) }
	}
	return func(fr *frame, x Value) { fr.regs[slot] = x }
}

func (c *compiler) local(s *localStmt) exec {
	if len(s.vars) == 1 && len(s.values) == 1 && !s.vars[0].captured {
		value, slot := c.expr(s.values[0]), s.vars[0].slot
		return func(fr *frame) signal { fr.regs[slot] = value(fr); return goOn }
	}
	at := c.hold(max(len(s.vars), len(s.values)))
	values := c.list(s.values, at, len(s.vars))
	var defines []func(*frame, Value)
	for _, v := range s.vars {
		defines = append(defines, define(v))
	}
	return func(fr *frame) signal {
		values(fr)
		for i, d := range defines {
			d(fr, fr.regs[at+i])
		}
		return goOn
	}
}

// list evaluates values into registers from at on, and makes them want many.
func (c *compiler) list(values []expr, at, want int) func(fr *frame) {
	var single []eval
	var rest evals
	for i, e := range values {
		if i == len(values)-1 && i < want-1 {
			if rest = c.multi(e); rest != nil {
				break
			}
		}
		single = append(single, c.expr(e))
	}
	return func(fr *frame) {
		for i, v := range single {
			fr.regs[at+i] = v(fr)
		}
		if want <= len(single) {
			return
		}
		to := fr.regs[at+len(single) : at+want]
		n := 0
		if rest != nil {
			n = copy(to, rest(fr))
		}
		clear(to[n:])
	}
}

func (c *compiler) assign(s *assignStmt) exec {
	if len(s.targets) == 1 && len(s.values) == 1 {
		return c.assignOne(s.targets[0], s.values[0], s.line)
	}
	// The places first, then the values, then the writes, from the last.
	var places []func(fr *frame)
	var writes []func(fr *frame, v Value)
	for _, target := range s.targets {
		place, write := c.target(target, s.line)
		places, writes = append(places, place), append(writes, write)
	}
	at := c.hold(max(len(s.targets), len(s.values)))
	values := c.list(s.values, at, len(s.targets))
	return func(fr *frame) signal {
		for _, p := range places {
			if p != nil {
				p(fr)
			}
		}
		values(fr)
		for i := len(writes) - 1; i >= 0; i-- {
			writes[i](fr, fr.regs[at+i])
		}
		return goOn
	}
}

func (c *compiler) assignOne(target, value expr, line int) exec {
	if t, ok := target.(localExpr); ok && !t.v.captured {
		v, slot := c.expr(value), t.v.slot
		return func(fr *frame) signal { fr.regs[slot] = v(fr); return goOn }
	}
	if t, ok := target.(*indexExpr); ok && simple(t.key) && simple(t.object) {
		object, key, v, at := c.expr(t.object), c.expr(t.key), c.expr(value), &site{line: line, a: c.name(t.object)}
		if simple(value) {
			return func(fr *frame) signal {
				fr.setIndex(object(fr), key(fr), v(fr), at)
				return goOn
			}
		}
	}
	place, write := c.target(target, line)
	v := c.expr(value)
	return func(fr *frame) signal {
		if place != nil {
			place(fr)
		}
		write(fr, v(fr))
		return goOn
	}
}

// target compiles an assignment's left side: what is evaluated first, and the write.
func (c *compiler) target(target expr, line int) (place func(fr *frame), write func(fr *frame, v Value)) {
	switch t := target.(type) {
	case localExpr:
		slot := t.v.slot
		if t.v.captured {
			return nil, func(fr *frame, v Value) { fr.regs[slot].ref.(*cell).v = v }
		}
		return nil, func(fr *frame, v Value) { fr.regs[slot] = v }
	case upExpr:
		i := t.index
		return nil, func(fr *frame, v Value) {
			fr.t.noteWrite(fr.fn.up[i].seen)
			fr.fn.up[i].v = v
		}
	case *globalExpr:
		name, at := Value{ref: t.name}, &site{line: line}
		return nil, func(fr *frame, v Value) { fr.setIndex(Of(fr.t.Globals), name, v, at) }
	case *indexExpr:
		reg := c.hold(2)
		object, key, at := c.expr(t.object), c.expr(t.key), &site{line: line, a: c.name(t.object)}
		return func(fr *frame) {
				fr.regs[reg] = object(fr)
				fr.regs[reg+1] = key(fr)
			}, func(fr *frame, v Value) {
				fr.setIndex(fr.regs[reg], fr.regs[reg+1], v, at)
			}
	}
	panic("target of unknown kind")
}

func (c *compiler) while(s *whileStmt) exec {
	var cond func(fr *frame) bool
	w := c.measured(func() { cond = c.cond(s.cond) })
	body, at := c.block(s.body), &site{line: s.body.line}
	return func(fr *frame) signal {
		for {
			fr.spend(w, at)
			if !cond(fr) {
				return goOn
			}
			if sig := body(fr); sig != goOn {
				if sig == broken {
					return goOn
				}
				return sig
			}
		}
	}
}

func (c *compiler) repeat(s *repeatStmt) exec {
	body := c.block(s.body)
	var cond func(fr *frame) bool
	w, at := c.measured(func() { cond = c.cond(s.cond) }), &site{line: s.body.line}
	return func(fr *frame) signal {
		for {
			if sig := body(fr); sig != goOn {
				if sig == broken {
					return goOn
				}
				return sig
			}
			fr.spend(w, at)
			if cond(fr) {
				return goOn
			}
		}
	}
}

func (c *compiler) ifs(s *ifStmt) exec {
	var conds []func(fr *frame) bool
	var bodies []exec
	for _, e := range s.conds {
		conds = append(conds, c.cond(e))
	}
	for _, b := range s.bodies {
		bodies = append(bodies, c.block(b))
	}
	if len(conds) == 1 {
		cond, yes := conds[0], bodies[0]
		no := exec(func(*frame) signal { return goOn })
		if len(bodies) == 2 {
			no = bodies[1]
		}
		return func(fr *frame) signal {
			if cond(fr) {
				return yes(fr)
			}
			return no(fr)
		}
	}
	return func(fr *frame) signal {
		for i, cond := range conds {
			if cond(fr) {
				return bodies[i](fr)
			}
		}
		if len(bodies) > len(conds) {
			return bodies[len(conds)](fr)
		}
		return goOn
	}
}

func (c *compiler) counting(s *forStmt) exec {
	reg := c.hold(3)
	step := s.step
	if step == nil {
		step = constExpr{Number(1)}
	}
	from, to, by, at := c.expr(s.first), c.expr(s.last), c.expr(step), &site{line: s.line}
	begin, body := define(s.v), c.block(s.body)
	return func(fr *frame) signal {
		fr.regs[reg] = from(fr)
		fr.regs[reg+1] = to(fr)
		fr.regs[reg+2] = by(fr)
		var n [3]float64
		for i, what := range [...]string{"initial value", "limit", "step"} {
			var ok bool
			if n[i], ok = fr.regs[reg+i].ToNumber(); !ok {
				fr.fail(at, "'for' %s must be a number", what)
			}
		}
		for i := n[0]; n[2] > 0 && i <= n[1] || n[2] <= 0 && i >= n[1]; i += n[2] {
			fr.spend(1, at)
			begin(fr, Number(i))
			if sig := body(fr); sig != goOn {
				if sig == broken {
					return goOn
				}
				return sig
			}
		}
		return goOn
	}
}

func (c *compiler) each(s *eachStmt) exec {
	reg := c.hold(max(3, len(s.values)) + 3 + len(s.vars))
	values, at := c.list(s.values, reg, 3), &site{line: s.line, a: naming{}}
	var defines []func(*frame, Value)
	for _, v := range s.vars {
		defines = append(defines, define(v))
	}
	body := c.block(s.body)
	return func(fr *frame) signal {
		values(fr)
		tb := fr.regs[reg+1].Table()
		inOrder := fr.regs[reg].Function() == nextFunction && tb != nil && fr.regs[reg+2].ref == nil
		for place := 0; ; {
			fr.spend(2, at)
			var got []Value
			if inOrder {
				// next, without looking for the place of each key.
				k, v, n := tb.from(fr.t.State, place)
				place = n
				got = fr.t.Many(k, v)
			} else {
				args := fr.regs[reg+3 : reg+5 : reg+5]
				args[0], args[1] = fr.regs[reg+1], fr.regs[reg+2]
				fr.site = at
				got = fr.t.call(fr.regs[reg], args)
			}
			key := first(got)
			if key.ref == nil {
				return goOn
			}
			fr.regs[reg+2] = key
			vars := fr.regs[reg+5 : reg+5+len(defines)]
			clear(vars[copy(vars, got):])
			for i, d := range defines {
				d(fr, vars[i])
			}
			if sig := body(fr); sig != goOn {
				if sig == broken {
					return goOn
				}
				return sig
			}
		}
	}
}

func (c *compiler) returns(s *returnStmt) exec {
	if len(s.values) == 0 {
		return func(*frame) signal { return returned }
	}
	if len(s.values) == 1 {
		if e, ok := s.values[0].(*callExpr); ok {
			prepare := c.prepare(e)
			return func(fr *frame) signal {
				fr.next, fr.out = prepare(fr)
				return tailCall
			}
		}
		if all := c.multi(s.values[0]); all != nil {
			return func(fr *frame) signal { fr.out = all(fr); return returned }
		}
		at, v := c.hold(1), c.expr(s.values[0])
		return func(fr *frame) signal {
			fr.regs[at] = v(fr)
			fr.out = fr.regs[at : at+1]
			return returned
		}
	}
	at := c.hold(len(s.values) + 1)
	all := c.open(s.values, at)
	return func(fr *frame) signal { fr.out = all(fr); return returned }
}

// open evaluates values into registers from at on, with all that the last one has.
// There is one register more than values.
func (c *compiler) open(values []expr, at int) evals {
	defer c.nest()()
	var single []eval
	var rest evals
	for i, e := range values {
		if i == len(values)-1 {
			if rest = c.multi(e); rest != nil {
				break
			}
		}
		single = append(single, c.expr(e))
	}
	n := len(single)
	if rest == nil {
		return func(fr *frame) []Value {
			regs := fr.regs[at : at+n : at+n]
			for i, v := range single {
				regs[i] = v(fr)
			}
			return regs
		}
	}
	return func(fr *frame) []Value {
		regs := fr.regs[at : at+n : at+n+2]
		for i, v := range single {
			regs[i] = v(fr)
		}
		more := rest(fr)
		if len(more) > 2 {
			fr.t.Alloc((n + len(more)) * valueBytes)
			fr.t.Spend(len(more) / 8)
		}
		return append(regs, more...)
	}
}

// multi compiles an expression that may have any number of values; nil if it has one.
func (c *compiler) multi(e expr) evals {
	switch e := e.(type) {
	case varargExpr:
		return func(fr *frame) []Value { return fr.va }
	case *callExpr:
		return c.call(e)
	}
	return nil
}

func (c *compiler) call(e *callExpr) evals {
	prepare := c.prepare(e)
	return func(fr *frame) []Value {
		f, args := prepare(fr)
		return fr.t.call(f, args)
	}
}

// prepare evaluates the function and the arguments of a call.
func (c *compiler) prepare(e *callExpr) func(fr *frame) (Value, []Value) {
	held := c.held
	defer func() { c.held = held }()
	c.weight += 2
	at := &site{line: e.line, a: c.name(e.fn)}
	reg := c.hold(len(e.args) + 4)
	fn := c.expr(e.fn)
	if e.method == "" {
		args := c.open(e.args, reg+1)
		return func(fr *frame) (Value, []Value) {
			f := fn(fr)
			fr.regs[reg] = f
			list := args(fr)
			fr.site = at
			return f, list
		}
	}
	// The object is the first argument: open finds it in its register.
	name := Value{ref: constant(e.method)}
	index := &site{line: e.line, a: at.a}
	at.a = naming{"method", e.method}
	args := c.open(append([]expr{heldExpr{reg + 1}}, e.args...), reg+1)
	return func(fr *frame) (Value, []Value) {
		o := fn(fr)
		fr.regs[reg+1] = o
		f := fr.index(o, name, index)
		fr.regs[reg] = f
		list := args(fr)
		fr.site = at
		return f, list
	}
}

// heldExpr is what stands in a register already.
type heldExpr struct{ reg int }
