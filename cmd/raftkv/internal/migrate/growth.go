package migrate

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine"
)

// derives reports whether a command builds a value out of other keys.
func derives(name string) bool {
	return strings.HasSuffix(name, "store") && name != "restore" ||
		slices.Contains([]string{"copy", "bitop", "pfmerge", "sort", "georadius", "georadiusbymember"}, name)
}

// fits reports whether the cluster has the memory to replay a command.
func (m *migration) fits(sh *shard, db int, name string, args [][]byte) (bool, error) {
	if !m.growing[name] {
		return true, nil
	}
	need := growth(name, args)
	// The lookup costs a round trip, which is worth it only where keys of other applications are at stake.
	if derives(name) && !m.Selection.All() {
		size, err := sh.source.sizeOfKeys(db, name, args)
		if err != nil || size <= 0 {
			return false, err
		}
		need += 4 * size // Redis encodes small collections more compactly
	}
	return m.writer.Afford(need), nil
}

// growth returns an upper estimate of the bytes that a command adds, as far as its arguments tell.
func growth(name string, args [][]byte) int64 {
	const perKey, perArgument, denseHyperLogLog = 128, 64, 16 << 10
	number := func(b []byte) int64 {
		n, _ := strconv.ParseInt(string(b), 10, 64)
		return n
	}
	var more int64
	switch {
	case len(args) < 3:
	case name == "setrange":
		more = number(args[2])
	case name == "setbit":
		more = number(args[2]) / 8
	case name == "bitfield":
		for i := 4; i < len(args); i++ {
			if !bytes.EqualFold(args[i-2], []byte("set")) && !bytes.EqualFold(args[i-2], []byte("incrby")) {
				continue
			}
			if index, ok := bytes.CutPrefix(args[i], []byte("#")); ok {
				more = max(more, 8*number(index))
			} else {
				more = max(more, number(args[i])/8)
			}
		}
	case name == "pfadd":
		more = denseHyperLogLog
	case name == "restore" && len(args) > 3: // the payload may be compressed; the cluster refuses one that does not decode
		dumped{payload: args[3]}.records(bulk.Key{})(func(r *rdb.Record) error {
			more += statemachine.Footprint(r)
			return nil
		})
	}
	size := int64(wireSize(args)) + more
	return perKey + perArgument*int64(len(args)) + size + size/4
}

// sizeOfKeys returns the present size of a command's keys on the source, or at most 0 if that is unknown.
func (s *source) sizeOfKeys(db int, name string, args [][]byte) (total int64, err error) {
	keys, err := s.keysOf(db, name, args)
	if err != nil {
		return 0, err
	}
	var names []string
	for _, k := range keys {
		names = append(names, k.Name)
	}
	sizes, err := s.sizes(db, names)
	for _, size := range sizes {
		total += size
	}
	return total, err
}

// selectedUsage returns the MEMORY USAGE of the cluster's selected keys.
func (m *migration) selectedUsage() (total int64, err error) {
	_, err = m.scan(m.cluster, "measuring the selected keys", func(db int, keys []string) error {
		replies, err := m.cluster.Run(db, memoryUsage(keys))
		for _, v := range replies {
			total += v.Int
		}
		return err
	})
	return total, err
}

func memoryUsage(keys []string) *bulk.Pipeline {
	p := new(bulk.Pipeline)
	for _, key := range keys {
		p.Add("MEMORY", "USAGE", key)
	}
	return p
}
