package statemachine

import (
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
	maxScripts      = 1000
	maxScriptBytes  = 1 << 20 // of one source
	maxScriptsBytes = 8 << 20 // of all sources: each node keeps them in memory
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
// unless it was spare and shall stay from now on. The list is never changed in place:
// frozen views hold on to the old one.
func (ex *executor) loadScript(c *Command, _ *item, dst []byte) []byte {
	s, source := ex.st, c.Args[0]
	s.saveScripts()
	h := sha1.Sum(source)
	x := Script{SHA: hex.EncodeToString(h[:]), Version: uint64(s.Applied.Index), Spare: c.Flags&FlagSpare != 0}
	at, found := s.script(x.SHA)
	switch {
	case found && (x.Spare || !s.scripts[at].Spare):
		return appendBytes(dst, x.SHA)
	case found:
		x.Source = s.scripts[at].Source
		s.scripts = slices.Clone(s.scripts)
		s.lasting.Sub(s.scripts[at].sum())
		s.scripts[at] = x
	case len(source) > maxScriptBytes:
		return ex.refuse(dst, "ERR script of %d bytes, at most %d", len(source), maxScriptBytes)
	case !s.makeRoom(len(source)):
		return ex.refuse(dst, "ERR %d scripts with %d bytes are loaded, at most %d with %d; SCRIPT FLUSH removes them",
			len(s.scripts), s.scriptBytes, maxScripts, maxScriptsBytes)
	default:
		x.Source = string(source)
		at, _ = s.script(x.SHA)
		s.scripts = slices.Insert(slices.Clone(s.scripts), at, x)
		s.scriptBytes += len(source)
	}
	s.lasting.Add(x.sum())
	return appendBytes(dst, x.SHA)
}

// saveScripts lets a rollback restore the script cache.
func (s *state) saveScripts() {
	save(s, &s.scripts)
	save(s, &s.scriptBytes)
	save(s, &s.lasting)
}

// makeRoom forgets the oldest spare scripts until one more of so many bytes fits. It
// forgets none if that would not do.
func (s *state) makeRoom(bytes int) bool {
	if len(s.scripts) < maxScripts && s.scriptBytes+bytes <= maxScriptsBytes {
		return true
	}
	var spare []uint64 // versions; two may be of one entry
	count, size := len(s.scripts), s.scriptBytes
	for i := range s.scripts {
		if x := &s.scripts[i]; x.Spare {
			spare = append(spare, x.Version)
			count--
			size -= len(x.Source)
		}
	}
	if count >= maxScripts || size+bytes > maxScriptsBytes {
		return false
	}
	slices.Sort(spare)
	kept := slices.Clone(s.scripts)
	for len(kept) >= maxScripts || s.scriptBytes+bytes > maxScriptsBytes {
		at := slices.IndexFunc(kept, func(x Script) bool { return x.Spare && x.Version == spare[0] })
		spare = spare[1:]
		s.lasting.Sub(kept[at].sum())
		s.scriptBytes -= len(kept[at].Source)
		kept = slices.Delete(kept, at, at+1)
	}
	s.scripts = kept
	return true
}

func (ex *executor) flushScripts(_ *Command, _ *item, dst []byte) []byte {
	s := ex.st
	s.saveScripts()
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
	for range r.Bounded(maxScripts, "number of scripts") {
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
