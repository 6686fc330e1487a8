package statemachine

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Operations on the libraries of FUNCTION LOAD. Sources are opaque here: the server compiles
// them and lists their functions, separated by spaces. Function names are case-insensitive.
const (
	OpFunctionLoad   Op = 55  // (name, functions, source, name, functions, source...): the last name; FlagReplace, FlagFlush
	OpFunctionDelete Op = 56  // (name), or () for all
	OpFunctions      Op = 102 // (): the sources, by library name
)

// FlagFlush makes OpFunctionLoad delete all other libraries.
const FlagFlush Flags = 1

// FlagFunction makes OpEval call a function by name instead of a script.
const FlagFunction Flags = 1 << 4

const (
	sectionFunctions = 12 // left out if there are no libraries
)

// library is one loaded library. state.libraries is replaced, never changed: frozen views share it.
type library struct{ name, functions, source string }

func init() {
	register([]operation{
		{op: OpFunctionLoad, name: "function|load", level: functionLevel, class: classWrite, flags: FlagReplace | FlagFlush, most: unbounded, step: 3,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).loadLibraries},
		{op: OpFunctionDelete, name: "function|delete", level: functionLevel, class: classWrite, most: 1, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*executor).deleteLibraries},
		{op: OpFunctions, name: "function|list", level: functionLevel, class: classRead, run: (*executor).listLibraries},
	})
}

// loadLibraries loads all libraries of c, or none.
func (ex *executor) loadLibraries(c *Command, _ *item, dst []byte) []byte {
	var all []library
	if c.Flags&FlagFlush == 0 {
		all = slices.Clone(ex.st.libraries)
	}
	var added library
	for args := range slices.Chunk(c.Args, 3) {
		added = library{string(args[0]), string(args[1]), string(args[2])}
		if at := indexLibrary(all, added.name); at >= 0 {
			if c.Flags&FlagReplace == 0 {
				return appendErrorf(dst, "ERR Library '%s' already exists", added.name)
			}
			all = slices.Delete(all, at, at+1)
		}
		if all = append(all, added); !librariesFit(all) {
			return ex.refuse(dst, "ERR at most %d function libraries with %d bytes can be loaded", maxScripts, maxScriptsBytes)
		}
	}
	taken := make(map[string]bool)
	for _, l := range all {
		for name := range strings.SplitSeq(l.functions, " ") {
			if taken[foldASCII(name)] {
				return appendErrorf(dst, "ERR Function %s already exists", name)
			}
			taken[foldASCII(name)] = true
		}
	}
	slices.SortFunc(all, func(a, b library) int { return strings.Compare(a.name, b.name) })
	ex.st.setLibraries(all)
	return appendBytes(dst, added.name)
}

// foldASCII returns name in lower case, independent of Unicode tables, which change between Go versions.
func foldASCII(name string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			r += 'a' - 'A'
		}
		return r
	}, name)
}

func (ex *executor) deleteLibraries(c *Command, _ *item, dst []byte) []byte {
	var left []library
	if len(c.Args) == 1 {
		at := indexLibrary(ex.st.libraries, string(c.Args[0]))
		if at < 0 {
			return appendError(dst, "ERR Library not found")
		}
		left = slices.Delete(slices.Clone(ex.st.libraries), at, at+1)
	}
	ex.st.setLibraries(left)
	return appendOK(dst)
}

func (ex *executor) listLibraries(_ *Command, _ *item, dst []byte) []byte {
	dst = appendArray(dst, len(ex.st.libraries))
	for _, l := range ex.st.libraries {
		dst = appendBytes(dst, l.source)
	}
	return dst
}

// LibraryOf returns the source of the library that has a function.
func (v *View) LibraryOf(function string) (source string, ok bool) {
	for _, l := range v.m.st.libraries {
		for name := range strings.SplitSeq(l.functions, " ") {
			if strings.EqualFold(name, function) {
				return l.source, true
			}
		}
	}
	return "", false
}

// HasLibrary reports whether a source that LibraryOf returned is still loaded.
func (v *View) HasLibrary(source string) bool {
	return slices.ContainsFunc(v.m.st.libraries, func(l library) bool { return l.source == source })
}

func indexLibrary(all []library, name string) int {
	return slices.IndexFunc(all, func(l library) bool { return l.name == name })
}

func librariesFit(all []library) bool {
	size := 0
	for _, l := range all {
		size += len(l.name) + len(l.functions) + len(l.source)
	}
	return len(all) <= maxScripts && size <= maxScriptsBytes
}

func (s *state) setLibraries(all []library) {
	old := s.libraries
	swap := func(to []library) {
		s.lasting.Sub(librariesSum(s.libraries))
		s.lasting.Add(librariesSum(to))
		s.libraries = to
	}
	s.OnUndo(func() { swap(old) })
	swap(all)
}

func librariesSum(all []library) (sum codec.Sum) {
	for _, l := range all {
		h := xxh3.HashString128(l.source)
		sum.Add(codec.Element([8]uint64{codec.TagLibrary, xxh3.HashString(l.name), xxh3.HashString(l.functions), h.Hi, h.Lo}))
	}
	return sum
}

func appendLibraries(dst []byte, all []library) []byte {
	if len(all) > 0 {
		dst = binary.AppendUvarint(append(dst, sectionFunctions), uint64(len(all)))
	}
	for _, l := range all {
		dst = appendString(appendString(appendString(dst, l.name), l.functions), l.source)
	}
	return dst
}

// libraries reads what appendLibraries wrote.
func (r *source) libraries(s *state) {
	if s.level < functionLevel || !r.optionalSection(sectionFunctions) {
		return
	}
	text := func() string { return string(r.Bytes(int(r.Bounded(maxScriptsBytes, "length of a library")))) }
	var all []library
	for i := range r.Bounded(maxScripts, "number of libraries") {
		if all = append(all, library{text(), text(), text()}); r.Err != nil {
			return
		}
		if i > 0 && all[i-1].name >= all[i].name || !librariesFit(all) {
			r.Fail(codec.Malformed("library %q: order or size", all[i].name))
		}
	}
	s.setLibraries(all)
}
