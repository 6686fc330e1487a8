package statemachine

import "testing"

func panics(f func()) (did bool) {
	defer func() { did = recover() != nil }()
	f()
	return false
}

// A node goes on after a panic in a read, and must then apply entries as the others do.
func TestPanicInAReadLeavesNoTrace(t *testing.T) {
	r := levelled(t)
	r.m.OnLookup(func(bool) { panic("a bug") })
	if !panics(func() { r.m.QueryAt(r.now+1e12, AppendCommand(nil, cmd(OpGet, "k").In(3)), nil) }) {
		t.Fatal("no panic")
	}
	if selected := r.m.st.use(0); selected != 0 || r.m.st.readAt != 0 {
		t.Errorf("database %d stays selected, and the read's time %d", selected, r.m.st.readAt)
	}
}

func TestAbortKeepsTheEarlierScriptsOfItsView(t *testing.T) {
	r := levelled(t)
	v := r.inPlaceView()
	first, _ := r.script(v, cmd(OpSet, "k", "first"))
	request := append(Tags{}.Append(nil, []byte("tag")), AppendCommand(nil, evalOf("any"))...)
	if !panics(func() {
		v.Run(request, func(*Command) []byte {
			set := cmd(OpSet, "k", "second")
			v.Do(&set, nil)
			panic("a bug")
		})
	}) || v.InPlace() {
		t.Fatal("no panic, or one in place")
	}
	second, _ := v.Abort(request, "ERR a bug")
	if third, _ := r.script(v, cmd(OpSet, "k", "third")); third != nil {
		t.Error("a script ran after Abort")
	}
	r.raw(first)
	r.raw(second)
	if got, want := r.query(cmd(OpGet, "k")), show(t, appendBytes(nil, []byte("first"))); got != want {
		t.Errorf("k is %s, want %s", got, want)
	}
}
