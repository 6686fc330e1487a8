package resp

import (
	"net"
	"os"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// neverWritable is a socket whose blocking writes all time out.
type neverWritable struct{ net.Conn }

func (neverWritable) Write([]byte) (int, error) { return 0, os.ErrDeadlineExceeded }

// A client that reads slowly frees some of the send buffer, but too little to wake the writer.
func TestSlowReaderIsNotTakenForStalled(t *testing.T) {
	testenv.NotShort(t)
	nc, peer := net.Pipe()
	defer nc.Close()
	defer peer.Close()
	c := newConn(New(Config{}, nil, nil), neverWritable{nc}, 1)
	defer c.cancel()
	free := 3
	c.try = func([]byte) int {
		n := min(free, 1)
		free -= n
		return n
	}
	if !c.sendBytes([]byte("abc")) {
		t.Error("a client that takes a byte per timeout was closed")
	}
	if c.sendBytes([]byte("d")) {
		t.Error("a client that takes nothing was not closed")
	}
}
