package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// maxCells bounds the table of one LCS: four bytes each, and the applier does
// nothing else meanwhile.
const maxCells = 16 << 20

func init() {
	register([]operation{
		{op: OpLCS, name: "lcs", level: 1, class: classRead, flags: FlagLen | FlagIdx | FlagWithLen, least: 2, most: 2,
			traits: searchesBytes, run: (*executor).lcs},
	})
}

// lcs answers the longest common subsequence of two values as Redis does: the
// string, its length, or [[[from of a, to], [from of b, to], length]..., length]
// with the matches from the end to the start.
func (ex *executor) lcs(c *Command, _ *item, dst []byte) []byte {
	var a, b []byte
	for _, key := range c.Args {
		if it, live := ex.findCounted(key); live && it.Kind() != collection.KindString {
			return appendError(dst, "ERR The specified keys must contain string values")
		}
	}
	if it, live := ex.st.Find(c.Args[0]); live {
		a = it.Value()
	}
	if it, live := ex.st.Find(c.Args[1]); live {
		b = it.Value()
	}
	if c.Flags&FlagLen != 0 && c.Flags&FlagIdx != 0 {
		return appendError(dst, "ERR If you want both the length and indexes, please just use IDX.")
	}
	if int64(len(a)+1)*int64(len(b)+1) > maxCells {
		return ex.refuse(dst, "ERR Insufficient memory, transient memory for LCS exceeds %d cells", maxCells)
	}
	width, table := len(b)+1, (len(a)+1)*(len(b)+1)
	if c.Flags&FlagLen != 0 {
		table = max(len(a), len(b)) + 1
	}
	if fault := ex.needNewScratch(c.Op, 4*int64(table)); fault != "" {
		return appendError(dst, fault)
	}
	ex.st.Charge(4 * int64((len(a)+1)*width))
	if c.Flags&FlagLen != 0 {
		if len(a) > len(b) {
			a, b = b, a
		}
		row := make([]uint32, len(b)+1)
		for _, x := range a {
			nextLCSRow(row, x, b)
		}
		return appendInt(dst, int64(row[len(b)]))
	}
	cells := make([]uint32, (len(a)+1)*width)
	for i, x := range a {
		row := cells[(i+1)*width:][:width]
		copy(row, cells[i*width:])
		nextLCSRow(row, x, b)
	}
	length := int(cells[len(cells)-1])
	common := make([]byte, length)
	type match struct{ aFrom, aTo, bFrom, bTo int }
	var matches []match
	n := length
	open := match{aFrom: -1}
	closeMatch := func() {
		if open.aFrom >= 0 && (c.Num <= 0 || int64(open.aTo-open.aFrom+1) >= c.Num) {
			matches = append(matches, open)
		}
		open = match{aFrom: -1}
	}
	for i, j := len(a), len(b); i > 0 && j > 0; {
		switch {
		case a[i-1] == b[j-1]:
			common[n-1] = a[i-1]
			if open.aFrom == i && open.bFrom == j {
				open.aFrom, open.bFrom = i-1, j-1
			} else {
				closeMatch()
				open = match{i - 1, i - 1, j - 1, j - 1}
			}
			n, i, j = n-1, i-1, j-1
		case cells[(i-1)*width+j] > cells[i*width+j-1]:
			i--
		default:
			j--
		}
	}
	closeMatch()
	if c.Flags&FlagIdx == 0 {
		return appendBytes(dst, common)
	}
	dst = appendArray(dst, 2)
	dst = appendArray(dst, len(matches))
	for _, x := range matches {
		parts := 2
		if c.Flags&FlagWithLen != 0 {
			parts = 3
		}
		dst = appendArray(dst, parts)
		for _, r := range [][2]int{{x.aFrom, x.aTo}, {x.bFrom, x.bTo}} {
			dst = appendArray(dst, 2)
			dst = appendInt(dst, int64(r[0]))
			dst = appendInt(dst, int64(r[1]))
		}
		if parts == 3 {
			dst = appendInt(dst, int64(x.aTo-x.aFrom+1))
		}
	}
	return appendInt(dst, int64(length))
}

// nextLCSRow updates row, the subsequence lengths of a text and each prefix of b, for that text extended by x.
func nextLCSRow(row []uint32, x byte, b []byte) {
	var diagonal, left uint32
	row = row[1:][:len(b)]
	for j, above := range row {
		if left = max(left, above); x == b[j] {
			left = diagonal + 1
		}
		row[j], diagonal = left, above
	}
}
