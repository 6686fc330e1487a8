// Package client talks to a raftkv cluster:
//
//	c, err := client.New(client.Config{Endpoints: []string{"n1:6479", "n2:6479", "n3:6479"}})
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer c.Close()
//	err = c.Put(ctx, "greeting", []byte("hello"))
//	value, err := c.Get(ctx, "greeting")
//
// The examples in example_test.go run: appends that take effect once (Example), a lock
// (ExampleClient_Lock), a transaction (ExampleClient_Txn), all keys with a
// prefix (ExampleClient_Scan) and their changes (ExampleClient_Watch).
//
// It promises that a write takes effect exactly once, however often it had to be sent,
// and that an error says which of three things is true: the write surely did nothing
// (ErrNotApplied), nobody knows (ErrUnknown), or the cluster answered and the answer is
// no (*ReplyError, ErrNotFound, ErrCondition).
//
//	Put, Append ... ── session ──┐
//	  (one of a small pool)      ├── link ──> one connection to one endpoint
//	Get, Scan ... ───────────────┘   (pipelined; another endpoint when it fails)
//
// Any node takes any request, so the client stays with one endpoint while that
// answers. All callers share its connection; a caller waits only for its own
// reply. Each write runs as the next number of a session: one call has a session
// for itself, so that its number on the wire is never out of order, and a retry
// carries the same number (thesis 6.3).
//
// There is no global state: a Client owns its goroutines and Close ends them.
//
// Read Client first, then write (session.go), then link.
package client
