package load

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftkv/raftkv/resp"
)

// The server pauses for a tenth of the run, in virtual time. A closed loop would report one slow request per connection.
func TestPauseShowsInEveryRequestThatArrivesDuringIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pauseFrom, pauseTo := time.Now().Add(4*time.Second), time.Now().Add(5*time.Second)
		c := Config{Endpoints: []string{"pipe"}, Clients: 4, Pipeline: 1, Keys: 1, Rate: 1000, Duration: 10 * time.Second, Timeout: time.Minute}
		c.Dial = func(context.Context, string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() { // ends with the connection
				for in := resp.NewReader(server, resp.Limits{}); in.Fill() == nil; {
					if _, whole, _ := in.Next(); whole {
						if time.Now().After(pauseFrom) {
							time.Sleep(time.Until(pauseTo))
						}
						_, _ = io.WriteString(server, "+OK\r\n")
					}
				}
			}()
			return client, nil
		}
		r, err := Run(t.Context(), c, nil)
		if err != nil {
			t.Fatal(err)
		}
		all := r.Total()
		if all.OK < 9500 || all.OK > 10_500 || all.Errors() > 0 {
			t.Errorf("%d requests and %d errors in 10 s at 1,000 a second", all.OK, all.Errors())
		}
		if p85, p95 := all.Latency.Quantile(0.85), all.Latency.Quantile(0.95); p85 > time.Millisecond || p95 < 400*time.Millisecond || p95 > 600*time.Millisecond {
			t.Errorf("p85 is %v and p95 is %v, want 0 and half of the pause", p85, p95)
		}
	})
}
