package types

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

func geos() kind { return kind{"places", drawGeo, nil} }

var distances = regexp.MustCompile(`(?:\$\d+\r\n|,)(\d+\.\d+(?:e[+-]\d+)?)\r`)

// rounded leaves out the last digits of stored distances: Redis's depend on the sines of its
// C library, which has others for each generation of processors.
func rounded(raw string) string {
	return distances.ReplaceAllStringFunc(raw, func(match string) string {
		f, _ := strconv.ParseFloat(distances.FindStringSubmatch(match)[1], 64)
		return fmt.Sprintf("%.2f", f)
	})
}

// coordinate is in degrees, up to most; now and then it is none.
func (m *maker) coordinate(most float64) string {
	switch m.IntN(60) {
	case 0:
		return m.pick("x", "", "nan", "inf", "-inf", "1e3", "-200.5", "86", "0x10", "1e300")
	case 1:
		return m.pick("180", "-180", "85.05112878", "-85.05112878", "0", "-0", "90", "45")
	}
	// So many digits that no two distances are equal: Redis has no order for those.
	digits := 5 + m.IntN(12)
	if m.IntN(3) == 0 { // near the others
		return fmt.Sprintf("%.*f", digits, 10+m.Float64())
	}
	return fmt.Sprintf("%.*f", digits, (2*m.Float64()-1)*most)
}

func (m *maker) point() []string { return []string{m.coordinate(180), m.coordinate(85)} }

// length is one of an area, with its unit.
func (m *maker) length() string {
	if m.IntN(40) == 0 {
		return m.pick("x", "-1", "inf", "0", "nan", "1e300", "-0", "1e-300")
	}
	return fmt.Sprintf("%.*f", m.IntN(4), []float64{1, 100, 1000, 5000, 10000, 30000}[m.IntN(6)]*m.Float64())
}

func (m *maker) unit() string {
	return m.pick("m", "km", "km", "KM", "km", "ft", "mi", "Mi", m.pick("km", "km", "yd", ""))
}

// member is one that is mostly there.
func (m *maker) member() string { return m.pick("x", "y", "z", "p1", "p2", "p3", m.name()) }

func (m *maker) searchOptions(args []string, more ...string) []string {
	list := []string{"WITHDIST", "WITHHASH", "WITHCOORD", "ASC", "DESC", "withdist", "ASC"}
	for range m.IntN(4) {
		args = append(args, m.pick(append(list, more...)...))
	}
	if m.IntN(3) == 0 {
		args = append(args, "COUNT", m.pick("1", "2", "3", "5", "10", "0", "-1", "x"))
		args = m.maybe(args, "ANY")
	}
	if m.IntN(40) == 0 {
		args = append(args, m.pick("ANY", "x", "STORE", "STOREDIST", "COUNT", "FROMMEMBER"))
	}
	return args
}

func (m *maker) storing(args []string) []string {
	if m.IntN(2) == 0 {
		return append(args, "storedist", "distances")
	}
	return append(args, "STORE", m.key())
}

func (m *maker) searchArea(args []string) []string {
	from := append([]string{"FROMLONLAT"}, m.point()...)
	if m.IntN(2) == 0 {
		from = []string{"frommember", m.member()}
	}
	by := []string{"BYRADIUS", m.length(), m.unit()}
	if m.IntN(2) == 0 {
		by = []string{"BYBOX", m.length(), m.length(), m.unit()}
	}
	switch m.IntN(40) {
	case 0:
		return append(append(args, from...), from...)
	case 1:
		return append(append(args, by...), by...)
	case 2:
		return append(append(args, by...), m.pick("BYBOX", "BYRADIUS"), "1", "1", "m")
	case 3, 4, 5, 6, 7:
		return append(append(args, by...), from...)
	}
	return append(append(args, from...), by...)
}

func drawGeo(m *maker) []string {
	k := m.key()
	switch m.IntN(30) {
	case 0, 1, 2, 3, 4, 5:
		args := []string{"GEOADD", k}
		for range m.IntN(3) {
			args = m.maybe(args, m.pick("NX", "XX", "CH", "ch", "GT"))
		}
		for range 1 + m.IntN(6) {
			args = append(append(args, m.point()...), m.member())
		}
		if m.IntN(30) == 0 {
			args = args[:len(args)-1]
		}
		return args
	case 6: // so many that Redis keeps a skiplist
		args := []string{"GEOADD", k}
		for i := range 100 {
			args = append(args, fmt.Sprint((2*m.Float64()-1)*180), fmt.Sprint((2*m.Float64()-1)*85), strings.Repeat("m", i%7)+fmt.Sprint(i))
		}
		return args
	case 7, 8:
		return append([]string{"GEOPOS", k}, m.names(4)[m.IntN(2):]...)
	case 9, 10:
		return append([]string{"GEOHASH", k}, m.names(4)[m.IntN(2):]...)
	case 11, 12:
		args := m.maybe([]string{"GEODIST", k, m.member(), m.member()}, m.unit())
		if m.IntN(40) == 0 {
			args = append(args, "x")
		}
		return args
	case 13, 14, 15:
		args := append([]string{m.pick("GEORADIUS", "GEORADIUS_RO"), k}, m.point()...)
		return m.searchOptions(append(args, m.length(), m.unit()))
	case 16, 17:
		return m.searchOptions([]string{m.pick("GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO"), k, m.member(), m.length(), m.unit()})
	case 18, 19, 20, 21, 22:
		return m.searchOptions(m.searchArea([]string{m.pick("GEOSEARCH", "GeoSearch"), k}))
	case 23:
		args := m.searchArea([]string{"GEOSEARCHSTORE", m.key(), k})
		args = m.maybe(args, "COUNT", m.pick("1", "3", "10"))
		if m.IntN(4) == 0 {
			args[1] = "distances" // they are places, too, all in one corner
			args = append(args, "STOREDIST")
		}
		return m.maybe(args, m.pick("WITHDIST", "ASC", "DESC"))
	case 24:
		args := append([]string{"GEORADIUS", k}, m.point()...)
		args = append(args, m.length(), m.unit())
		return m.maybe(m.storing(args), m.pick("WITHDIST", "ASC", "DESC"))
	case 25:
		return m.storing([]string{"GEORADIUSBYMEMBER", k, m.member(), m.length(), m.unit()})
	case 26:
		return []string{"ZADD", k, m.pick("0", "-1", "1.5", "inf", "-inf", "1e17", "1e19", "-1e18", "9223372036854775808", "4503599627370496", "3479099956230698.5"), m.member()}
	case 27:
		return []string{"ZRANGE", m.pick(k, "distances"), "0", "-1", "WITHSCORES"}
	case 28:
		return append([]string{"ZREM", k}, m.names(3)...)
	}
	return []string{"DEL", k}
}
