package rdb

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
)

const (
	partBytes   = 256 << 10 // size at which a part of a collection is handed out
	sliceHeader = 24        // memory per element, which counts towards partBytes
)

// decoder turns encoded values into records.
type decoder struct {
	input
	Record  // under construction
	version int
	size    int // of Record
	yield   func(*Record) error

	whole bool     // the caller joins the parts, and buf is the whole input
	all   [][]byte // if not nil, the elements of all parts are consecutive ranges of it
}

// members is each for a collection with width elements per member.
func (d *decoder) members(width uint64, f func()) {
	n := d.length()
	if most := min(len(d.buf)-d.pos, d.limit); d.whole && n <= uint64(max(most, 0))/width { // an element takes at least a byte
		d.all = make([][]byte, n*width)
		d.Elements = d.all[:0]
	}
	d.repeat(n, f)
}

// reserve accounts for elements about to be added, and first yields the current part if it is full.
func (d *decoder) reserve(elements [][]byte) {
	if d.size >= partBytes && d.err == nil {
		d.More = true
		d.fail(d.yield(&d.Record))
		next := d.Elements[len(d.Elements):]
		if d.all == nil {
			next = slices.Grow([][]byte(nil), len(d.Elements))
		}
		d.Value, d.Continued, d.More, d.size = Value{Kind: d.Kind, Elements: next}, true, false, 0
	}
	d.size += totalLen(elements) + sliceHeader*len(elements)
}

// empty reports whether the value is a collection without members. Old versions of Redis could save these.
func (d *decoder) empty() bool { return d.Kind < Stream && len(d.Elements) == 0 }

// finish yields the last part of a value.
func (d *decoder) finish() {
	if d.err == nil && !d.empty() {
		d.fail(d.yield(&d.Record))
	}
	if d.err == nil {
		d.Record, d.size = Record{DB: d.DB}, 0
	}
}

// add appends one member.
func (d *decoder) add(k Kind, member ...[]byte) {
	d.Kind = k
	d.reserve(member)
	d.Elements = append(d.Elements, member...)
}

func (d *decoder) addScored(member []byte, score float64) {
	if math.IsNaN(score) {
		d.damaged("a score is not a number")
	}
	d.add(ZSet, binary.BigEndian.AppendUint64(nil, math.Float64bits(score)), member)
}

func (d *decoder) addField(name, value []byte, expireAt int64) {
	d.add(Hash, name, value)
	if expireAt > 0 || d.FieldExpiry != nil {
		d.FieldExpiry = append(padded(d.FieldExpiry, len(d.Elements)/2-1), max(expireAt, 0))
	}
}

// padded extends list with zeros to length n.
func padded(list []int64, n int) []int64 { return append(list, make([]int64, n-len(list))...) }

// addPacked appends the members of a packed string, which take width elements each.
func (d *decoder) addPacked(k Kind, width int, list [][]byte) {
	if len(list)%width != 0 {
		d.damaged("a %v of %d elements", k, len(list))
		return
	}
	for m := range slices.Chunk(list, width) {
		switch {
		case d.err != nil:
			return
		case k == ZSet:
			d.addScored(m[0], parseScore(m[1]))
		case width == 3:
			d.addField(m[0], m[1], d.integer(m[2]))
		default:
			d.add(k, m...)
		}
	}
}

func parseScore(text []byte) float64 {
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return math.NaN()
	}
	return f
}

func (d *decoder) textScore() float64 {
	n := d.byte()
	if n >= 253 {
		return [...]float64{math.NaN(), math.Inf(1), math.Inf(-1)}[n-253]
	}
	return parseScore(d.take(n))
}

func (d *decoder) value(encoding uint64) {
	if err := unreadable(encoding, d.version); err != nil {
		d.fail(err)
		return
	}
	switch encoding {
	case typeString:
		d.add(String, d.string())
	case typeList:
		d.members(1, func() { d.add(List, d.string()) })
	case typeListZiplist:
		d.addPacked(List, 1, d.ziplist())
	case typeListZiplists:
		d.each(func() { d.addPacked(List, 1, d.ziplist()) })
	case typeListListpacks:
		d.each(d.listNode)
	case typeSet:
		d.members(1, func() { d.add(Set, d.string()) })
	case typeIntset:
		d.addPacked(Set, 1, d.intset())
	case typeSetListpack:
		d.addPacked(Set, 1, d.listpack())
	case typeZSetText:
		d.each(func() { d.addScored(d.string(), d.textScore()) })
	case typeZSet:
		d.members(2, func() { d.addScored(d.string(), math.Float64frombits(d.little(8))) })
	case typeZSetZiplist:
		d.addPacked(ZSet, 2, d.ziplist())
	case typeZSetListpack:
		d.addPacked(ZSet, 2, d.listpack())
	case typeHash:
		d.members(2, func() { d.add(Hash, d.string(), d.string()) })
	case typeHashZiplist:
		d.addPacked(Hash, 2, d.ziplist())
	case typeHashListpack:
		d.addPacked(Hash, 2, d.listpack())
	case typeHashValkeyTTL:
		d.each(func() { d.addField(d.string(), d.string(), d.signed(8)) })
	case typeHashListpackTTL:
		d.take(8) // the earliest expiry
		d.addPacked(Hash, 3, d.listpack())
	case typeHashTTL:
		earliest := d.signed(8)
		d.each(func() {
			at := int64(d.length())
			if at != 0 {
				at += earliest - 1
			}
			d.addField(d.string(), d.string(), at)
		})
	case typeStream, typeStreamCounters, typeStreamActive, typeStreamProducers, typeStreamReleased:
		d.stream(encoding)
	case typeModule:
		d.Kind, d.Feature = Unsupported, "module type "+d.module()
	case typeArray:
		d.Kind, d.Feature = Unsupported, "the array type"
		d.skipArray()
	}
}

func (d *decoder) listNode() {
	switch container := d.length(); container {
	case 1:
		d.add(List, d.string())
	case 2:
		d.addPacked(List, 1, d.listpack())
	default:
		d.damaged("list node of type %d", container)
	}
}

// module skips a module's data and returns the name of its type.
func (d *decoder) module() string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	id := d.length()
	for i := range name {
		name[i] = alphabet[id>>(58-6*i)&63]
	}
	for tag := d.length(); tag != 0; tag = d.length() {
		switch tag {
		case 1, 2: // integers
			d.length()
		case 3: // float
			d.take(4)
		case 4: // double
			d.take(8)
		case 5:
			d.string()
		default:
			d.damaged("module field of type %d", tag)
		}
	}
	return string(name[:])
}

func (d *decoder) skipArray() {
	count := d.length()
	if d.length() != 0 {
		d.length() // the insert position
	}
	d.repeat(count, func() {
		d.length()                                   // the index
		if tag := d.length(); tag == 1 || tag == 2 { // integer or double
			d.take(8)
		} else {
			d.string()
		}
	})
}
