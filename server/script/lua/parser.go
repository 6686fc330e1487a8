package lua

import "fmt"

// Lua's own limits.
const (
	maxLevels = 200
	maxLocals = 200
	maxChain  = 5000 // operators, or calls and indexes, on one level; not Lua's: it has no limit
	maxUps    = 60
)

type parser struct {
	lexer
	f      *function
	levels int
}

// parse reads a whole source, or panics with a *SyntaxError. chunk is its name in messages.
func parse(source, chunk string) *function {
	p := &parser{lexer: lexer{chunk: chunk, src: source, line: 1, lastLine: 1}}
	p.f = &function{vararg: true}
	p.next()
	p.f.body = p.block(false)
	p.check(tokenEnd)
	return p.f
}

func (p *parser) enter() {
	if p.levels++; p.levels > maxLevels {
		p.fail("chunk has too many syntax levels", "")
	}
}

func (p *parser) leave() { p.levels-- }

func (p *parser) accept(kind int) bool {
	if p.token.kind != kind {
		return false
	}
	p.next()
	return true
}

func (p *parser) expected(kind int) { p.syntax(fmt.Sprintf("'%s' expected", tokenText(kind))) }

func (p *parser) check(kind int) {
	if p.token.kind != kind {
		p.expected(kind)
	}
}

func (p *parser) expect(kind int) {
	p.check(kind)
	p.next()
}

// closing expects what ends the construct that was opened at line.
func (p *parser) closing(kind, opened, line int) {
	if p.accept(kind) {
		return
	}
	if line == p.line {
		p.expected(kind)
	}
	p.syntax(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", tokenText(kind), tokenText(opened), line))
}

func (p *parser) name() string {
	p.check(tokenName)
	n := p.token.text
	p.next()
	return n
}

func (p *parser) tooMany(what string, limit int) {
	if p.f.line == 0 {
		p.fail(fmt.Sprintf("main function has more than %d %s", limit, what), "")
	}
	p.fail(fmt.Sprintf("function at line %d has more than %d %s", p.f.line, limit, what), "")
}

// declare makes a variable, which is not seen before activate.
func (p *parser) declare(name string) *local { return &local{name: name} }

func (p *parser) activate(vars ...*local) {
	for _, v := range vars {
		if len(p.f.active) >= maxLocals {
			p.tooMany("local variables", maxLocals)
		}
		v.slot = len(p.f.active)
		p.f.active = append(p.f.active, v)
	}
	p.f.slots = max(p.f.slots, len(p.f.active))
}

func (p *parser) open(loop bool) { p.f.scopes = append(p.f.scopes, scope{len(p.f.active), loop}) }

func (p *parser) close() {
	last := len(p.f.scopes) - 1
	p.f.active = p.f.active[:p.f.scopes[last].active]
	p.f.scopes = p.f.scopes[:last]
}

// find looks for a variable from f outwards.
func (p *parser) find(f *function, name string) expr {
	for i := len(f.active) - 1; i >= 0; i-- {
		if f.active[i].name == name {
			return localExpr{f.active[i]}
		}
	}
	for i, u := range f.ups {
		if u.name == name {
			return upExpr{i, name}
		}
	}
	if f.outer == nil {
		return nil
	}
	u := up{name: name}
	switch e := p.find(f.outer, name).(type) {
	case localExpr:
		e.v.captured = true
		u.local = e.v
	case upExpr:
		u.index = e.index
	default:
		return nil
	}
	if len(f.ups) >= maxUps {
		p.tooMany("upvalues", maxUps)
	}
	f.ups = append(f.ups, u)
	return upExpr{len(f.ups) - 1, name}
}

func (p *parser) variable(name string) expr {
	if e := p.find(p.f, name); e != nil {
		return e
	}
	return &globalExpr{constant(name), p.lastLine}
}
