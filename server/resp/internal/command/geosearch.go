package command

import (
	"cmp"
	"slices"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/geo"
	"github.com/raftkv/raftkv/statemachine"
)

// A search passes its arguments unchanged to the state machine, which calls FindPlaces: Redis checks the key
// before the options, and looks up members while it parses them.
//
// A search that stores its result runs on the leader like a script, so that the log gets the members it found.

func init() { register(geoSearchCommands) }

// geoSearchCommands find the members in an area.
func geoSearchCommands() []Spec {
	const group, cost = "geo", "O(log n + m) with m members around the area"
	const options = " [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC | DESC]"
	const stores = " [STORE key | STOREDIST key]"
	const center, member = "key longitude latitude radius <M | KM | FT | MI>", "key member radius <M | KM | FT | MI>"
	const area = "<FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius <M | KM | FT | MI> | BYBOX width height <M | KM | FT | MI>>"
	return []Spec{
		{Name: "georadius", Arity: -6, Flags: Write | DenyOOM, Keys: storeSpecs(6), FindKeys: storeKeys(6), Group: group,
			Since: "3.2.0", Cost: cost, Syntax: center + options + stores,
			Summary: "Find or store the members within a radius of a point", Parse: parseSearch, Reply: replySearch,
			paged: pageAfterFirst},
		{Name: "georadius_ro", Arity: -6, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "3.2.10",
			Cost: cost, Syntax: center + options, Summary: "GEORADIUS without STORE", Parse: parseSearch, Reply: replySearch,
			paged: pageAfterFirst},
		{Name: "georadiusbymember", Arity: -5, Flags: Write | DenyOOM, Keys: storeSpecs(5), FindKeys: storeKeys(5),
			Group: group, Since: "3.2.0", Cost: cost, Syntax: member + options + stores,
			Summary: "Find or store the members within a radius of another member", Parse: parseSearch, Reply: replySearch,
			paged: pageAfterFirst},
		{Name: "georadiusbymember_ro", Arity: -5, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "3.2.10",
			Cost: cost, Syntax: member + options, Summary: "GEORADIUSBYMEMBER without STORE", Parse: parseSearch,
			Reply: replySearch, paged: pageAfterFirst},
		{Name: "geosearch", Arity: -7, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "6.2.0", Cost: cost,
			Syntax: "key " + area + options, Summary: "Find the members of a geospatial index in a circle or box",
			Parse: parseSearch, Reply: replySearch, paged: pageAfterFirst},
		{Name: "geosearchstore", Arity: -8, Flags: Write | DenyOOM, Keys: KeyAt(1, OW|Update).And(KeyAt(2, RO|Access)),
			Group: group, Since: "6.2.0", Cost: cost,
			Syntax:  "destination source " + area + " [COUNT count [ANY]] [ASC | DESC] [STOREDIST]",
			Summary: "Store the members in a circle or box, with their positions or distances", Parse: parseSearch,
			Reply: replySearch, paged: pageAfterFirst},
	}
}

// parseSearch builds a search. FindPlaces checks its options.
func parseSearch(r *Request) string {
	key, to := r.Args[1], []byte(nil)
	flags := statemachine.FlagRadius
	switch {
	case Is(r.Args[0], "geosearchstore"):
		key, to, flags = r.Args[2], r.Args[1], 0
	case Is(r.Args[0], "georadius"):
		to = storeKey(r.Args, 6)
	case Is(r.Args[0], "georadiusbymember"):
		to = storeKey(r.Args, 5)
	}
	for _, k := range [][]byte{key, to} {
		if text := r.CheckKey(k); text != "" {
			return text
		}
	}
	if to != nil && !r.Script {
		r.asScript()
		return ""
	}
	r.Cmd.Op = statemachine.OpZSearch
	r.Cmd.Args = append(append(r.Cmd.Args, key), r.Args...)
	if to != nil {
		r.Then = func(res statemachine.Result) statemachine.Command {
			return statemachine.Command{Op: statemachine.OpZStore, Flags: flags, Args: append([][]byte{to}, foundScores(res)...)}
		}
	}
	return ""
}

// What a search returns of each member besides its name. The first element of the result holds these bits.
// If it is 0, names follow; otherwise name, score and distance for each member.
const (
	withDist = 1 << iota
	withHash
	withCoord
	storeScore
	storeDist // as the new score
)

// foundScores returns the score-member pairs to store for the result of a search.
func foundScores(res statemachine.Result) (pairs [][]byte) {
	if len(res.Array) == 0 {
		return nil
	}
	from := 1
	if res.Array[0].Int&storeDist != 0 {
		from = 2
	}
	for x := res.Array[1:]; len(x) > 2; x = x[3:] {
		pairs = append(pairs, x[from].Bytes, x[0].Bytes)
	}
	return pairs
}

func replySearch(env *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	switch {
	case res.Kind == statemachine.ResultBytes: // see asScript
		replyEval(env, w, res, aux)
		return
	case res.Kind != statemachine.ResultArray:
		WriteResult(w, res)
		return
	}
	with, list := res.Array[0].Int, res.Array[1:]
	if with == 0 {
		w.Array(len(list))
		for _, name := range list {
			w.Bulk(name.Bytes)
		}
		return
	}
	w.Array(len(list) / 3)
	for ; len(list) > 2; list = list[3:] {
		w.Array(1 + int(with&1+with>>1&1+with>>2&1))
		w.Bulk(list[0].Bytes)
		score := statemachine.Score(list[1].Bytes)
		if with&withDist != 0 {
			writeDistance(w, statemachine.Score(list[2].Bytes))
		}
		if with&withHash != 0 {
			w.Int(int64(score))
		}
		if with&withCoord != 0 {
			writePoint(w, geo.At(score))
		}
	}
}

// FindPlaces runs a search for the state machine, and appends its result or error to dst.
func FindPlaces(s statemachine.Scores, question [][]byte, dst []byte) []byte {
	q := placeQuery{scores: s}
	if text := q.read(question); text != "" {
		return statemachine.AppendResult(dst, statemachine.Result{Kind: statemachine.ResultError, Bytes: []byte(text)})
	}
	var list []found
	if s.There() {
		list = q.find()
	}
	each := 3
	if q.with == 0 {
		each = 1
	}
	size := 0
	for _, p := range list {
		size += len(p.name) + each*8 // with headers and floats
	}
	dst = statemachine.AppendArray(slices.Grow(dst, size), 1+each*len(list))
	dst = statemachine.AppendResult(dst, statemachine.Result{Kind: statemachine.ResultInt, Int: q.with})
	add := func(b []byte) {
		dst = statemachine.AppendResult(dst, statemachine.Result{Kind: statemachine.ResultBytes, Bytes: b})
	}
	buf := make([]byte, 0, 8)
	for _, p := range list {
		if add(p.name); each == 3 {
			add(statemachine.AppendFloat(buf, p.score))
			add(statemachine.AppendFloat(buf, p.far))
		}
	}
	return dst
}

// found is a member in the area.
type found struct {
	name       []byte
	score, far float64
}

// find returns the members in the area, in the same order as Redis.
func (q *placeQuery) find() (list []found) {
	wanted := q.scores.Len()
	if q.count > 0 {
		wanted = int(min(q.count, int64(wanted)))
	}
	if q.order == 0 && q.count > 0 && !q.any {
		q.order = 1
	}
	keep := func() {
		if q.order != 0 {
			slices.SortStableFunc(list, func(a, b found) int { return q.order * cmp.Compare(a.far, b.far) })
		}
		list = list[:min(wanted, len(list))]
	}
	var full [][]found // growing one list would allocate five times its size
	for _, r := range q.area.Ranges() {
		if q.any && len(list) >= wanted {
			break
		}
		q.scores.Each(r.From, r.To, func(name []byte, score float64) bool {
			if far, inside := q.area.Distance(geo.At(score)); inside {
				list = append(list, found{name, score, far})
			}
			if q.count == 0 && len(list) == pageElements {
				full, list = append(full, list), make([]found, 0, pageElements)
			}
			if len(list) >= 2*wanted+100 { // bounds the memory of a search with COUNT
				keep()
			}
			return !q.any || len(list) < wanted
		})
	}
	if full != nil {
		list = slices.Concat(append(full, list)...)
	}
	keep()
	return list
}
