package stream

// TrimMode selects the bound of a Trim.
type TrimMode uint8

// The modes of XTRIM.
const (
	ByMaxLen TrimMode = iota + 1
	ByMinID
)

// Trim says what goes from the beginning of a stream.
type Trim struct {
	By    TrimMode // 0: nothing goes
	Whole bool     // only whole chunks
	Limit int64    // entries at most; 0 is no limit
	Len   int64    // so many may stay
	From  ID       // entries from this one on stay

	References References
}

// done tells whether the length is what it shall be.
func (t *Trim) done(s *Stream) bool { return t.By == ByMaxLen && int64(s.Length) <= t.Len }

// drops tells whether all of the first chunk goes.
func (t *Trim) drops(s *Stream, c *chunk) bool {
	if t.By == ByMaxLen {
		return int64(s.Length-c.live) >= t.Len
	}
	return c.last.Less(t.From)
}

// cut are the entries of the first chunk that go although others stay.
func (t *Trim) cut(s *Stream, c *chunk) (all []Entry) {
	if t.Whole {
		return nil
	}
	c.each(func(e Entry) bool {
		if t.By == ByMaxLen && int64(s.Length-len(all)) <= t.Len || t.By == ByMinID && !e.Less(t.From) {
			return false
		}
		all = append(all, e)
		return true
	})
	return all
}

// Changes reports whether a trim with KeepRef would do anything.
func (t *Trim) Changes(s *Stream) bool {
	c, ok := s.chunks.Min()
	return ok && t.By != 0 && !t.done(s) && (t.Limit == 0 || int64(c.live) <= t.Limit) && (t.drops(s, c) || len(t.cut(s, c)) > 0)
}

// Trim removes entries from the beginning and tells how many. What Redis counts as removed by XDEL it leaves alone.
func (s *Stream) Trim(t *Trim) (gone int64) {
	if t.By != 0 && t.References != KeepRef {
		return s.trimReferenced(t)
	}
	for t.By != 0 && !t.done(s) {
		c, ok := s.chunks.Min()
		if !ok || t.Limit != 0 && gone+int64(c.live) > t.Limit {
			break
		}
		if !t.drops(s, c) {
			if all := t.cut(s, c); len(all) > 0 {
				gone += int64(len(all))
				s.swap(c, c.without(all))
			}
			break
		}
		gone += int64(c.live)
		s.drop(c)
	}
	return gone
}
