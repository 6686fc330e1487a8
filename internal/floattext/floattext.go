// Package floattext formats floats as Redis 7.4 does in replies. The state machine uses it too, so
// other output needs a new cluster version.
package floattext

import (
	"math"
	"strconv"
	"strings"
)

// Format returns the shortest digits that parse as f, in the notation that Redis chooses.
// Integers up to 2^62 have all their digits.
func Format(f float64) string {
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	case math.IsNaN(f):
		return "nan"
	case f == 0 && math.Signbit(f):
		return "-0"
	case math.Abs(f) <= 1<<62 && f == math.Trunc(f):
		return strconv.FormatInt(int64(f), 10)
	}
	mantissa, power, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
	exponent, _ := strconv.Atoi(power)
	_, fraction, _ := strings.Cut(mantissa, ".")
	// Plain notation may end in up to 7 zeros. It may have more than 6 decimals only between 0.001 and 10,000.
	if zeros := exponent - len(fraction); zeros <= 7 && (zeros >= -6 || -3 <= exponent && exponent <= 3) {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return mantissa + "e" + power[:1] + strings.TrimLeft(power[1:], "0")
}
