package floattext

import (
	"strconv"
	"strings"
	"testing"
)

// The texts are scores as Redis 7.4.7 returned them.
func TestFormat(t *testing.T) {
	for _, want := range strings.Fields(`0 -0 inf -inf nan 19.99 -0.1 0.000001 1e-7 0.000015 1.5e-6 1.2345678e-4 0.0123456789
		1.2345678901234567 1.2345678901234567e+4 1700386078.342364 1000000000000000000 1234567890123456768 -4611686018427387904
		4611686018427389000 5e+18 12345678901230000000 1.234567890123e+20 123456789012345670000000 -1.5e+300 5e-324`) {
		f, err := strconv.ParseFloat(want, 64)
		if got := Format(f); err != nil || got != want {
			t.Errorf("%s: got %s, %v", want, got, err)
		}
	}
}
