package command

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/geo"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(geoCommands) }

// geoCommands work on geospatial indexes: sorted sets whose scores are positions. Searches are in geosearch.go.
func geoCommands() []Spec {
	const group, logN = "geo", "O(log n) for each member"
	return []Spec{
		{Name: "geoadd", Arity: -5, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Update), Group: group, Since: "3.2.0",
			Cost: logN, Syntax: "key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]",
			Summary: "Add or update members of a geospatial index; returns how many are new", Parse: parseGeoAdd},
		{Name: "geodist", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "3.2.0",
			Cost: "O(log n)", Syntax: "key member1 member2 [M | KM | FT | MI]",
			Summary: "Get the distance between two members", Parse: parseGeoDist, Reply: replyGeoDist},
		{Name: "geohash", Arity: -2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "3.2.0", Cost: logN,
			Syntax: "key [member [member ...]]", Summary: "Get the 11-character geohashes of members", Parse: parsePositions,
			Reply: replyGeoHash},
		{Name: "geopos", Arity: -2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "3.2.0", Cost: logN,
			Syntax: "key [member [member ...]]", Summary: "Get the longitude and latitude of members", Parse: parsePositions,
			Reply: replyGeoPos},
	}
}

// number parses a float as Redis does.
func number(b []byte) (f float64, ok bool) {
	var buf [8]byte
	s, ok := statemachine.AppendScore(buf[:0], b)
	return statemachine.Score(s), ok
}

// point reads a longitude and a latitude.
func point(args [][]byte) (p geo.Point, fault string) {
	lon, ok := number(args[0])
	lat, also := number(args[1])
	if !ok || !also {
		return p, errScore
	}
	if p = (geo.Point{Lon: lon, Lat: lat}); !p.Valid() {
		text := fmt.Sprintf("ERR invalid longitude,latitude pair %f,%f", lon, lat)
		return geo.Point{}, strings.NewReplacer("+Inf", "inf", "-Inf", "-inf").Replace(text)
	}
	return p, ""
}

// metres returns the length of a unit in metres, or 0 for an unknown unit.
func metres(unit []byte) float64 {
	switch {
	case Is(unit, "m"):
		return 1
	case Is(unit, "km"):
		return 1000
	case Is(unit, "ft"):
		return 0.3048
	case Is(unit, "mi"):
		return 1609.34
	}
	return 0
}

const errUnit = "ERR unsupported unit provided. please use M, KM, FT, MI"

func parseGeoAdd(r *Request) string {
	const both = statemachine.FlagNX | statemachine.FlagXX
	f, at := r.addFlags(3)
	list := r.Args[at:]
	if len(list) == 0 || len(list)%3 != 0 || f&both == both {
		return ErrSyntax
	}
	r.Cmd.Op, r.Cmd.Flags = statemachine.OpZAdd, f
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
	buf := make([]byte, 0, 8*len(list)/3)
	for ; len(list) > 0; list = list[3:] {
		p, fault := point(list)
		if fault != "" {
			return fault
		}
		from := len(buf)
		buf = statemachine.AppendFloat(buf, p.Score())
		r.Cmd.Args = append(r.Cmd.Args, buf[from:], list[2])
	}
	return r.CheckKey(r.Args[1])
}

// parsePositions reads the scores of zero or more members.
func parsePositions(r *Request) string {
	if len(r.Args) == 2 {
		r.Spec = &Spec{Reply: func(_ *Env, w *wire.Writer, _ statemachine.Result, _ uint64) { w.Array(0) }}
		return oneKey(statemachine.OpZCard)(r)
	}
	return KeyAnd(statemachine.OpZMScore)(r)
}

func replyGeoHash(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	w.Array(len(res.Array))
	for _, e := range res.Array {
		if e.Kind == statemachine.ResultNil {
			w.Null()
		} else {
			w.BulkString(geo.At(statemachine.Score(e.Bytes)).Hash())
		}
	}
}

func replyGeoPos(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	w.Array(len(res.Array))
	for _, e := range res.Array {
		if e.Kind == statemachine.ResultNil {
			w.NullArray()
		} else {
			writePoint(w, geo.At(statemachine.Score(e.Bytes)))
		}
	}
}

// writePoint writes longitude and latitude with up to 17 decimal places.
func writePoint(w *wire.Writer, p geo.Point) {
	w.Array(2)
	for _, f := range [...]float64{p.Lon, p.Lat} {
		text := strconv.FormatFloat(f, 'f', 17, 64)
		text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
		if text == "-0" {
			text = "0"
		}
		w.Decimal(text)
	}
}

func parseGeoDist(r *Request) string {
	unit := 1.0
	switch {
	case len(r.Args) > 5:
		return ErrSyntax
	case len(r.Args) == 5:
		if unit = metres(r.Args[4]); unit == 0 {
			return errUnit
		}
	}
	r.Aux = math.Float64bits(unit)
	r.Cmd.Op = statemachine.OpZMScore
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1:4]...)
	return r.CheckKey(r.Args[1])
}

func replyGeoDist(_ *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	a, b := res.Array[0], res.Array[1]
	if a.Kind == statemachine.ResultNil || b.Kind == statemachine.ResultNil {
		w.Null()
		return
	}
	far := geo.Distance(geo.At(statemachine.Score(a.Bytes)), geo.At(statemachine.Score(b.Bytes)))
	writeDistance(w, far/math.Float64frombits(aux))
}

// writeDistance writes a distance with four decimal places.
func writeDistance(w *wire.Writer, far float64) {
	n := int64(math.RoundToEven(far * 10000))
	w.BulkString(fmt.Sprintf("%d.%04d", n/10000, n%10000))
}

// storeSpecs describes the keys that storeKeys finds.
func storeSpecs(from int) KeySpecs {
	return KeyAt(1, RO|Access).And(KeySpecs{
		{Use: OW | Update, Keyword: "STORE", First: from, Step: 1},
		{Use: OW | Update, Keyword: "STOREDIST", First: from, Step: 1},
	})
}

// storeKeys visits the source key, and the keys of STORE and STOREDIST options at or after argument from.
func storeKeys(from int) func([][]byte, KeyVisitor) {
	return func(args [][]byte, f KeyVisitor) {
		more := f(1, RO|Access)
		for i := from; more && i+1 < len(args); i++ {
			if Is(args[i], "store") || Is(args[i], "storedist") {
				i++
				more = f(i, OW|Update)
			}
		}
	}
}

// storeKey returns the last destination that storeKeys finds, or nil.
func storeKey(args [][]byte, from int) (key []byte) {
	storeKeys(from)(args, func(i int, use KeyUse) bool {
		if use&OW != 0 {
			key = args[i]
		}
		return true
	})
	return key
}
