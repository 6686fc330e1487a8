package lua

// simple reports whether e runs no code: then what was evaluated before it may stay
// out of the registers.
func simple(e expr) bool {
	switch e.(type) {
	case constExpr, localExpr, upExpr, heldExpr:
		return true
	}
	return false
}

// name is what Lua calls the value of e in messages.
func (c *compiler) name(e expr) naming {
	switch e := e.(type) {
	case localExpr:
		return naming{"local", e.v.name}
	case upExpr:
		return naming{"upvalue", e.name}
	case *globalExpr:
		return naming{"global", e.name.s}
	case *indexExpr:
		if k, ok := e.key.(constExpr); ok {
			if s, ok := k.v.Text(); ok {
				return naming{"field", s}
			}
		}
		return naming{"field", "?"}
	case parenExpr:
		return c.name(e.a)
	}
	return naming{}
}

// pair compiles two operands. The first one is held while the second one runs code.
func (c *compiler) pair(a, b expr) (eval, eval) {
	x := c.expr(a)
	if simple(b) || simple(a) && !isLocal(a) {
		return x, c.expr(b)
	}
	held := c.held
	reg := c.hold(1)
	y := c.expr(b)
	c.held = held
	return func(fr *frame) Value {
		v := x(fr)
		fr.regs[reg] = v
		return v
	}, y
}

func isLocal(e expr) bool {
	switch e.(type) {
	case localExpr, upExpr:
		return true
	}
	return false
}

func (c *compiler) expr(e expr) eval {
	defer c.nest()()
	c.weight++
	switch e := e.(type) {
	case constExpr:
		v := e.v
		return func(*frame) Value { return v }
	case localExpr:
		slot := e.v.slot
		if e.v.captured {
			return func(fr *frame) Value { return fr.regs[slot].ref.(*cell).v }
		}
		return func(fr *frame) Value { return fr.regs[slot] }
	case heldExpr:
		reg := e.reg
		return func(fr *frame) Value { return fr.regs[reg] }
	case upExpr:
		i := e.index
		return func(fr *frame) Value { return fr.fn.up[i].v }
	case *globalExpr:
		name, at := e.name, &site{line: e.line}
		return func(fr *frame) Value {
			if v := fr.t.Globals.getStr(fr.t.State, name); v.ref != nil {
				return v
			}
			return fr.index(Of(fr.t.Globals), Value{ref: name}, at)
		}
	case *indexExpr:
		return c.index(e)
	case varargExpr:
		return func(fr *frame) Value { return first(fr.va) }
	case *callExpr:
		call := c.call(e)
		return func(fr *frame) Value { return first(call(fr)) }
	case parenExpr:
		return c.expr(e.a)
	case *functionExpr:
		return c.function(e.f)
	case *tableExpr:
		return c.table(e)
	case *unaryExpr:
		a, at := c.expr(e.a), &site{line: e.line, a: c.name(e.a)}
		switch e.op {
		case tokenNot:
			return func(fr *frame) Value { return Bool(!a(fr).Truthy()) }
		case '#':
			return func(fr *frame) Value { return fr.length(a(fr), at) }
		}
		return func(fr *frame) Value { return fr.negate(a(fr), at) }
	case *binaryExpr:
		return c.binary(e)
	}
	panic("expression of unknown kind")
}

func (c *compiler) index(e *indexExpr) eval {
	at := &site{line: e.line, a: c.name(e.object)}
	if k, ok := e.key.(constExpr); ok {
		if name, ok := k.v.ref.(*str); ok {
			object := c.expr(e.object)
			return func(fr *frame) Value {
				o := object(fr)
				if t, ok := o.ref.(*Table); ok {
					if v := t.getStr(fr.t.State, name); v.ref != nil || t.meta == nil {
						return v
					}
				}
				return fr.index(o, Value{ref: name}, at)
			}
		}
	}
	object, key := c.pair(e.object, e.key)
	return func(fr *frame) Value {
		o := object(fr)
		k := key(fr)
		if t, ok := o.ref.(*Table); ok && k.isNumber() {
			if i := int(k.num); uint(i-1) < uint(len(t.array)) && float64(i) == k.num && t.array[i-1].ref != nil {
				return t.array[i-1]
			}
		}
		return fr.index(o, k, at)
	}
}

func (c *compiler) function(f *function) eval {
	p := compile(f, c.source, c.chunk, c.base+c.depth)
	return func(fr *frame) Value {
		s := fr.t.State
		s.Alloc(functionBytes + 8*len(p.ups))
		s.ids++
		fn := &Function{proto: p, id: s.ids}
		if len(p.ups) > 0 {
			fn.up = make([]*cell, len(p.ups))
			for i, u := range p.ups {
				if u.local != nil {
					fn.up[i] = fr.regs[u.local.slot].ref.(*cell)
				} else {
					fn.up[i] = fr.fn.up[u.index]
				}
			}
		}
		return Of(fn)
	}
}

func (c *compiler) table(e *tableExpr) eval {
	held := c.held
	defer func() { c.held = held }()
	c.weight += 2
	reg := c.hold(2)
	var steps []func(fr *frame, t *Table)
	var rest evals
	item, keyed := 0, 0
	for n, ref := range e.order {
		if ref.keyed {
			p := e.pairs[keyed]
			keyed++
			key, value := c.expr(p.key), c.expr(p.value)
			at := &site{line: e.line}
			steps = append(steps, func(fr *frame, t *Table) {
				k := key(fr)
				fr.regs[reg+1] = k
				v := value(fr)
				if k.ref == nil {
					fr.fail(at, "table index is nil")
				} else if k.isNumber() && k.num != k.num {
					fr.fail(at, "table index is NaN")
				}
				t.Set(fr.t.State, k, v)
			})
			continue
		}
		if n == len(e.order)-1 {
			if rest = c.multi(e.items[item]); rest != nil {
				break
			}
		}
		value := c.expr(e.items[item])
		item++
		i := item
		steps = append(steps, func(fr *frame, t *Table) { t.SetIndex(fr.t.State, i, value(fr)) })
	}
	pairs := len(e.pairs)
	return func(fr *frame) Value {
		t := fr.t.NewTable(item, pairs)
		v := Of(t)
		fr.regs[reg] = v
		for _, s := range steps {
			s(fr, t)
		}
		if rest != nil {
			more := rest(fr)
			if n := item + len(more); n > len(t.array) {
				t.resize(fr.t.State, n, len(t.nodes))
			}
			for i, v := range more {
				t.SetIndex(fr.t.State, item+1+i, v)
			}
		}
		return v
	}
}

func (c *compiler) binary(e *binaryExpr) eval {
	switch e.op {
	case tokenAnd:
		a, b := c.expr(e.a), c.expr(e.b)
		return func(fr *frame) Value {
			if v := a(fr); !v.Truthy() {
				return v
			}
			return b(fr)
		}
	case tokenOr:
		a, b := c.expr(e.a), c.expr(e.b)
		return func(fr *frame) Value {
			if v := a(fr); v.Truthy() {
				return v
			}
			return b(fr)
		}
	case tokenConcat:
		return c.concat(e)
	case tokenEqual, tokenNotEqual, '<', '>', tokenLessEqual, tokenGreaterEqual:
		cond := c.compare(e)
		return func(fr *frame) Value { return Bool(cond(fr)) }
	}
	a, b := c.pair(e.a, e.b)
	at := &site{line: e.line, a: c.name(e.a), b: c.name(e.b)}
	switch e.op {
	case '+':
		return func(fr *frame) Value {
			x, y := a(fr), b(fr)
			if x.isNumber() && y.isNumber() {
				return Number(x.num + y.num)
			}
			return fr.arith('+', x, y, at)
		}
	case '-':
		return func(fr *frame) Value {
			x, y := a(fr), b(fr)
			if x.isNumber() && y.isNumber() {
				return Number(x.num - y.num)
			}
			return fr.arith('-', x, y, at)
		}
	case '*':
		return func(fr *frame) Value {
			x, y := a(fr), b(fr)
			if x.isNumber() && y.isNumber() {
				return Number(x.num * y.num)
			}
			return fr.arith('*', x, y, at)
		}
	}
	op := e.op
	return func(fr *frame) Value {
		x, y := a(fr), b(fr)
		return fr.arith(op, x, y, at)
	}
}

func (c *compiler) concat(e *binaryExpr) eval {
	held := c.held
	defer func() { c.held = held }()
	var parts []expr
	var names []naming
	for {
		parts, names = append(parts, e.a), append(names, c.name(e.a))
		next, ok := e.b.(*binaryExpr)
		if !ok || next.op != tokenConcat {
			parts, names = append(parts, e.b), append(names, c.name(e.b))
			break
		}
		e = next
	}
	reg := c.hold(len(parts))
	at := &site{line: e.line}
	var list []eval
	for _, p := range parts {
		list = append(list, c.expr(p))
	}
	return func(fr *frame) Value {
		regs := fr.regs[reg : reg+len(list)]
		for i, v := range list {
			regs[i] = v(fr)
		}
		return fr.concat(regs, at, names)
	}
}

// cond compiles what is only asked whether it is true.
func (c *compiler) cond(e expr) func(fr *frame) bool {
	defer c.nest()()
	switch e := e.(type) {
	case parenExpr:
		return c.cond(e.a)
	case *unaryExpr:
		if e.op == tokenNot {
			a := c.cond(e.a)
			return func(fr *frame) bool { return !a(fr) }
		}
	case *binaryExpr:
		switch e.op {
		case tokenAnd:
			a, b := c.cond(e.a), c.cond(e.b)
			return func(fr *frame) bool { return a(fr) && b(fr) }
		case tokenOr:
			a, b := c.cond(e.a), c.cond(e.b)
			return func(fr *frame) bool { return a(fr) || b(fr) }
		case tokenEqual, tokenNotEqual, '<', '>', tokenLessEqual, tokenGreaterEqual:
			return c.compare(e)
		}
	}
	v := c.expr(e)
	return func(fr *frame) bool { return v(fr).Truthy() }
}

func (c *compiler) compare(e *binaryExpr) func(fr *frame) bool {
	c.weight++
	a, b := c.pair(e.a, e.b)
	at := &site{line: e.line}
	switch e.op {
	case tokenEqual:
		return func(fr *frame) bool { x, y := a(fr), b(fr); return fr.equal(x, y, at) }
	case tokenNotEqual:
		return func(fr *frame) bool { x, y := a(fr), b(fr); return !fr.equal(x, y, at) }
	case '<':
		return func(fr *frame) bool { x, y := a(fr), b(fr); return fr.less(x, y, at) }
	case '>':
		return func(fr *frame) bool { x, y := a(fr), b(fr); return fr.less(y, x, at) }
	case tokenLessEqual:
		return func(fr *frame) bool { x, y := a(fr), b(fr); return fr.lessEqual(x, y, at) }
	}
	return func(fr *frame) bool { x, y := a(fr), b(fr); return fr.lessEqual(y, x, at) }
}
