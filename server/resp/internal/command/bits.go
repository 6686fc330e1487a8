package command

import (
	"slices"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(bitCommands) }

func bitCommands() []Spec {
	return []Spec{
		{Name: "setbit", Arity: 4, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Access|Update), Group: "bitmap",
			Since: "2.2.0", Cost: "O(log n)", Syntax: "key offset value",
			Summary: "Set a bit of a bitmap; returns its previous value", Parse: parseSetBit},
		{Name: "getbit", Arity: 3, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: "bitmap", Since: "2.2.0",
			Cost: "O(1)", Syntax: "key offset", Summary: "Get a bit of a bitmap", Parse: parseGetBit},
		{Name: "bitcount", Arity: -2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "bitmap", Since: "2.6.0",
			Cost: "O(n) in the bytes of the range", Syntax: "key [start end [BYTE | BIT]]",
			Summary: "Count the bits that are 1", Parse: parseBitCount},
		{Name: "bitpos", Arity: -3, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "bitmap", Since: "2.8.7",
			Cost: "O(n) in the bytes of the range", Syntax: "key bit [start [end [BYTE | BIT]]]",
			Summary: "Find the first bit that is 0 or 1", Parse: parseBitPos},
		{Name: "bitop", Arity: -4, Flags: Write | DenyOOM, Keys: KeyAt(2, OW|Update).And(KeyRange(3, -1, 1, RO|Access)),
			Group: "bitmap", Since: "2.6.0", Cost: "O(n) in the bytes of all values",
			Syntax:  "AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE destkey key [key ...]",
			Summary: "Store the result of a bitwise operation; returns its length", Parse: parseBitOp},
		{Name: "bitfield", Arity: -2, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Access|Update|Variable),
			FindKeys: bitfieldKey, Group: "bitmap", Since: "3.2.0", Cost: "O(log n) for each field",
			Syntax:  "key [GET encoding offset | [OVERFLOW WRAP | SAT | FAIL] SET encoding offset value | INCRBY encoding offset increment ...]",
			Summary: "Read and write integers inside a value", Parse: func(r *Request) string { return r.bitField(false) }},
		{Name: "bitfield_ro", Arity: -2, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: "bitmap", Since: "6.0.0",
			Cost: "O(n) in the operations", Syntax: "key [GET encoding offset [GET encoding offset ...]]",
			Summary: "Read integers inside a value", Parse: func(r *Request) string { return r.bitField(true) }},
	}
}

const errBitOffset = "ERR bit offset is not an integer or out of range"

// maxBit is the first bit offset that is out of range in Redis, whose strings hold 512 MiB.
const maxBit = 512 << 20 * 8

func bitOffset(b []byte) (int64, bool) {
	n, ok := wire.ParseInt(b)
	return n, ok && n >= 0 && n < maxBit
}

func parseSetBit(r *Request) string {
	offset, ok := bitOffset(r.Args[2])
	if !ok {
		return errBitOffset
	}
	bit, ok := wire.ParseInt(r.Args[3])
	if !ok || bit < 0 || bit > 1 {
		return "ERR bit is not an integer or out of range"
	}
	if bit == 1 {
		r.Cmd.Flags = statemachine.FlagOne
	}
	r.Cmd.Num = offset
	return oneKey(statemachine.OpSetBit)(r)
}

func parseGetBit(r *Request) string {
	offset, ok := bitOffset(r.Args[2])
	if !ok {
		return errBitOffset
	}
	r.Cmd.Num = offset
	return oneKey(statemachine.OpGetBit)(r)
}

// bitUnit reads BYTE or BIT.
func (r *Request) bitUnit(b []byte) bool {
	if Is(b, "bit") {
		r.Cmd.Flags |= statemachine.FlagBits
		return true
	}
	return Is(b, "byte")
}

func parseBitCount(r *Request) string {
	if text := r.bitCount(); text != "" {
		return r.unlessMissing(text, func(w *wire.Writer) { w.Int(0) })
	}
	return oneKey(statemachine.OpBitCount)(r)
}

func (r *Request) bitCount() string {
	n := len(r.Args)
	if n == 2 {
		return ""
	}
	if n != 4 && n != 5 {
		return ErrSyntax
	}
	start, ok := wire.ParseInt(r.Args[2])
	end, ok2 := wire.ParseInt(r.Args[3])
	if !ok || !ok2 {
		return ErrInteger
	}
	r.Cmd.Flags, r.Cmd.Num, r.Cmd.Seq = statemachine.FlagFrom, start, uint64(end)
	nothing := start < 0 && end < 0 && start > end // Redis replies 0 before it checks the unit
	if n == 5 && !r.bitUnit(r.Args[4]) && !nothing {
		return ErrSyntax
	}
	return ""
}

func parseBitPos(r *Request) string {
	bit, ok := wire.ParseInt(r.Args[2])
	if !ok {
		return ErrInteger
	}
	if bit != 0 && bit != 1 {
		return "ERR The bit argument must be 1 or 0."
	}
	if text := r.bitPos(); text != "" {
		return r.unlessMissing(text, func(w *wire.Writer) { w.Int(-bit) })
	}
	if bit == 1 {
		r.Cmd.Flags |= statemachine.FlagOne
	}
	return oneKey(statemachine.OpBitPos)(r)
}

func (r *Request) bitPos() (text string) {
	var ok bool
	if len(r.Args) > 6 {
		return ErrSyntax
	}
	if len(r.Args) > 3 {
		if r.Cmd.Num, ok = wire.ParseInt(r.Args[3]); !ok {
			return ErrInteger
		}
		r.Cmd.Flags |= statemachine.FlagFrom
	}
	if len(r.Args) > 5 && !r.bitUnit(r.Args[5]) {
		return ErrSyntax
	}
	if len(r.Args) > 4 {
		end, ok := wire.ParseInt(r.Args[4])
		if !ok {
			return ErrInteger
		}
		r.Cmd.Seq = uint64(end)
		r.Cmd.Flags |= statemachine.FlagTo
	}
	return ""
}

func parseBitOp(r *Request) string {
	switch op := r.Args[1]; {
	case Is(op, "and"):
		r.Cmd.Num = statemachine.BitAnd
	case Is(op, "or"):
		r.Cmd.Num = statemachine.BitOr
	case Is(op, "xor"):
		r.Cmd.Num = statemachine.BitXor
	case Is(op, "not"):
		r.Cmd.Num = statemachine.BitNot
	case Is(op, "diff"):
		r.Cmd.Num = statemachine.BitDiff
	case Is(op, "diff1"):
		r.Cmd.Num = statemachine.BitDiff1
	case Is(op, "andor"):
		r.Cmd.Num = statemachine.BitAndOr
	case Is(op, "one"):
		r.Cmd.Num = statemachine.BitOne
	default:
		return ErrSyntax
	}
	if r.Cmd.Num == statemachine.BitNot && len(r.Args) != 4 {
		return "ERR BITOP NOT must be called with a single source key."
	}
	op := statemachine.OpBitOp
	if r.Cmd.Num > statemachine.BitNot {
		if r.Cmd.Num != statemachine.BitOne && len(r.Args) < 5 {
			return "ERR BITOP " + strings.ToUpper(string(r.Args[1])) + " must be called with at least two source keys."
		}
		op = statemachine.OpBitCompare
	}
	r.Args = r.Args[1:]
	return allKeys(op)(r)
}

// bitfieldKey visits the key of BITFIELD, which only SET and INCRBY write.
func bitfieldKey(args [][]byte, visit KeyVisitor) {
	use := RO | Access
	if slices.ContainsFunc(args[2:], func(a []byte) bool { return Is(a, "set") || Is(a, "incrby") }) {
		use = RW | Access | Update
	}
	visit(1, use)
}

// bitField parses the operations of BITFIELD. With only GET operations it builds a read.
func (r *Request) bitField(readOnly bool) string {
	args := r.Args
	r.Cmd.Op = statemachine.OpReadField
	r.Cmd.Args = append(r.Cmd.Args, args[1])
	overflow := statemachine.OverflowWrap
	for i := 2; i < len(args); {
		rest := len(args) - i - 1
		f := statemachine.Field{Overflow: overflow}
		used := 3
		switch name := args[i]; {
		case Is(name, "get") && rest >= 2:
		case Is(name, "set") && rest >= 3:
			f.Op, used = statemachine.FieldSet, 4
		case Is(name, "incrby") && rest >= 3:
			f.Op, used = statemachine.FieldIncr, 4
		case Is(name, "overflow") && rest >= 1:
			switch how := args[i+1]; {
			case Is(how, "wrap"):
				overflow = statemachine.OverflowWrap
			case Is(how, "sat"):
				overflow = statemachine.OverflowSat
			case Is(how, "fail"):
				overflow = statemachine.OverflowFail
			default:
				return "ERR Invalid OVERFLOW type specified"
			}
			i += 2
			continue
		default:
			return ErrSyntax
		}
		if text := fieldType(&f, args[i+1]); text != "" {
			return text
		}
		if text := fieldOffset(&f, args[i+2]); text != "" {
			return text
		}
		if f.Op != statemachine.FieldGet {
			r.Cmd.Op = statemachine.OpBitField
			var ok bool
			if f.Value, ok = wire.ParseInt(args[i+3]); !ok {
				return ErrInteger
			}
		}
		r.Cmd.Args = append(r.Cmd.Args, statemachine.AppendField(nil, f))
		i += used
	}
	if readOnly && r.Cmd.Op != statemachine.OpReadField {
		return "ERR BITFIELD_RO only supports the GET subcommand"
	}
	return r.CheckKey(args[1])
}

func fieldType(f *statemachine.Field, b []byte) string {
	const fault = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
	if len(b) == 0 || b[0] != 'i' && b[0] != 'u' {
		return fault
	}
	f.Signed = b[0] == 'i'
	n, ok := wire.ParseInt(b[1:])
	if !ok || n < 1 || n > 64 || n > 63 && !f.Signed {
		return fault
	}
	f.Bits = uint8(n)
	return ""
}

// fieldOffset parses an offset in bits or, after a #, in fields.
func fieldOffset(f *statemachine.Field, b []byte) string {
	scale := int64(1)
	if len(b) > 0 && b[0] == '#' {
		b, scale = b[1:], int64(f.Bits)
	}
	n, ok := bitOffset(b)
	if !ok || n*scale > maxBit-int64(f.Bits) {
		return errBitOffset
	}
	f.Offset = n * scale
	return ""
}
