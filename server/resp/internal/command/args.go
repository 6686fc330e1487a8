package command

import "strings"

// OverLimit reports whether an error of parsing or compiling comes from a limit that Redis does not
// have. Such an error aborts the whole transaction or script, so all of them use this wording.
func OverLimit(text string) bool { return strings.Contains(text, " is above the limit of ") }

// Lower appends src to dst with its ASCII letters in lower case.
func Lower(dst, src []byte) []byte {
	for _, b := range src {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		dst = append(dst, b)
	}
	return dst
}

// Is reports whether arg equals a lower-case word, ignoring case.
func Is(arg []byte, word string) bool {
	if len(arg) != len(word) {
		return false
	}
	for i, b := range arg {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		if b != word[i] {
			return false
		}
	}
	return true
}

// Clip returns at most n bytes of b.
func Clip(b []byte, n int) string { return string(b[:min(n, len(b))]) }

// Error replies with the text of Redis.
const (
	ErrSyntax  = "ERR syntax error"
	ErrInteger = "ERR value is not an integer or out of range"
)
