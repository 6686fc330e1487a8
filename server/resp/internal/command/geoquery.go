package command

import (
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/geo"
	"github.com/raftkv/raftkv/statemachine"
)

// placeQuery is a geospatial search. It reports invalid arguments in the same order as Redis.
type placeQuery struct {
	scores statemachine.Scores
	area   geo.Area
	with   int64
	count  int64 // 0: all
	any    bool  // stop after count members, which need not be the nearest
	order  int   // 1: the nearest first, -1: the farthest, 0: as they are found

	radius, stores, readOnly bool // from the command's name: GEORADIUS..., GEOSEARCHSTORE, ..._RO
	member, point            bool // where the center comes from
	circle, box              bool
}

// read parses the arguments of a search.
func (q *placeQuery) read(args [][]byte) (text string) {
	options := 2
	switch name := args[0]; {
	case Is(name, "georadius"), Is(name, "georadius_ro"):
		options = 6
		q.radius, q.readOnly = true, Is(name, "georadius_ro")
		if text = q.fromPoint(args[2:]); text == "" {
			text = q.byRadius(args[4:])
		}
	case Is(name, "georadiusbymember"), Is(name, "georadiusbymember_ro"):
		options = 5
		q.radius, q.readOnly = true, Is(name, "georadiusbymember_ro")
		if !q.scores.There() {
			break // without a key, Redis does not check the area
		}
		if text = q.fromMember(args[2]); text == "" {
			text = q.byRadius(args[3:])
		}
	case Is(name, "geosearchstore"):
		options = 3
		q.stores, q.with = true, storeScore
	}
	for rest := args[options:]; text == "" && len(rest) > 0; {
		used := 0
		used, text = q.option(rest[0], rest[1:])
		rest = rest[1+used:]
	}
	if text == "" {
		text = q.agrees(args[0])
	}
	return text
}

// option parses one option, and returns how many arguments it took.
func (q *placeQuery) option(name []byte, more [][]byte) (used int, text string) {
	search, n := !q.radius, len(more)
	switch {
	case Is(name, "withdist"):
		q.with |= withDist
	case Is(name, "withhash"):
		q.with |= withHash
	case Is(name, "withcoord"):
		q.with |= withCoord
	case Is(name, "any"):
		q.any = true
	case Is(name, "asc"):
		q.order = 1
	case Is(name, "desc"):
		q.order = -1
	case Is(name, "count") && n > 0:
		var ok bool
		if q.count, ok = wire.ParseInt(more[0]); !ok {
			return 0, ErrInteger
		}
		if q.count <= 0 {
			return 0, "ERR COUNT must be > 0"
		}
		return 1, ""
	case q.radius && !q.readOnly && n > 0 && (Is(name, "store") || Is(name, "storedist")):
		q.with = q.with&^storeDist | storeScore
		if Is(name, "storedist") {
			q.with |= storeDist
		}
		return 1, ""
	case q.stores && Is(name, "storedist"):
		q.with |= storeDist
	case search && Is(name, "frommember") && n > 0 && !q.point:
		q.member = true
		return 1, q.fromMember(more[0])
	case search && Is(name, "fromlonlat") && n > 1 && !q.member:
		q.point = true
		return 2, q.fromPoint(more)
	case search && Is(name, "byradius") && n > 1 && !q.box:
		q.circle = true
		return 2, q.byRadius(more)
	case search && Is(name, "bybox") && n > 2 && !q.circle:
		q.box = true
		return 3, q.byBox(more)
	default:
		return 0, ErrSyntax
	}
	return 0, ""
}

// agrees rejects incompatible options. name is the command as the client wrote it.
func (q *placeQuery) agrees(name []byte) string {
	details := q.with&(withDist|withHash|withCoord) != 0
	switch {
	case details && q.stores:
		return "ERR GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
	case details && q.with&storeScore != 0:
		return "ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
	case !q.radius && !q.member && !q.point:
		return "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + string(name)
	case !q.radius && !q.circle && !q.box:
		return "ERR exactly one of BYRADIUS and BYBOX can be specified for " + string(name)
	case q.any && q.count == 0:
		return "ERR the ANY argument requires COUNT argument"
	}
	return ""
}

func (q *placeQuery) fromPoint(args [][]byte) (text string) {
	q.area.Center, text = point(args)
	return text
}

// fromMember centers the area on a member, if the key exists.
func (q *placeQuery) fromMember(name []byte) string {
	score, ok := q.scores.Of(name)
	if !ok && q.scores.There() {
		return "ERR could not decode requested zset member"
	}
	q.area.Center = geo.At(score)
	return ""
}

// byRadius reads a radius and its unit.
func (q *placeQuery) byRadius(args [][]byte) string {
	n, ok := number(args[0])
	switch {
	case !ok:
		return "ERR need numeric radius"
	case n < 0:
		return "ERR radius cannot be negative"
	}
	q.area.Box, q.area.Radius = false, n
	return q.unit(args[1])
}

// byBox reads width, height and their unit.
func (q *placeQuery) byBox(args [][]byte) string {
	w, ok := number(args[0])
	h, also := number(args[1])
	switch {
	case !ok:
		return "ERR need numeric width"
	case !also:
		return "ERR need numeric height"
	case w < 0 || h < 0:
		return "ERR height or width cannot be negative"
	}
	q.area.Box, q.area.Width, q.area.Height = true, w, h
	return q.unit(args[2])
}

func (q *placeQuery) unit(name []byte) string {
	if q.area.Unit = metres(name); q.area.Unit == 0 {
		return errUnit
	}
	return ""
}
