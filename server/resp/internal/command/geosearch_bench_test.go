package command

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/geo"
	"github.com/raftkv/raftkv/statemachine"
)

// 200,000 places all over the world: what a search costs beside the protocol.
func BenchmarkGeoSearch(b *testing.B) {
	m := statemachine.New(statemachine.DefaultLimits())
	m.OnSearch(FindPlaces)
	n := raft.Index(0)
	apply := func(data []byte) {
		n++
		m.Apply(raft.Entry{EntryID: raft.EntryID{Term: 1, Index: n}, Type: raft.EntryCommand, Time: 1, Data: data}, nil)
	}
	apply(statemachine.LevelCommand(nil, m.MaxLevel()))
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 200 {
		c := statemachine.Command{Op: statemachine.OpZAdd, Args: [][]byte{[]byte("k")}}
		for j := range 1000 {
			p := geo.Point{Lon: r.Float64()*360 - 180, Lat: r.Float64()*170 - 85}
			c.Args = append(c.Args, statemachine.AppendFloat(nil, p.Score()), fmt.Appendf(nil, "place %d", 1000*i+j))
		}
		apply(statemachine.AppendCommand(nil, c))
	}
	for _, radius := range []string{"10", "100", "1000", "20000"} {
		for _, more := range [][]string{nil, {"COUNT", "10"}, {"COUNT", "10", "ANY"}} {
			args := [][]byte{[]byte("k"), []byte("geosearch"), []byte("k"), []byte("FROMLONLAT"), []byte("15"), []byte("37"), []byte("BYRADIUS"), []byte(radius), []byte("km")}
			for _, s := range more {
				args = append(args, []byte(s))
			}
			ask := statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpZSearch, Args: args})
			b.Run(fmt.Sprint(radius, " km ", more), func(b *testing.B) {
				found := 0
				for b.Loop() {
					res, err := statemachine.DecodeResult(m.Query(ask, nil))
					if err != nil || res.Kind != statemachine.ResultArray {
						b.Fatal(err, string(res.Bytes))
					}
					found = len(res.Array) - 1
				}
				b.ReportMetric(float64(found), "found")
			})
		}
	}
}
