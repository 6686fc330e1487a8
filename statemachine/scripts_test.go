package statemachine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// Loaded scripts are state: found by their SHA1, in the hash and in snapshots.
func TestLoadedScripts(t *testing.T) {
	r := scripted(t)
	const sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db" // of "return 1", as Redis says
	if got := r.do(cmd(OpScriptLoad, "return 1").with(0, FlagSpare)); got != `"`+sha+`"` {
		t.Fatalf("load: %s", got)
	}
	r.do(cmd(OpScriptLoad, "return 1"))
	r.do(cmd(OpScriptLoad, "return 2").with(0, FlagSpare))
	if got := r.query(cmd(OpScripts, strings.ToUpper(sha), sha[1:])); got != "[1 0]" {
		t.Errorf("exists: %s", got)
	}
	if source, ok := r.m.View(0).Source(sha); !ok || source != "return 1" {
		t.Errorf("its source is %q", source)
	}
	r.m.st.check(t)

	content, at := encode(t, r.m), meta(r.m)
	same := scripted(t)
	if err := same.m.Restore(at, bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(same.m.st.scripts) != fmt.Sprint(r.m.st.scripts) || len(same.m.st.scripts) != 2 || same.m.st.scriptBytes != r.m.st.scriptBytes {
		t.Errorf("restored %v, want %v", same.m.st.scripts, r.m.st.scripts)
	}
	for n := range content {
		if err := New(DefaultLimits()).Restore(at, bytes.NewReader(content[:n])); err == nil {
			t.Fatalf("%d of %d bytes make a state", n, len(content))
		}
	}
	r.do(cmd(OpScriptFlush))
	if r.query(cmd(OpScripts, sha)) != "[0]" || r.m.st.scriptBytes != 0 {
		t.Error("flushed, and still there")
	}
	r.m.st.check(t)
}

// States of the same age whose scripts differ in the source alone, or in whether they may go, have other hashes.
func TestTheHashCoversScripts(t *testing.T) {
	with := func(source string, flags ...Flags) [16]byte {
		r := scripted(t)
		r.do(cmd(OpScriptLoad, source).with(0, flags...))
		return r.m.Hash()
	}
	one := with("return 1")
	if one != with("return 1") || one == with("return 2") || one == with("return 1", FlagSpare) {
		t.Error("the hash doesn't cover scripts")
	}
}

// What EVAL brought goes when another script needs its place, the oldest first; what SCRIPT LOAD brought stays.
func TestSpareScriptsGo(t *testing.T) {
	r := scripted(t)
	load := func(source string, flags ...Flags) string {
		t.Helper()
		return r.do(cmd(OpScriptLoad, source).with(0, flags...))
	}
	large := strings.Repeat("-", maxScriptBytes-1)
	if got := load(large + "--"); !strings.HasPrefix(got, "-ERR script of 1048577 bytes") {
		t.Errorf("one too large: %.80s", got)
	}
	names := map[string]string{}
	for i := range 8 {
		s := fmt.Sprint(i)
		flags := []Flags{FlagSpare}
		if i == 0 {
			flags = nil
		}
		names[s] = strings.Trim(load(large+s, flags...), `"`)
	}
	load("x", FlagSpare)
	for s, sha := range names {
		want := "[1]"
		if s == "1" {
			want = "[0]"
		}
		if got := r.query(cmd(OpScripts, sha)); got != want {
			t.Errorf("script %s: %s, want %s", s, got, want)
		}
	}
	r.m.st.check(t)
	for i := 1; i < 8; i++ {
		load(large + fmt.Sprint(i))
	}
	if got := load("yy"); !strings.HasPrefix(got, "-ERR 8 scripts with 8388608 bytes are loaded") {
		t.Errorf("no place: %.80s", got)
	}
	r.do(cmd(OpScriptFlush))
	for i := range maxScripts + 2 {
		load(fmt.Sprint(i), FlagSpare)
	}
	if n := len(r.m.st.scripts); n != maxScripts {
		t.Errorf("%d scripts are kept", n)
	}
	r.m.st.check(t)
}

// A view of the state for a snapshot keeps the scripts that there were.
func TestFrozenScripts(t *testing.T) {
	r := scripted(t)
	for i := range 20 {
		r.do(cmd(OpScriptLoad, fmt.Sprint(i)))
	}
	at := meta(r.m)
	if err := r.m.Freeze(); err != nil {
		t.Fatal(err)
	}
	var content []byte
	for done := false; !done; {
		var err error
		if content, done, err = r.m.Step(content, 50); err != nil {
			t.Fatal(err)
		}
		r.do(cmd(OpScriptFlush))
		r.do(cmd(OpScriptLoad, "another"))
	}
	r.m.Thaw()
	same := scripted(t)
	if err := same.m.Restore(at, bytes.NewReader(content)); err != nil || len(same.m.st.scripts) != 20 {
		t.Errorf("%d scripts, %v", len(same.m.st.scripts), err)
	}
}

func TestLoadedScriptsAreBoundedByMemory(t *testing.T) {
	load := func(r *rig, source string, flags ...Flags) bool {
		return r.quick(cmd(OpScriptLoad, source).with(0, flags...))[0] != '-'
	}
	fill := func(r *rig) (n int) {
		for load(r, fmt.Sprintf("%1536d", n)) {
			n++
		}
		return n
	}
	if n := fill(rigAt(t, 5)); n != 1000 {
		t.Errorf("level 5 loads %d scripts", n)
	}
	r := levelled(t)
	if n := fill(r); n != 1000+(8<<20-1000*1536)/2048 {
		t.Errorf("%d scripts are loaded", n)
	}
	r.reload()
	r.m.st.check(t)

	// EVAL with generated sources must not fill the cache.
	r.do(cmd(OpScriptFlush))
	load(r, "kept")
	for i := range maxScripts + 5 {
		load(r, fmt.Sprint(i), FlagSpare)
	}
	if n := len(r.m.st.scripts); n != maxScripts+1 {
		t.Errorf("%d scripts are kept", n)
	}

	before := fmt.Sprint(r.m.st.scripts, r.m.st.scriptBytes)
	r.do(block(OpBlock, nil, cmd(OpScriptLoad, "new"), cmd(OpScriptLoad, "evicts").with(0, FlagSpare), cmd(OpScriptLoad, "500"),
		cmd(OpScriptFlush), cmd(OpScriptLoad, "later"), cmd(OpScriptLoad, strings.Repeat("-", maxScriptBytes+1))))
	if fmt.Sprint(r.m.st.scripts, r.m.st.scriptBytes) != before {
		t.Error("a transaction that was rolled back changed the cache")
	}
	r.m.st.check(t)
}
