package config

import (
	"bytes"
	"fmt"
	"slices"
	"unicode"
	"unicode/utf8"
)

// isOddSpace reports whether r looks like a space or like nothing, but is ordinary text to YAML.
func isOddSpace(r rune) bool { return r != ' ' && unicode.Is(unicode.Zs, r) || r == '\u200b' }

// oddSpaces returns a fault for each line of an invalid file that has such a character outside its comment,
// as text from a web page has. The other faults of that file are mostly consequences.
func oddSpaces(path string, b []byte) (faults Faults) {
	n := 0
	for line := range bytes.Lines(b) {
		n++
		line = slices.Concat([]byte(" "), line)
		line, _, _ = bytes.Cut(line, []byte(" #"))
		i := bytes.IndexFunc(line, isOddSpace)
		if i < 0 || len(faults) == maxFaults {
			continue
		}
		r, _ := utf8.DecodeRune(line[i:])
		name := "an invisible character"
		if r == '\u00a0' || r == '\u202f' {
			name = "a non-breaking space"
		}
		faults = append(faults, Fault{
			Where: fmt.Sprintf("%s:%d", path, n), Line: n, Want: "ordinary spaces",
			What: fmt.Sprintf("%s (%U) in column %d, as in text copied from a web page", name, r, utf8.RuneCount(line[:i])),
		})
	}
	return faults
}

// withPlainSpaces returns b with a space for each such character.
func withPlainSpaces(b []byte) []byte {
	return bytes.Map(func(r rune) rune {
		switch {
		case r == '\u200b':
			return -1
		case isOddSpace(r):
			return ' '
		}
		return r
	}, b)
}
