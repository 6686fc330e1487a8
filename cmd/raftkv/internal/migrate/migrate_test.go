package migrate

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/resp"
)

func TestCheckpointOfAnEarlierReleaseIsRead(t *testing.T) {
	var c, back checkpoint
	err := c.parse([]byte(`{"session":"7","history":"abc","copied":true,"offset":12,"db":3}`))
	if want := (checkpoint{Session: "7", Copied: true, Shards: []position{{History: "abc", Offset: 12, DB: 3}}}); err != nil || !reflect.DeepEqual(c, want) {
		t.Fatalf("%+v, %v", c, err)
	}
	if err := back.parse([]byte(c.String())); err != nil || !reflect.DeepEqual(back, c) {
		t.Errorf("%s came back as %+v, %v", c.String(), back, err)
	}
}

// A resumed run compares the selection, so it must survive the checkpoint.
func TestCheckpointKeepsABinaryPattern(t *testing.T) {
	c, back := checkpoint{Selection: bulk.Selection{Match: "\xff*"}.String(), Shards: []position{{}}}, checkpoint{}
	if err := back.parse([]byte(c.String())); err != nil || back.Selection != c.Selection {
		t.Errorf("%s came back as %+v, %v", c.String(), back, err)
	}
}

func slotRange(from, to int64, host string, port int64) resp.Value {
	return resp.Value{Array: []resp.Value{{Int: from}, {Int: to}, {Array: []resp.Value{{Bytes: []byte(host)}, {Kind: resp.KindInt, Int: port}}}}}
}

func TestShardsAreOrderedBySlotWhateverTheirAddresses(t *testing.T) {
	parse := func(ranges ...resp.Value) (topology, error) { return parseSlots(resp.Value{Array: ranges}, "seed:1") }
	a, err := parse(slotRange(100, 199, "::1", 2), slotRange(200, 16383, "", 3), slotRange(0, 99, "", 3))
	if err != nil || !slices.Equal(a.addrs, []string{"seed:3", "[::1]:2"}) {
		t.Fatalf("%q, %v", a.addrs, err)
	}
	failedOver, _ := parse(slotRange(0, 99, "z", 1), slotRange(100, 199, "a", 1), slotRange(200, 16383, "z", 1))
	resharded, _ := parse(slotRange(0, 100, "z", 1), slotRange(101, 199, "a", 1), slotRange(200, 16383, "z", 1))
	if a.layout() != failedOver.layout() || a.layout() == resharded.layout() {
		t.Errorf("layout %s, after a failover %s, after resharding %s", a.layout(), failedOver.layout(), resharded.layout())
	}
	for want, r := range map[string]resp.Value{"slot 100 ": slotRange(0, 99, "a", 1), "unexpected": slotRange(0, 16384, "a", 1), "unexpected reply": {}} {
		if _, err := parse(r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
