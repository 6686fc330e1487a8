package statemachine

import (
	"io"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Export calls yield for each key of a snapshot's content, with its whole value, and then for each
// function library. Like Survey, it checks the content and holds one value at a time.
// It stops at the first error of yield.
func Export(meta raft.SnapshotMeta, content io.Reader, yield func(*rdb.Record) error) error {
	in := &abortable{Reader: content}
	s, err := restore(meta, in, level, func(s *state, it *item) bool {
		if in.err == nil {
			in.err = yield(&rdb.Record{DB: int(s.selected()), Key: codec.BytesOf(it.Key()), ExpireAt: s.toWall(it.Deadline()), Value: s.exportValue(it)})
		}
		return false
	})
	if in.err != nil {
		return in.err
	}
	for i := 0; err == nil && i < len(s.libraries); i++ {
		err = yield(&rdb.Record{Value: rdb.Value{Kind: rdb.Function, Elements: [][]byte{codec.BytesOf(s.libraries[i].source)}}})
	}
	return err
}

// abortable fails once err is set.
type abortable struct {
	io.Reader
	err error
}

func (a *abortable) Read(b []byte) (int, error) {
	if a.err != nil {
		return 0, a.err
	}
	return a.Reader.Read(b)
}

// exportValue returns the item's value, which aliases the state.
func (s *state) exportValue(it *item) (v rdb.Value) {
	add := func(elements ...[]byte) bool {
		v.Elements = append(v.Elements, elements...)
		return true
	}
	switch it.Kind() {
	case collection.KindString:
		add(it.Value())
	case collection.KindList:
		v.Kind, v.Elements = rdb.List, make([][]byte, 0, it.List().Len())
		for _, e := range it.List().Ascend(0) {
			add(codec.BytesOf(e))
		}
	case collection.KindSet:
		v.Kind, v.Elements = rdb.Set, make([][]byte, 0, it.Set().Len())
		it.Set().Each(func(name, _ []byte) bool { return add(name) })
	case collection.KindHash:
		v.Kind, v.Elements, v.FieldExpiry = rdb.Hash, make([][]byte, 0, 2*it.Dict().Len()), s.fieldExpiries(it)
		it.Dict().Each(func(name, data []byte) bool { return add(name, data) })
	case collection.KindZSet:
		v.Kind, v.Elements = rdb.ZSet, make([][]byte, 0, 2*it.Dict().Len())
		it.Dict().Each(func(name, score []byte) bool { return add(score, name) })
	case collection.KindStream:
		v = it.Stream().Export()
		convertConsumerTimes(v.State, s.toWall)
	}
	return v
}

// fieldExpiries returns the expiry of each field in Unix milliseconds, in the order of Dict.Each, or nil if none has a TTL.
func (s *state) fieldExpiries(it *item) (list []int64) {
	if it.FieldDeadline() == 0 {
		return nil
	}
	d := it.Dict()
	list = make([]int64, 0, d.Len())
	d.Each(func(name, _ []byte) bool {
		list = append(list, s.toWall(d.Deadline(name)))
		return true
	})
	return list
}

// convertConsumerTimes converts the seen and delivery times of a stream in place.
func convertConsumerTimes(s *rdb.StreamState, convert func(int64) int64) {
	for _, g := range s.Groups {
		for i, c := range g.Consumers {
			g.Consumers[i].Seen = convert(c.Seen)
			for j, p := range c.Pending {
				c.Pending[j].At = convert(p.At)
			}
		}
	}
}
