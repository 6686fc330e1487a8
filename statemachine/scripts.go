package statemachine

import (
	"cmp"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Script is a loaded script. What its source means is opaque here. Scripts live in
// the log so that EVALSHA finds them at every leader: in a pipeline clients don't
// recover from NOSCRIPT.
type Script struct {
	SHA     string // SHA1 of the source, in lower-case hexadecimal digits
	Source  string
	Version uint64 // index of the entry that loaded it
	// Spare: EVAL brought it, so that it may go when another one needs its place.
	Spare bool
}

// Bounds of scripts. They are constants of the format.
const (
	maxScripts      = 1000    // from manyScriptsLevel on, only of the spare ones
	maxScriptBytes  = 1 << 20 // of one source
	maxScriptsBytes = 8 << 20 // of all sources: each node keeps them in memory
	// Each script beyond maxScripts counts as this many more bytes. That also bounds the time to copy the list.
	scriptOverhead = 512
)

func init() {
	// Scripts are bounded, and clients need them to release locks on a full disk.
	register([]operation{
		{op: OpScriptLoad, name: "script|load", level: scriptLevel, class: classWrite, flags: FlagSpare, least: 1, most: 1, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: keyless, optional: FlagSpare, run: (*executor).loadScript},
		{op: OpScriptFlush, name: "script|flush", level: scriptLevel, class: classWrite, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*executor).flushScripts},
		{op: OpScripts, name: "script|exists", level: scriptLevel, class: classRead, least: 1, most: unbounded, run: (*executor).knownScripts},
	})
}

// sum is the element of the script in the state's hash.
func (x *Script) sum() codec.Sum {
	h := xxh3.HashString128(x.Source)
	spare := uint64(0)
	if x.Spare {
		spare = 1
	}
	return codec.Element([8]uint64{codec.TagScript, h.Hi, h.Lo, x.Version, spare})
}

// script is the place of a name in the list, which ascends.
func (s *state) script(sha string) (at int, found bool) {
	return slices.BinarySearchFunc(s.scripts, sha, func(x Script, sha string) int { return strings.Compare(x.SHA, sha) })
}

// loadScript keeps a script and answers its SHA1. One that is there stays as it is,
// unless it was spare and shall stay from now on.
func (ex *executor) loadScript(c *Command, _ *item, dst []byte) []byte {
	s, source := ex.st, c.Args[0]
	h := sha1.Sum(source)
	x := Script{SHA: hex.EncodeToString(h[:]), Version: uint64(s.Applied.Index), Spare: c.Flags&FlagSpare != 0}
	at, found := s.script(x.SHA)
	switch {
	case found && (x.Spare || !s.scripts[at].Spare):
		return appendBytes(dst, x.SHA)
	case found:
		x.Source = s.scripts[at].Source
		s.addScript(x, []Script{s.scripts[at]})
		return appendBytes(dst, x.SHA)
	case len(source) > maxScriptBytes:
		return ex.refuse(dst, "ERR script of %d bytes, at most %d", len(source), maxScriptBytes)
	}
	x.Source = string(source)
	evicted, fits := s.scriptsToEvict(x)
	switch {
	case fits:
		s.addScript(x, evicted)
		return appendBytes(dst, x.SHA)
	case s.level < manyScriptsLevel:
		return ex.refuse(dst, "ERR %d scripts with %d bytes are loaded, at most %d with %d; SCRIPT FLUSH removes them",
			len(s.scripts), s.scriptBytes, maxScripts, maxScriptsBytes)
	}
	return ex.refuse(dst, "ERR the script cache of %d bytes is full: %d scripts with %d bytes are loaded; SCRIPT FLUSH removes them",
		maxScriptsBytes, len(s.scripts), s.scriptBytes)
}

// scriptsToEvict returns the oldest spare scripts that must go for x to fit. fits is false if all of them would not do.
func (s *state) scriptsToEvict(x Script) (evicted []Script, fits bool) {
	count, bytes := len(s.scripts)+1, s.scriptBytes+len(x.Source)
	if count <= maxScripts && bytes <= maxScriptsBytes {
		return nil, true
	}
	var spare []Script
	for i := range s.scripts {
		if s.scripts[i].Spare {
			spare = append(spare, s.scripts[i])
		}
	}
	slices.SortStableFunc(spare, func(a, b Script) int { return cmp.Compare(a.Version, b.Version) })
	for n := 0; ; n++ {
		beyond := max(count-n-maxScripts, 0)
		tooMany := beyond > 0
		if s.level >= manyScriptsLevel {
			tooMany = x.Spare && len(spare)-n >= maxScripts
		}
		if !tooMany && bytes+beyond*scriptOverhead <= maxScriptsBytes {
			return slices.Clone(spare[:n]), true
		}
		if n == len(spare) {
			return nil, false
		}
		bytes -= len(spare[n].Source)
	}
}

// addScript adds x to the cache in place of other scripts. A rollback reverses the change instead of keeping
// the old list, of which a transaction would otherwise hold one copy per script that it loads.
func (s *state) addScript(x Script, removed []Script) {
	save(s, &s.scriptBytes)
	save(s, &s.lasting)
	s.OnUndo(func() { s.replaceScripts([]Script{x}, removed) })
	s.replaceScripts(removed, []Script{x})
	for i := range removed {
		s.lasting.Sub(removed[i].sum())
		s.scriptBytes -= len(removed[i].Source)
	}
	s.lasting.Add(x.sum())
	s.scriptBytes += len(x.Source)
}

// replaceScripts changes a copy of the list: frozen views and overlays share the old one.
func (s *state) replaceScripts(removed, added []Script) {
	s.scripts = append(make([]Script, 0, len(s.scripts)+len(added)), s.scripts...)
	for i := range removed {
		at, _ := s.script(removed[i].SHA)
		s.scripts = slices.Delete(s.scripts, at, at+1)
	}
	for _, x := range added {
		at, _ := s.script(x.SHA)
		s.scripts = slices.Insert(s.scripts, at, x)
	}
}

func (ex *executor) flushScripts(_ *Command, _ *item, dst []byte) []byte {
	s := ex.st
	save(s, &s.scripts)
	save(s, &s.scriptBytes)
	save(s, &s.lasting)
	for i := range s.scripts {
		s.lasting.Sub(s.scripts[i].sum())
	}
	s.scripts, s.scriptBytes = nil, 0
	return appendOK(dst)
}

// knownScripts answers for each name whether the script is loaded.
func (ex *executor) knownScripts(c *Command, _ *item, dst []byte) []byte {
	dst = appendArray(dst, len(c.Args))
	for _, sha := range c.Args {
		known := int64(0)
		if _, found := ex.st.script(strings.ToLower(string(sha))); found {
			known = 1
		}
		dst = appendInt(dst, known)
	}
	return dst
}

// stepScripts appends scripts to a snapshot until the limit is reached.
func (v *view) stepScripts(dst []byte, limit int) []byte {
	if v.nextScript == 0 {
		dst = append(dst, sectionScripts)
		dst = binary.AppendUvarint(dst, uint64(len(v.scripts)))
	}
	for ; v.nextScript < len(v.scripts) && (v.nextScript == 0 || len(dst) < limit); v.nextScript++ {
		x := &v.scripts[v.nextScript]
		spare := byte(0)
		if x.Spare {
			spare = 1
		}
		dst = append(appendString(dst, x.Source), spare)
		dst = binary.AppendUvarint(dst, x.Version)
	}
	if v.nextScript == len(v.scripts) {
		if v.phase = inEnd; v.head.level >= collectionLevel {
			v.phase = inWaits
		}
	}
	return dst
}

// scripts reads the scripts, whose names ascend.
func (r *source) scripts(s *state) {
	most := maxScripts
	if s.level >= manyScriptsLevel {
		most += maxScriptsBytes / scriptOverhead
	}
	for range r.Bounded(uint64(most), "number of scripts") {
		x := Script{Source: string(r.Bytes(int(r.Bounded(maxScriptBytes, "length of a script"))))}
		spare := r.Fixed(1)[0]
		x.Spare, x.Version = spare == 1, r.Uvarint()
		if r.Err != nil {
			return
		}
		h := sha1.Sum([]byte(x.Source))
		x.SHA = hex.EncodeToString(h[:])
		s.scriptBytes += len(x.Source)
		if n := len(s.scripts); spare > 1 || n > 0 && s.scripts[n-1].SHA >= x.SHA ||
			x.Version == 0 || x.Version > uint64(s.Applied.Index) || s.scriptBytes > maxScriptsBytes {
			r.Fail(codec.Malformed("script %s: order, version %d or size", x.SHA, x.Version))
			return
		}
		s.scripts = append(s.scripts, x)
		s.lasting.Add(x.sum())
	}
}
