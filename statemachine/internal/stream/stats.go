package stream

// FirstID is the first entry that is there; nothing if there is none.
func (s *Stream) FirstID() ID {
	e, _ := s.Edge(false)
	return e.ID
}

// Holes tells whether entries from one on may be missing that XDEL took. first is firstID.
func (s *Stream) Holes(first, from ID) bool {
	return s.Length > 0 && s.Removed != MinID && !s.Removed.Less(first) && !s.Removed.Less(from)
}

// Rank is how many entries there ever were up to one, -1 if that can't be told.
func (s *Stream) Rank(first, id ID) int64 {
	switch {
	case s.Added == 0:
		return 0
	case s.Length == 0 && !s.Last.Less(id), id == s.Last:
		return s.Added
	case s.Last.Less(id):
		return -1
	case s.Removed != MinID && !s.Removed.Less(first):
		return -1
	case id.Less(first):
		return s.Added - int64(s.Length)
	case id == first:
		return s.Added - int64(s.Length) + 1
	}
	return -1
}

// Advance moves a group to the next entry and counts it as read. Where entries that were removed
// may lie in between, the count is derived anew or becomes unknown. first is FirstID.
func (s *Stream) Advance(g *Group, first, id ID) {
	s.advance(g, first, id, !g.Last.Less(first) && !s.Holes(first, g.Last))
}

// AdvanceAsRedis70 is Advance with the count of Redis 7.0, which overlooks the removed entries before id.
func (s *Stream) AdvanceAsRedis70(g *Group, first, id ID) {
	s.advance(g, first, id, !s.Holes(first, id))
}

func (s *Stream) advance(g *Group, first, id ID, adjacent bool) {
	if g.Read != -1 && adjacent {
		g.Read++
	} else if s.Added != 0 {
		g.Read = s.Rank(first, id)
	}
	g.Last = id
}

// Lag returns how many entries the group has yet to get, and false if that is unknown.
func (s *Stream) Lag(g *Group) (n int64, known bool) {
	if first := s.FirstID(); s.Length == 0 || s.Added != 0 && g.Last.Less(first) && s.Removed.Less(first) {
		return int64(s.Length), true
	}
	return s.LagAsRedis70(g)
}

// LagAsRedis70 is Lag as Redis 7.0 reports it: unread entries still count after they were trimmed.
func (s *Stream) LagAsRedis70(g *Group) (n int64, known bool) {
	first := s.FirstID()
	switch {
	case s.Added == 0:
		return 0, true
	case g.Read != -1 && !s.Holes(first, g.Last):
		return s.Added - g.Read, true
	}
	r := s.Rank(first, g.Last)
	return s.Added - r, r != -1
}

// ChunkCount returns the number of chunks.
func (s *Stream) ChunkCount() int { return s.chunks.Len() }

// Rows returns the number of groups, consumers and pending entries.
func (s *Stream) Rows() int {
	if s.readers == nil {
		return 0
	}
	return s.groups.Len() + s.consumers.Len() + s.pending.Len()
}
