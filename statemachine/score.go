package statemachine

import (
	"strings"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Score reads a score of a result.
func Score(b []byte) float64 { return float64(collection.ReadScore(b)) }

// AppendScore appends the score that a text means to Redis, for a command. Not ok: it means none.
func AppendScore(dst, text []byte) (out []byte, ok bool) {
	s, exact := collection.ParseScore(string(text))
	if !exact || s.NaN() {
		return dst, false
	}
	return collection.AppendScore(dst, s), true
}

// AppendFloat appends a number, which is not NaN, as a score for a command.
func AppendFloat(dst []byte, f float64) []byte {
	return collection.AppendScore(dst, collection.Score(f))
}

// AppendBound appends the end of a range that a text means to Redis, for a command: an
// open one is longer by a byte. Redis is laxer with them than with scores.
func AppendBound(dst, text []byte) (out []byte, ok bool) {
	s, _, _ := strings.Cut(string(text), "\x00")
	s, open := strings.CutPrefix(s, "(")
	value := collection.Score(0)
	if s != "" {
		value, _ = collection.ParseScore(strings.TrimLeft(s, " \t\n\v\f\r"))
	}
	if value.NaN() {
		return dst, false
	}
	if dst = collection.AppendScore(dst, value); open {
		dst = append(dst, '(')
	}
	return dst, true
}

// Scores is a sorted set as those see it who search it, see OnSearch.
type Scores struct {
	ex    *executor
	z     *collection.ZSet
	there bool
	fault *string // they are too many
}

// There tells whether there is such a key.
func (s Scores) There() bool { return s.there }

// Len is the number of members.
func (s Scores) Len() int { return s.z.Len() }

// Of is the score of a member.
func (s Scores) Of(name []byte) (f float64, ok bool) {
	x, ok := s.z.Find(name)
	return float64(x), ok
}

// Each calls f with the members whose scores are at least from and below to, in their order, until it says false. Too many
// of them, in all calls together, are an error for the client. Their names must not be changed.
func (s Scores) Each(from, to float64, f func(name []byte, score float64) bool) {
	at := s.z.Search(func(m collection.Member) bool { return m.Score >= collection.Score(from) })
	end := s.z.Search(func(m collection.Member) bool { return m.Score >= collection.Score(to) })
	s.z.Each(at, max(at, end), false, func(m collection.Member) bool {
		*s.fault = s.ex.goThrough(1)
		return *s.fault == "" && f(codec.BytesOf(m.Name), float64(m.Score))
	})
}
