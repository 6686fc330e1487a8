package memory

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

const mib = 1 << 20

// testPool records the names of the clients that it evicts.
type testPool struct {
	Pool
	evicted []string
}

func newTestPool(soft, hard int64) *testPool {
	return &testPool{Pool: Pool{Limits: func() (int64, int64) { return soft, hard }}}
}

func (p *testPool) client(name string, k Kind, bytes int) *Account {
	a := p.Open(func(Kind) { p.evicted = append(p.evicted, name) })
	a.Set(k, bytes)
	return a
}

func (p *testPool) expect(t *testing.T, evicted ...string) {
	t.Helper()
	if !slices.Equal(p.evicted, evicted) {
		t.Fatalf("evicted %q, want %q", p.evicted, evicted)
	}
}

func TestReaderOutlivesSmallerStalledClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(4*mib, 12*mib)
		reader := p.client("reader", Replies, 8*mib)
		p.client("small", Replies, mib)
		p.client("stalled", Replies, 3*mib)
		time.Sleep(time.Second)
		reader.Progress(Replies)
		p.Shed()
		p.expect(t)
		p.client("new", Input, 2*mib)
		p.Shed()
		p.expect(t, "stalled")
	})
}

func TestSendingDoesNotExcuseUnreadReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(mib, 4*mib)
		sender := p.client("sender", Replies, mib)
		sender.Set(Input, mib)
		time.Sleep(time.Second)
		sender.Progress(Input)
		p.client("reader", Replies, 3*mib)
		p.Shed()
		p.expect(t, "sender")
	})
}

// Subscribers have no write timeout, so they could keep the pool full forever.
func TestFullPoolClosesOnlyStalledClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(4*mib, 12*mib)
		p.client("stalled", Replies, 2*mib)
		time.Sleep(Stalled - time.Second)
		p.client("paused", Replies, 3*mib)
		if free := p.Free(); free != -mib {
			t.Errorf("%d bytes are free", free)
		}
		p.expect(t)
		time.Sleep(time.Second)
		p.Free()
		time.Sleep(time.Hour)
		if free := p.Free(); free != mib {
			t.Errorf("%d bytes are free", free)
		}
		p.expect(t, "stalled")
	})
}

func TestWritersNeitherFillThePoolNorAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(4*mib, 12*mib)
		p.client("waits for a quorum", Requests, 100*mib)
		time.Sleep(time.Minute)
		if p.Shed(); p.Free() != 3*mib {
			t.Errorf("%d bytes are free", p.Free())
		}
		p.expect(t)
	})
}

func TestConcurrentReservationsStayBelowTheHardLimit(t *testing.T) {
	p := newTestPool(12*mib, 18*mib)
	var clients sync.WaitGroup
	for range 32 {
		clients.Go(func() { p.Open(func(Kind) {}).Reserve(5*mib, func(int64) bool { return true }) })
	}
	clients.Wait()
	if used := p.Used(Replies); used != 10*mib {
		t.Errorf("%d bytes are reserved", used)
	}
}

func TestTotalsAreTheSumOfOpenAccounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, charged := newTestPool(mib, 2*mib), []Kind{Input, Replies, Requests, Bodies, Spare}
		var accounts [4]*Account
		var model [len(accounts)]*[kinds]int // nil once it is closed
		for i := range accounts {
			accounts[i], model[i] = p.Open(func(Kind) { model[i] = nil }), new([kinds]int)
		}
		pick := rapid.IntRange(0, len(accounts)-1)
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				i, k, n := pick.Draw(t, "account"), rapid.SampledFrom(charged).Draw(t, "kind"), rapid.IntRange(0, 2*mib).Draw(t, "bytes")
				if accounts[i].Set(k, n); model[i] != nil {
					model[i][k] = n / Unit * Unit
				}
			},
			"close": func(t *rapid.T) {
				i := pick.Draw(t, "account")
				accounts[i].Close()
				model[i] = nil
			},
			"shed": func(t *rapid.T) {
				if p.Shed(); p.Used(Input, Replies) > 2*mib {
					t.Fatalf("%d bytes remain", p.Used(Input, Replies))
				}
			},
			"": func(t *rapid.T) {
				for _, k := range charged {
					want := 0
					for _, held := range model {
						if held != nil {
							want += held[k]
						}
					}
					if got := p.Used(k); got != int64(want) {
						t.Fatalf("kind %d: %d bytes, want %d", k, got, want)
					}
				}
			},
		})
	})
}

func TestStalledUploadsYieldToAReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(4*mib, 12*mib)
		p.client("upload", Input, 12*mib)
		time.Sleep(Stalled)
		if !p.Open(nil).Reserve(mib, func(int64) bool { return true }) {
			t.Error("the reservation failed")
		}
		p.expect(t, "upload")
	})
}

func TestConversionLeavesMemoryForARequestAndIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(4*mib, 12*mib)
		a, always := p.client("converting", Replies, mib), func(int64) bool { return true }
		if a.Reserve(12*mib, always) || !a.Reserve(10*mib, always) {
			t.Error("reservations must end below the hard limit")
		}
		time.Sleep(Stalled)
		p.Free()
		p.expect(t)
	})
}
