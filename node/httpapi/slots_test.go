package httpapi

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// from returns a new connection to the server of s from the address 10.0.0.host.
func (s *stream) from(host int) *stream {
	here, there := net.Pipe()
	s.listener.conns <- &pipe{there, net.IPv4(10, 0, 0, byte(host))}
	return &stream{conn: here}
}

// TestSlowBatchesYield fills all slots with slow batches from different addresses. Another client must get a slot and keep it while
// further slow batches arrive.
func TestSlowBatchesYield(t *testing.T) {
	for _, c := range []struct {
		name, query string
		lines       int // sent after each pause
		pause       time.Duration
		reads       bool
	}{
		{"rare lines", "", 1, 20 * time.Second, true},
		{"steady trickle", "", 1, 100 * time.Millisecond, true},
		{"never reads", "", 64, time.Second, false},
		{"waits for an index", "?index=9007199254740991", 64, time.Second, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			streaming(t, admitAll, func(t *testing.T, s *stream) {
				var clients sync.WaitGroup
				defer clients.Wait()
				startSlow := func(host int) net.Conn {
					slow := s.from(host)
					if c.reads {
						clients.Go(func() { _, _ = io.Copy(io.Discard, slow.conn) })
					}
					clients.Go(func() {
						_, _ = io.WriteString(slow.conn, strings.Replace(streamHead, "batch", "batch"+c.query, 1))
						for slow.say(strings.Repeat("a\n", c.lines)) == nil {
							time.Sleep(c.pause)
						}
					})
					time.Sleep(10 * time.Millisecond)
					return slow.conn
				}
				for host := range maxBatches {
					defer startSlow(host).Close()
				}
				honest := s.from(255)
				defer honest.conn.Close()
				honest.begin(t, "a\n")
				honest.expect(t, 1, `"result":"not-read"`)
				for i := range 2 * maxBatches {
					defer startSlow(maxBatches + i).Close()
					if err := honest.say("a\na\n"); err != nil {
						t.Fatal(err)
					}
					honest.expect(t, 2*i+2, `"result":"not-read"`)
					honest.expect(t, 2*i+3, `"result":"not-read"`)
				}
			})
		})
	}
}

// TestFastBatchKeepsSlot checks that a batch is safe from eviction while it keeps pace, and for at most paceWindow afterwards.
func TestFastBatchKeepsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots(1, 1)
		fast := s.acquire("10.0.0.1:1", func() {})
		for range 60 {
			s.delivered(fast, 1000)
			time.Sleep(time.Second)
			if s.acquire("10.0.0.2:1", nil) != nil {
				t.Fatal("a batch of 1,000 lines a second was evicted")
			}
		}
		time.Sleep(paceWindow)
		if s.acquire("10.0.0.2:1", nil) == nil {
			t.Errorf("a batch kept its slot after a pause of more than %s", paceWindow)
		}
	})
}
