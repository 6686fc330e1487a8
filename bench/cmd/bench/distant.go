package main

import (
	"fmt"
	"net"
	"time"
)

// distant measures SET between nodes that are -round-trip apart: one client, then 32 that pause between requests.
func distant(s *system, rep int) {
	c := newCluster(s, false)
	defer c.stop()
	for i, port := range freePorts(len(c.nodes)) {
		n, target := c.nodes[i], fmt.Sprint("127.0.0.1:", port)
		n.env = []string{s.PeerListenEnv + "=" + target}
		ln, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", n.PeerPort))
		check(err)
		defer ln.Close()
		go relay(ln, target, *roundTrip/2) // ends with the listener
	}
	c.startAll()
	var medians []float64
	for _, clients := range []int{1, 32} {
		lc := c.config(clients)
		lc.Think, lc.Warm, lc.Dur = 200*time.Millisecond, max(lc.Warm, time.Second), max(lc.Dur, 5*time.Second)
		medians = append(medians, millis(c.measure("distant", rep, lc).P50))
	}
	addRow(&distantRows, "| %s | %d | %.0f | %.0f | %.2f |", s.Name, roundTrip.Milliseconds(), medians[0], medians[1], medians[1]/medians[0])
}

// relay forwards connections to target, with a delay in each direction.
func relay(ln net.Listener, target string, delay time.Duration) {
	for {
		from, err := ln.Accept()
		if err != nil {
			return
		}
		to, err := net.Dial("tcp", target)
		if err != nil {
			from.Close()
			continue
		}
		go copyLate(to, from, delay) // each ends with either connection
		go copyLate(from, to, delay)
	}
}

func copyLate(to, from net.Conn, delay time.Duration) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	pieces := make(chan piece, 1<<12)
	go func() { // ends when pieces is closed
		defer to.Close()
		for p := range pieces {
			time.Sleep(time.Until(p.due))
			if _, err := to.Write(p.bytes); err != nil {
				from.Close()
			}
		}
	}()
	defer close(pieces)
	for buf := make([]byte, 64<<10); ; {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		pieces <- piece{append([]byte(nil), buf[:n]...), time.Now().Add(delay)}
	}
}
