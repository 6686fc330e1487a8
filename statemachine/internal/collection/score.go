package collection

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/internal/floattext"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Score is that of a member of a sorted set. All that is computed with scores is here: it must
// give the same bits on every machine. So a product is converted before it is added to something,
// or some processors would round once where others round twice.
type Score float64

// ScoreBytes is the length of a score in commands, results and values: its bits, the highest first.
const ScoreBytes = 8

func AppendScore(dst []byte, s Score) []byte {
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(float64(s)))
}

func ReadScore(b []byte) Score {
	if len(b) != ScoreBytes {
		return 0
	}
	return Score(math.Float64frombits(binary.BigEndian.Uint64(b)))
}

// NaN tells whether it is no number: no member has such a score.
func (s Score) NaN() bool { return s != s }

func (s Score) negativeZero() bool { return s == 0 && math.Signbit(float64(s)) }

// ValidScore tells whether bytes are a score that a member can have.
func ValidScore(b []byte) bool { return len(b) == ScoreBytes && !ReadScore(b).NaN() }

// Plus adds scores. An infinite one and its opposite have no sum.
func (s Score) Plus(o Score) Score { return s + o }

func (s Score) Times(o Score) Score { return Score(float64(s) * float64(o)) }

// OrZero is what Redis makes of a sum or product that is no number.
func (s Score) OrZero() Score {
	if s.NaN() {
		return 0
	}
	return s
}

// ParseScore reads what strtod takes whole. Not exact: it is no number, or one that a
// float64 can only call infinite or zero; s is that then, or NaN.
func ParseScore(text string) (s Score, exact bool) {
	if n, ok := codec.ParseInteger(codec.BytesOf(text)); ok && len(text) < 16 {
		return Score(n), true
	}
	digits := strings.TrimLeft(text, "+-")
	hex := len(digits) > 1 && digits[0] == '0' && digits[1]|0x20 == 'x'
	if strings.Contains(text, "_") { // Go allows it between hexadecimal digits
		return Score(math.NaN()), false
	}
	exponent := "eE"
	if hex {
		if exponent = "pP"; !strings.ContainsAny(text, exponent) {
			text += "p0" // Go demands it
		}
		digits = digits[2:]
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil && !math.IsInf(f, 0) {
		return Score(math.NaN()), false
	}
	if at := strings.IndexAny(digits, exponent); at >= 0 {
		digits = digits[:at]
	}
	return Score(f), err == nil && (f != 0 || !strings.ContainsAny(digits, "123456789abcdefABCDEF"))
}

// Bound is one end of a range of scores: (1.5 leaves 1.5 out.
type Bound struct {
	Score Score
	Open  bool
}

func ReadBound(b []byte) (x Bound, ok bool) {
	if x.Open = len(b) == ScoreBytes+1; x.Open {
		b = b[:ScoreBytes]
	}
	x.Score = ReadScore(b)
	return x, ValidScore(b)
}

// Above tells whether a score lies beyond a lower end.
func (x Bound) Above(s Score) bool { return s > x.Score || s == x.Score && !x.Open }

// Beyond tells whether a score lies beyond an upper end.
func (x Bound) Beyond(s Score) bool { return s > x.Score || s == x.Score && x.Open }

// Member is one of a sorted set.
type Member struct {
	Score Score
	Name  string
}

// Before is the order of a sorted set.
func Before(a, b Member) bool {
	return a.Score < b.Score || a.Score == b.Score && a.Name < b.Name
}

// Reply returns the score as Redis 7.4 prints it.
func (s Score) Reply() string { return floattext.Format(float64(s)) }

// String returns the score as Redis 7.0 prints it: %.17g.
func (s Score) String() string {
	switch f := float64(s); {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	default:
		return strconv.FormatFloat(f, 'g', 17, 64)
	}
}

// Packed is the text of a score that Redis 7.0 has in a listpack, where whole numbers are integers.
func (s Score) Packed() string {
	if f := float64(s); f >= -(1<<62) && f <= 1<<62 && f == math.Trunc(f) {
		return strconv.FormatInt(int64(f), 10)
	}
	return s.String()
}

// Short is the shortest text that means the score.
func (s Score) Short() string {
	if math.IsInf(float64(s), 0) {
		return s.String()
	}
	return strconv.FormatFloat(float64(s), 'g', -1, 64)
}
