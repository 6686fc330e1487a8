package rdb

import "slices"

func (in *input) id() ID { return ID{in.length(), in.length()} }

func (in *input) rawID() ID { return ID{in.big(8), in.big(8)} }

func (d *decoder) stream(encoding uint64) {
	d.Kind = Stream
	var first, top ID
	var count int64
	d.each(func() {
		d.streamNode(func(e Entry) {
			if count > 0 && e.ID.Compare(top) <= 0 || len(e.Fields) == 0 {
				d.damaged("stream entry %v is empty or out of order", e.ID)
			}
			if top = e.ID; count == 0 {
				first = e.ID
			}
			count++
			d.reserve(e.Fields)
			d.Entries = append(d.Entries, e)
		})
	})
	length := d.length()
	s := &StreamState{Last: d.id(), Added: count}
	if encoding >= typeStreamCounters {
		d.id() // of the first entry
		s.MaxDeleted, s.Added = d.id(), int64(d.length())
	}
	if length != uint64(count) || s.Last.Compare(top) < 0 || s.Added < 0 {
		d.damaged("the stream's counters contradict its entries")
	}
	d.each(func() {
		g := d.group(encoding)
		if encoding < typeStreamCounters {
			g.Read = s.countUpTo(g.Last, first)
		}
		s.Groups = append(s.Groups, g)
	})
	if encoding >= typeStreamProducers {
		d.skipLengths(2) // settings
		d.each(func() {
			d.Feature = "idempotent stream producers (XADD IDMP)"
			d.string()
			d.each(func() { d.string(); d.id() })
		})
		d.skipLengths(2) // statistics
	}
	d.State = s
}

// countUpTo returns the number of entries up to id, or -1 if the ends of the stream do not show it.
// It is for a stream from before Redis 7.0, where Added is the length.
func (s *StreamState) countUpTo(id, first ID) int64 {
	switch {
	case s.Added == 0 || id.Compare(first) < 0:
		return 0
	case id == s.Last:
		return s.Added
	case id == first:
		return 1
	}
	return -1
}

// streamNode reads one listpack of entries and calls add for those that are not deleted.
func (d *decoder) streamNode(add func(Entry)) {
	key := input{buf: d.string()}
	if len(key.buf) != 16 {
		d.damaged("stream node key of %d bytes", len(key.buf))
	}
	base, rest := key.rawID(), d.listpack()
	take := func(n int64) (list [][]byte) {
		if n < 0 || n > int64(len(rest)) {
			d.damaged("truncated stream node")
			return nil
		}
		list, rest = rest[:n:n], rest[n:]
		return list
	}
	number := func() int64 {
		if list := take(1); list != nil {
			return d.integer(list[0])
		}
		return 0
	}
	take(2) // counts of live and deleted entries
	names := take(number())
	take(1)
	for len(rest) > 0 && d.err == nil {
		flags := number()
		e := Entry{ID: ID{base.MS + uint64(number()), base.Seq + uint64(number())}}
		if flags&entrySharedNames == 0 {
			e.Fields = take(2 * number())
		} else {
			e.Fields = make([][]byte, 0, 2*len(names))
			for i, value := range take(int64(len(names))) {
				e.Fields = append(e.Fields, names[i], value)
			}
		}
		take(1) // the entry's element count, for reading backwards
		if flags&entryDeleted == 0 {
			add(e)
		}
	}
}

func (d *decoder) group(encoding uint64) Group {
	g := Group{Name: d.string(), Last: d.id(), Read: -1}
	if encoding >= typeStreamCounters {
		g.Read = max(-1, int64(d.length()))
	}
	unowned := map[ID]Pending{}
	d.each(func() {
		p := Pending{ID: d.rawID(), At: d.signed(8), Count: int64(d.length())}
		unowned[p.ID] = p
	})
	owned := func() (list []Pending) {
		d.each(func() {
			p, ok := unowned[d.rawID()]
			if !ok {
				d.damaged("a consumer of group %.40q owns an entry that is not pending", g.Name)
			}
			delete(unowned, p.ID)
			list = append(list, p)
		})
		return list
	}
	d.each(func() {
		c := Consumer{Name: d.string(), Seen: d.signed(8)}
		if encoding >= typeStreamActive {
			if active := d.signed(8); active < 0 {
				c.ActiveAgo = NeverActive
			} else if active < c.Seen {
				c.ActiveAgo = c.Seen - active
			}
		}
		c.Pending = owned()
		g.Consumers = append(g.Consumers, c)
	})
	if encoding >= typeStreamReleased {
		// Entries released by XNACK have no owner. They go to the consumer with the
		// empty name, and their delivery time of 0 lets any other claim them at once.
		if released := owned(); released != nil {
			c := g.Consumer(nil)
			c.Pending = append(c.Pending, released...)
		}
	}
	if len(unowned) > 0 {
		d.damaged("group %.40q has pending entries without a consumer", g.Name)
	}
	return g
}

// Consumer returns the named consumer, and adds it if it is missing.
func (g *Group) Consumer(name []byte) *Consumer {
	i := slices.IndexFunc(g.Consumers, func(c Consumer) bool { return string(c.Name) == string(name) })
	if i < 0 {
		i = len(g.Consumers)
		g.Consumers = append(g.Consumers, Consumer{Name: name})
	}
	return &g.Consumers[i]
}
