package bulk

import (
	"bytes"
	"strconv"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

// Holds reports whether the cluster is known to have exactly the collection that src yields.
func Holds(c *Cluster, src rdb.Source) (bool, error) {
	s := comparison{differs: true}
	err := src(func(r *rdb.Record) error { return s.add(c, r) })
	return !s.differs, err
}

// comparison finds out whether the cluster already has a collection, with reads of bounded size.
// A stream always differs: its consumer groups cannot be read that way.
type comparison struct {
	members int // compared so far
	differs bool
}

// add compares the next part of a value. differs is final after the last part.
func (s *comparison) add(c *Cluster, r *rdb.Record) error {
	if !r.Continued {
		*s = comparison{differs: r.Kind == rdb.String || r.Kind >= rdb.Stream}
	}
	width := r.Kind.Width()
	for from, count := 0, len(r.Elements)/width; from < count && !s.differs; {
		to := from
		for size := 0; to < count && to-from < batchCommands && size < batchBytes; to++ {
			size += totalLen(r.Elements[to*width : (to+1)*width])
		}
		if err := s.addMembers(c, r, from, to); err != nil {
			return err
		}
		s.members, from = s.members+to-from, to
	}
	if r.More || s.differs {
		return nil
	}
	length := [...]string{rdb.List: "LLEN", rdb.Set: "SCARD", rdb.Hash: "HLEN", rdb.ZSet: "ZCARD"}[r.Kind]
	replies, err := c.Run(r.DB, new(Pipeline).Add(length, string(r.Key)).Add("PEXPIRETIME", string(r.Key)))
	s.differs = err != nil || replies[0].Int != int64(s.members) || !sameExpiry(replies[1], r.ExpireAt)
	return err
}

// addMembers compares the members of r from from to before to.
func (s *comparison) addMembers(c *Cluster, r *rdb.Record, from, to int) error {
	key, width := string(r.Key), r.Kind.Width()
	var names []string
	for i := from * width; i < to*width && r.Kind != rdb.List; i += width {
		if r.Kind == rdb.ZSet {
			names = append(names, string(r.Elements[i+1]))
		} else {
			names = append(names, string(r.Elements[i]))
		}
	}
	var p Pipeline
	switch r.Kind {
	case rdb.List:
		p.Add("LRANGE", key, strconv.Itoa(s.members), strconv.Itoa(s.members+to-from-1))
	case rdb.Set:
		p.Add(append([]string{"SMISMEMBER", key}, names...)...)
	case rdb.ZSet:
		p.Add(append([]string{"ZMSCORE", key}, names...)...)
	case rdb.Hash:
		p.Add(append([]string{"HMGET", key}, names...)...)
		p.Add(append([]string{"HPEXPIRETIME", key, "FIELDS", strconv.Itoa(len(names))}, names...)...)
	}
	replies, err := c.Run(r.DB, &p)
	if err != nil {
		return err
	}
	for _, v := range replies {
		s.differs = s.differs || len(v.Array) != to-from
	}
	for i := from; i < to && !s.differs; i++ {
		got := replies[0].Array[i-from]
		switch r.Kind {
		case rdb.List:
			s.differs = !bytes.Equal(got.Bytes, r.Elements[i])
		case rdb.Set:
			s.differs = got.Int != 1
		case rdb.ZSet:
			score, err := strconv.ParseFloat(got.Text(), 64)
			s.differs = err != nil || score != statemachine.Score(r.Elements[2*i])
		case rdb.Hash:
			expireAt := int64(0)
			if r.FieldExpiry != nil {
				expireAt = r.FieldExpiry[i]
			}
			s.differs = !bytes.Equal(got.Bytes, r.Elements[2*i+1]) || !sameExpiry(replies[1].Array[i-from], expireAt)
		}
	}
	return nil
}

// sameExpiry compares a reply of PEXPIRETIME with an expiry time, which is 0 without a TTL.
func sameExpiry(v resp.Value, at int64) bool { return v.Int == -1 && at == 0 || v.Int == at && at != 0 }
