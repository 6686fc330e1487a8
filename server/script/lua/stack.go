package lua

import "fmt"

// Compiled code is nested Go closures, so a call uses Go's stack in proportion to the depth of its function's
// syntax tree. A frame is charged for the deepest function that has run in it, until the run ends:
// Go does not shrink a stack when calls return.
const (
	levelBytes  = 256 // of Go's stack, for each level of the syntax tree
	frameLevels = 5   // levels that frameBytes covers

	nativeLevelBytes = 768 // for each level of a recursive Go function, such as the compiler or a JSON encoder

	maxTreeDepth = maxChain + 2*maxLevels
)

// nesting is the compiler's depth in the syntax tree.
type nesting struct {
	base           int // depth at which the function starts
	depth, deepest int // within the function
}

// nest enters a level of the tree, and returns the function that leaves it.
func (c *compiler) nest() (leave func()) {
	c.depth++
	c.deepest = max(c.deepest, c.depth)
	if c.base+c.depth > maxTreeDepth {
		panic(&SyntaxError{fmt.Sprintf("%s:%d: chunk has too many syntax levels", c.chunk, max(c.f.line, 1))})
	}
	return func() { c.depth-- }
}

func (n nesting) stackBytes() int { return max(n.deepest-frameLevels, 0) * levelBytes }

// Recurse charges the thread for the stack of a Go function that has reached this depth of recursion.
func (t *Thread) Recurse(depth int) {
	if more := depth*nativeLevelBytes - t.nativeStack; more > 0 {
		t.Alloc(more)
		t.nativeStack += more
	}
}
