package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/raftkv/raftkv/resp"
)

var (
	// ErrLocked means that another client holds the lock. It comes with ErrCondition.
	ErrLocked = errors.New("the lock is held")
	// ErrLockLost is the cause of a Lock's context when the lock may soon belong to another client, or already does.
	ErrLockLost = errors.New("lock lost")

	errLockRemoved = errors.New("its key was deleted or overwritten")
)

// LockOptions configure Client.Lock. A zero field stands for its default.
type LockOptions struct {
	// TTL is how long the lock stays taken after its holder's last renewal. At least 1 s. Default 15 s.
	TTL time.Duration
	// Grace is how long before the lock can expire its context is cancelled if renewals fail: the
	// time that the holder has to stop. At most half of TTL. Default: a third.
	Grace time.Duration
	// NoWait fails with ErrLocked instead of waiting for another holder.
	NoWait bool
	// OnWait, if set, is called when Lock starts to wait for a holder, with its host name and process id.
	OnWait func(holder string)
	// OnError, if set, is called with the first error of each outage that Lock waits out.
	OnError func(error)
}

// Validate reports whether the durations are in range.
func (o LockOptions) Validate() error {
	switch o = o.withDefaults(); {
	case o.TTL < time.Second:
		return fmt.Errorf("TTL %v is below 1s", o.TTL)
	case o.Grace < 0 || o.Grace > o.TTL/2:
		return fmt.Errorf("grace period %v is not between 0 and half of the TTL %v", o.Grace, o.TTL)
	}
	return nil
}

func (o LockOptions) withDefaults() LockOptions {
	o.TTL = cmp.Or(o.TTL, 15*time.Second)
	o.Grace = cmp.Or(o.Grace, o.TTL/3)
	return o
}

// lifetime is how long after a renewal was sent the key surely exists. It allows for 1 % of clock
// drift, and for a key that expires one tick early.
func (o LockOptions) lifetime() time.Duration { return o.TTL - o.TTL/100 - 20*time.Millisecond }

// interval is the time between renewals, and the timeout of a renewal's request. After a
// renewal at a frozen node, there is time for two more attempts at others.
func (o LockOptions) interval() time.Duration { return (o.lifetime() - o.Grace) / 4 }

// Lock is a held lock. It is renewed in the background until Unlock, until it is lost, or until its
// Client is closed. Its methods may be called from any goroutine.
type Lock struct {
	c          *Client
	key, owner string // the key's value is owner, which no other Lock has
	options    LockOptions
	token      uint64

	ctx     context.Context
	cancel  context.CancelCauseFunc
	stopped chan struct{} // closed when renewals have ended

	mu      sync.Mutex
	expiry  time.Time
	failure error // of the last request, nil if it succeeded
}

// Lock acquires the lock that is stored at key. It waits until the lock is free or ctx ends, also across
// an outage of the cluster once a node has answered, but not across errors that only an operator can fix, such as
// a refused certificate or ErrOtherCluster. Waiters are not served in order. ctx applies only
// to the wait. Do the protected work under Lock.Context, and then call Lock.Unlock.
func (c *Client) Lock(ctx context.Context, key string, o LockOptions) (*Lock, error) {
	if err := o.Validate(); err != nil {
		return nil, &callError{op: "lock " + name(key), kinds: []error{ErrNotApplied}, cause: err}
	}
	host, _ := os.Hostname() // only for people who look at the key
	l := &Lock{c: c, key: key, owner: fmt.Sprintf("%s pid %d %s", host, os.Getpid(), rand.Text()), options: o.withDefaults(), stopped: make(chan struct{})}
	if err := l.acquire(ctx); err != nil {
		return nil, fmt.Errorf("lock %s: %w", name(key), err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fmt.Errorf("lock %s: %w", name(key), ErrClosed)
	}
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	c.all.Go(l.keep) // ends with l.ctx, which Unlock and Client.Close cancel; both wait for it
	return l, nil
}

// Context is cancelled by Unlock, or with a cause that wraps ErrLockLost. Unless the key was deleted
// or the process was suspended, that happens LockOptions.Grace before another client can get the lock.
func (l *Lock) Context() context.Context { return l.ctx }

// Token returns the fencing token, which is higher than that of every earlier holder. Pass it to the
// resource that the lock protects, and let that refuse a token below the highest it has seen.
func (l *Lock) Token() uint64 { return l.token }

// Expiry returns the earliest time at which another client can get the lock without an Unlock.
func (l *Lock) Expiry() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.expiry
}

func (l *Lock) setExpiry(t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expiry = t
}

// Unlock cancels the lock's context and releases the lock, unless another client has it by now. It may
// be called again. After an error the lock is free when its TTL ends, at the latest.
func (l *Lock) Unlock(ctx context.Context) error {
	l.cancel(nil)
	<-l.stopped
	l.setExpiry(time.Now())
	return l.release(ctx)
}

// lockPoll is the mean time between a waiter's reads of the key.
const lockPoll = 200 * time.Millisecond

// acquire returns once the key holds l.owner and has been renewed.
func (l *Lock) acquire(ctx context.Context) (err error) {
	answered, wrote, failing, told := false, false, false, ""
	defer func() {
		if err != nil && wrote { // or others would wait for the TTL
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
			defer cancel()
			_ = l.release(ctx)
		}
	}()
	// try fails with ErrCondition if it lost a race.
	try := func() (holder string, err error) {
		ctx, cancel := context.WithTimeout(ctx, l.c.cfg.Timeout)
		defer cancel()
		value, version, err := l.c.Versioned(ctx, l.key)
		switch {
		case errors.Is(err, ErrNotFound):
			answered, wrote = true, true
			version, err = l.c.PutVersion(ctx, l.key, 0, []byte(l.owner), TTL(l.options.TTL))
		case err == nil && string(value) != l.owner: // it is l.owner after a write whose outcome was unknown
			answered = true
			return holderName(value), nil
		}
		if err != nil {
			return "", err
		}
		// The version is the log index of a write to this holder's key. Renewing at once starts
		// the lifetime now, however long the write took, and shows that the user may renew.
		l.token = version
		return "", l.renew(ctx)
	}
	for {
		holder, err := try()
		failing = failing && err != nil
		switch {
		case ctx.Err() != nil && told != "" && (err != nil || holder != ""):
			return lockedError(told, context.Cause(ctx))
		case holder != "" && l.options.NoWait:
			return lockedError(holder, nil)
		case holder != "":
			if holder != told && l.options.OnWait != nil {
				l.options.OnWait(holder)
			}
			told = holder
		case err == nil && time.Until(l.Expiry()) > l.options.Grace:
			return nil
		case err == nil, errors.Is(err, ErrCondition), errors.Is(err, errLockRemoved):
		case ctx.Err() != nil || !answered || l.options.NoWait || !transient(err) || misconfigured(err):
			return err
		case !failing && l.options.OnError != nil:
			failing = true
			l.options.OnError(err)
		}
		select {
		case <-time.After(lockPoll/2 + mathrand.N(lockPoll)):
		case <-ctx.Done():
		}
	}
}

// holderName returns the value of a lock's key for a message, without its random part.
func holderName(value []byte) string {
	var host string
	var pid int
	if n, _ := fmt.Sscanf(string(value), "%s pid %d", &host, &pid); n == 2 {
		return fmt.Sprintf("%.255q (pid %d)", host, pid)
	}
	return "the value " + name(string(value))
}

// heldError is ErrLocked, with the holder and the reason why the wait ended, if any.
type heldError struct {
	holder string
	kinds  []error
}

func lockedError(holder string, cause error) error {
	e := &heldError{holder, []error{ErrLocked, ErrCondition}}
	if cause != nil {
		e.kinds = append(e.kinds, cause)
	}
	return e
}

func (e *heldError) Error() string   { return "held by " + e.holder }
func (e *heldError) Unwrap() []error { return e.kinds }

// transient reports whether a call may succeed later without anybody changing users, keys or limits.
func transient(err error) bool {
	if e, ok := errors.AsType[*ReplyError](err); ok {
		v := judge(e)
		return v != final && v != refused && v != denied
	}
	return !errors.Is(err, ErrClosed) && !errors.Is(err, errReplaced)
}

// misconfigured reports whether no node serves, and one of them refuses for a reason that outlasts an outage.
// A waiter gives up then. A holder keeps trying, because another node may return in time.
func misconfigured(err error) bool {
	u, ok := errors.AsType[*unreachableError](err)
	return ok && slices.ContainsFunc(u.errs, func(err error) bool {
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
		_, plaintext := errors.AsType[tls.RecordHeaderError](err)
		op, ok := errors.AsType[*net.OpError](err)
		alert := ok && op.Op == "remote error" // how crypto/tls reports that the node refused our certificate
		return untrusted || plaintext || alert || errors.Is(err, ErrOtherCluster)
	})
}

// keep renews the lock until its context ends.
func (l *Lock) keep() {
	defer close(l.stopped)
	lose := func(why error) { l.cancel(fmt.Errorf("%s: %w: %w", name(l.key), ErrLockLost, why)) }
	defer context.AfterFunc(l.c.ctx, func() { lose(ErrClosed) })()
	o := l.options
	// A timer of its own, so that nothing that a renewal waits for can delay the cancellation.
	giveUp := time.AfterFunc(time.Until(l.Expiry())-o.Grace, func() { lose(l.notRenewed()) })
	defer giveUp.Stop()
	untilRenewal := func() time.Duration { return time.Until(l.Expiry()) - o.lifetime() + o.interval() }
	for next := untilRenewal(); ; {
		select {
		case <-time.After(next):
		case <-l.ctx.Done():
			return
		}
		switch err := l.renew(l.ctx); {
		case err == nil:
			giveUp.Reset(time.Until(l.Expiry()) - o.Grace)
			next = untilRenewal()
		case transient(err) && !errors.Is(err, errLockRemoved):
			next = 0 // the call has paused between its attempts
		default:
			lose(err)
			return
		}
	}
}

// notRenewed returns why the time for renewals has run out.
func (l *Lock) notRenewed() error {
	const text = "the cluster confirmed no renewal in time"
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure == nil {
		return errors.New(text)
	}
	return fmt.Errorf("%s; last: %w", text, l.failure)
}

// renew extends the key's TTL and then checks that the key is still this holder's. Unlike a conditional
// SET, that works while the cluster is out of memory or disk space. If the key is another holder's, GT
// can only delay its expiry.
func (l *Lock) renew(ctx context.Context) error {
	_, sent, err := l.send(ctx, "renew", "PEXPIRE", l.key, strconv.FormatInt(l.options.TTL.Milliseconds(), 10), "GT")
	if err != nil {
		return err
	}
	v, _, err := l.send(ctx, "renew", "GET", l.key)
	if e, ok := errors.AsType[*ReplyError](err); err != nil && (!ok || e.Code() != "WRONGTYPE") {
		return err
	}
	if err != nil || string(v.Bytes) != l.owner {
		l.setExpiry(time.Now())
		return errLockRemoved
	}
	l.setExpiry(sent.Add(l.options.lifetime()))
	return nil
}

func (l *Lock) release(ctx context.Context) error {
	_, _, err := l.send(ctx, "unlock "+name(l.key), "DELIFEQ", l.key, l.owner)
	return err
}

// send retries a request that may safely run more than once, and returns when its last attempt was sent.
// It leaves a silent node sooner than other calls do.
func (l *Lock) send(ctx context.Context, op string, args ...string) (v resp.Value, sent time.Time, err error) {
	v, err = l.c.readWith(ctx, op, func(ctx context.Context) (_ resp.Value, _ *link, err error) {
		defer func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			if ctx.Err() == nil {
				l.failure = err
			}
		}()
		link, err := l.c.connect(ctx)
		if err != nil {
			return resp.Value{}, nil, err
		}
		attempt, cancel := context.WithTimeout(ctx, l.options.interval())
		defer cancel()
		sent = time.Now()
		v, _, err := link.do(attempt, resp.AppendRequest(nil, args...), l.c.cfg.AttemptTimeout)
		switch {
		case err == nil && v.Kind == resp.KindError:
			err = &ReplyError{v.Text()}
		case err != nil && ctx.Err() == nil:
			l.c.leave(link)
		}
		return v, link, err
	})
	if e, ok := errors.AsType[*callError](err); ok && !sent.IsZero() { // readWith assumes that nothing was written
		err = &callError{op: op, kinds: []error{ErrUnknown}, cause: e.cause}
	}
	return v, sent, err
}
