package verify_test

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/verify"
)

// from returns a new connection to the server of s from the address 10.0.0.host.
func (s *stream) from(host int) *stream {
	return &stream{head: streamHead, conn: memnet.DialUnbuffered(s.listener, net.IPv4(10, 0, 0, byte(host)))}
}

// TestSlowBatchesYield fills all slots with slow batches from different addresses. Another client
// must get a slot and keep it while further slow batches arrive.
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

				for host := range verify.MaxBatches {
					defer startSlow(host).Close()
				}

				honest := s.from(255)
				defer honest.conn.Close()

				honest.begin(t, "a\n")
				honest.expect(t, 1, `"result":"not-read"`)
				for i := range 2 * verify.MaxBatches {
					defer startSlow(verify.MaxBatches + i).Close()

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
