package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/node"
	server "github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/statemachine"
)

// One process at a time does the work, and stops before another can start.
func ExampleClient_Lock() {
	c, end := example()
	defer end()
	ctx := context.Background()
	lock, err := c.Lock(ctx, "locks/report", client.LockOptions{})
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock(ctx)
	fmt.Println(c.Put(lock.Context(), "report", fmt.Append(nil, "written with token ", lock.Token())))

	_, err = c.Lock(ctx, "locks/report", client.LockOptions{NoWait: true})
	fmt.Println(errors.Is(err, client.ErrLocked))
	// Output:
	// <nil>
	// true
}

// pipes serves one node under any number of names, in memory, so that tests run on the fake clock of synctest.
type pipes struct {
	t      *testing.T
	accept chan net.Conn
	closed chan struct{}
	once   sync.Once
	frozen sync.Map // names that drop all requests
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p *pipes) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.accept:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

type freezable struct {
	net.Conn
	p    *pipes
	name string
}

func (c freezable) Write(b []byte) (int, error) {
	if _, frozen := c.p.frozen.Load(c.name); frozen {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (p *pipes) client(endpoints ...string) *client.Client {
	return dial(p.t, client.Config{Endpoints: endpoints, Timeout: 10 * time.Second, BackoffMin: 10 * time.Millisecond,
		Dial: func(_ context.Context, addr string) (net.Conn, error) {
			near, far := net.Pipe()
			p.accept <- far
			return freezable{near, p, addr}, nil
		}})
}

func withPipes(t *testing.T, test func(*testing.T, *pipes, *resptest.Memory)) {
	synctest.Test(t, func(t *testing.T) {
		m, p := resptest.NewMemory(), &pipes{t: t, accept: make(chan net.Conn), closed: make(chan struct{})}
		s := server.New(server.Config{}, m, m)
		go s.Serve(p) // until Shutdown
		t.Cleanup(func() { s.Shutdown(context.Background()) })
		test(t, p, m)
	})
}

func lock(t *testing.T, c *client.Client, o client.LockOptions) *client.Lock {
	t.Helper()
	return must[*client.Lock](t)(c.Lock(t.Context(), "job", o))
}

// keeps advances the fake clock by many TTLs, and fails if the lock is lost.
func keeps(t *testing.T, l *client.Lock) {
	t.Helper()
	select {
	case <-l.Context().Done():
		t.Fatal(context.Cause(l.Context()))
	case <-time.After(time.Minute):
	}
}

func TestLockIsRenewedUntilUnlock(t *testing.T) {
	withPipes(t, func(t *testing.T, p *pipes, _ *resptest.Memory) {
		a, b := p.client("a:1"), p.client("b:1")
		wait, cancel := context.WithCancel(t.Context())
		first := must[*client.Lock](t)(a.Lock(wait, "job", client.LockOptions{}))
		cancel() // applies only to the wait
		keeps(t, first)
		if _, err := b.Lock(t.Context(), "job", client.LockOptions{NoWait: true}); !errors.Is(err, client.ErrLocked) || !errors.Is(err, client.ErrCondition) || !strings.Contains(err.Error(), "(pid ") {
			t.Errorf("NoWait: %v", err)
		}
		wait, cancel = context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := b.Lock(wait, "job", client.LockOptions{}); !errors.Is(err, client.ErrLocked) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a wait that timed out: %v", err)
		}
		began := time.Now()
		second := lock(t, b, client.LockOptions{OnWait: func(string) { first.Unlock(t.Context()) }})
		if second.Token() <= first.Token() || time.Since(began) > time.Second || context.Cause(first.Context()) != context.Canceled {
			t.Errorf("token %d after %d, %v later; the first context: %v", second.Token(), first.Token(), time.Since(began), context.Cause(first.Context()))
		}
		if err := first.Unlock(t.Context()); err != nil {
			t.Error(err)
		}
		keeps(t, second)
	})
}

func TestLockIsCancelledAGracePeriodBeforeItPassesOn(t *testing.T) {
	for offset := time.Duration(0); offset < 3*time.Second; offset += 490 * time.Millisecond { // from the last renewal
		withPipes(t, func(t *testing.T, p *pipes, _ *resptest.Memory) {
			first := lock(t, p.client("a:1"), client.LockOptions{Grace: 4 * time.Second})
			var cancelled atomic.Pointer[time.Time]
			context.AfterFunc(first.Context(), func() { cancelled.Store(new(time.Now())) })
			time.AfterFunc(10*time.Second+offset, func() { p.frozen.Store("a:1", true) })
			b := p.client("b:1")
			go func() { // advances log time, as a real leader does; ends with the test
				for pace := time.Tick(100 * time.Millisecond); ; {
					select {
					case <-pace:
						b.Do(t.Context(), "DEL", "other")
					case <-t.Context().Done():
						return
					}
				}
			}()
			lock(t, b, client.LockOptions{})
			if at := cancelled.Load(); at == nil || time.Since(*at) < 4*time.Second || time.Until(first.Expiry()) > 0 {
				t.Errorf("at %v the lock passed on; cancelled at %v, expiry %v", time.Now(), at, first.Expiry())
			}
			if err := context.Cause(first.Context()); !errors.Is(err, client.ErrLockLost) {
				t.Error(err)
			}
			if err := first.Unlock(t.Context()); err == nil {
				t.Error("Unlock succeeded at a frozen node")
			}
		})
	}
}

func TestLockSurvivesFrozenNodes(t *testing.T) {
	withPipes(t, func(t *testing.T, p *pipes, _ *resptest.Memory) {
		l := lock(t, p.client("a:1", "b:1", "c:1"), client.LockOptions{TTL: 6 * time.Second}) // below Config.AttemptTimeout plus Grace
		p.frozen.Store("a:1", true)
		p.frozen.Store("b:1", true)
		keeps(t, l)
	})
}

func TestLockIsRenewedAndReleasedWhileTheDiskIsFull(t *testing.T) {
	withPipes(t, func(t *testing.T, p *pipes, m *resptest.Memory) {
		var full atomic.Bool
		m.Before = func(r node.Request) *node.Reply {
			if full.Load() && r.Kind == node.Write && !statemachine.Frees(r.Data) {
				return &node.Reply{Outcome: node.NotApplied, Err: node.ErrNoSpace}
			}
			return nil
		}
		c := p.client("a:1")
		l := lock(t, c, client.LockOptions{})
		full.Store(true)
		keeps(t, l)
		if err := l.Unlock(t.Context()); err != nil {
			t.Error(err)
		}
		if _, err := c.Lock(t.Context(), "job", client.LockOptions{}); err == nil || !strings.Contains(err.Error(), "NOSPACE") {
			t.Errorf("a new lock: %v", err)
		}
	})
}

func TestDeletedLockIsLostWithoutHarmToItsSuccessor(t *testing.T) {
	withPipes(t, func(t *testing.T, p *pipes, _ *resptest.Memory) {
		c := p.client("a:1")
		first := lock(t, c, client.LockOptions{TTL: time.Second})
		must[int64](t)(c.Delete(t.Context(), "job"))
		second := lock(t, c, client.LockOptions{})
		<-first.Context().Done()
		if err := context.Cause(first.Context()); !errors.Is(err, client.ErrLockLost) || time.Until(first.Expiry()) > 0 {
			t.Errorf("%v; expiry in %v", err, time.Until(first.Expiry()))
		}
		first.Unlock(t.Context())
		keeps(t, second)
		c.Close()
		if err := context.Cause(second.Context()); !errors.Is(err, client.ErrLockLost) || !errors.Is(err, client.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestLockFindsItsOwnWriteAfterAnUnknownOutcome(t *testing.T) {
	withPipes(t, func(t *testing.T, p *pipes, m *resptest.Memory) {
		m.After = func(r node.Request, rep *node.Reply) {
			if isOnce(r) {
				*rep = node.Reply{Slot: r.Slot, Outcome: node.Unknown, Err: node.ErrTimeout}
				p.frozen.Store("a:1", true)
				time.AfterFunc(15*time.Second, p.frozen.Clear) // after the write has timed out
			}
		}
		keeps(t, lock(t, p.client("a:1"), client.LockOptions{TTL: time.Hour, OnWait: func(holder string) { t.Error("waits for", holder) }}))
	})
}

func TestLockWaitsOutAnOutageButNotAWrongAddress(t *testing.T) {
	withPipes(t, func(t *testing.T, p *pipes, _ *resptest.Memory) {
		first, c := lock(t, p.client("a:1"), client.LockOptions{}), p.client("b:1")
		p.frozen.Store("b:1", true)
		if _, err := c.Lock(t.Context(), "job", client.LockOptions{}); !errors.Is(err, client.ErrNotApplied) {
			t.Errorf("no node answers: %v", err)
		}
		p.frozen.Clear()
		var reported []error
		lock(t, c, client.LockOptions{OnError: func(err error) { reported = append(reported, err) }, OnWait: func(string) {
			p.frozen.Store("b:1", true)
			first.Unlock(t.Context())
			time.AfterFunc(time.Minute, p.frozen.Clear)
		}})
		if len(reported) != 1 {
			t.Errorf("one outage was reported as %v", reported)
		}
	})
}

// The rules are those that docs/locks.md lists.
func TestLockNeedsOnlyTheDocumentedPermissions(t *testing.T) {
	addr := start(t, resptest.NewMemory())
	rules := "ACL SETUSER job on >secret ~job +@connection +raft|id +session +once +getv +setv +get +pexpire +delifeq"
	if v, err := dial(t, client.Config{Endpoints: []string{addr}}).Do(t.Context(), strings.Fields(rules)...); err != nil || v.Text() != "OK" {
		t.Fatal(v.Text(), err)
	}
	c := dial(t, client.Config{Endpoints: []string{addr}, User: "job", Password: "secret"})
	if err := lock(t, c, client.LockOptions{}).Unlock(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := c.Lock(t.Context(), "other", client.LockOptions{}); err == nil || !strings.Contains(err.Error(), "NOPERM") {
		t.Errorf("a key without permission: %v", err)
	}
}

func TestLockReportsErrorsThatCannotPass(t *testing.T) {
	failWith := func(err error) func() (net.Conn, error) { return func() (net.Conn, error) { return nil, err } }
	answer := func(reply string) func() (net.Conn, error) {
		return func() (net.Conn, error) {
			near, far := net.Pipe()
			go func() { // ends when the client closes its end
				for buf := make([]byte, 1024); ; far.Write([]byte(reply)) {
					if _, err := far.Read(buf); err != nil {
						return
					}
				}
			}()
			return near, nil
		}
	}
	for want, fault := range map[string]func() (net.Conn, error){
		"another cluster":     answer("$8\r\nrestored\r\n"),
		"NOAUTH":              answer("-NOAUTH Authentication required.\r\n"),
		"unknown authority":   failWith(&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}),
		"expired certificate": failWith(&net.OpError{Op: "remote error", Err: tls.AlertError(45)}),
		"not TLS":             failWith(tls.RecordHeaderError{Msg: "not TLS"}),
	} {
		withPipes(t, func(t *testing.T, p *pipes, _ *resptest.Memory) {
			var broken atomic.Bool
			connect := func() *client.Client {
				return dial(t, client.Config{Endpoints: []string{"a:1"}, Timeout: 10 * time.Second, BackoffMin: 10 * time.Millisecond,
					Dial: func(_ context.Context, addr string) (net.Conn, error) {
						if broken.Load() {
							return fault()
						}
						near, far := net.Pipe()
						p.accept <- far
						return freezable{near, p, addr}, nil
					}})
			}
			holder := lock(t, connect(), client.LockOptions{})
			wait, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			_, err := connect().Lock(wait, "job", client.LockOptions{OnWait: func(string) {
				broken.Store(true)
				p.frozen.Store("a:1", true) // makes both clients reconnect
			}})
			if err == nil || wait.Err() != nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the waiter got %v", want, err)
			}
			<-holder.Context().Done()
			if err := context.Cause(holder.Context()); !errors.Is(err, client.ErrLockLost) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the holder got %v", want, err)
			}
		})
	}
}
