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

// newStreamFromHost returns a new connection to the server of s from the address 10.0.0.host.
func (s *batchStream) newStreamFromHost(host int) *batchStream {
	return &batchStream{
		requestHeader: batchRequestHeader,
		conn:          memnet.DialUnbuffered(s.listener, net.IPv4(10, 0, 0, byte(host))),
	}
}

// TestSlowBatchesYield fills all slots with slow batches from different addresses. Another client
// must get a slot and keep it while further slow batches arrive. Each line "a" is not a credential,
// so the verdict not-read shows that the line was served.
func TestSlowBatchesYield(t *testing.T) {
	for _, c := range []struct {
		name, query string
		lines       int // sent after each pause
		pause       time.Duration
		reads       bool
	}{
		{name: "rare lines", lines: 1, pause: 20 * time.Second, reads: true},
		{name: "steady trickle", lines: 1, pause: 100 * time.Millisecond, reads: true},
		{name: "never reads", lines: 64, pause: time.Second},
		{name: "waits for an index", query: "?index=9007199254740991", lines: 64, pause: time.Second, reads: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
				var clients sync.WaitGroup
				defer clients.Wait()

				startSlowBatch := func(host int) net.Conn {
					slow := s.newStreamFromHost(host)
					if c.reads {
						clients.Go(func() { _, _ = io.Copy(io.Discard, slow.conn) })
					}

					clients.Go(func() {
						header := strings.Replace(batchRequestHeader, "batch", "batch"+c.query, 1)
						_, _ = io.WriteString(slow.conn, header)
						for slow.sendChunk(strings.Repeat("a\n", c.lines)) == nil {
							time.Sleep(c.pause)
						}
					})

					time.Sleep(10 * time.Millisecond)
					return slow.conn
				}

				for host := range verify.MaxBatches {
					defer startSlowBatch(host).Close()
				}

				honest := s.newStreamFromHost(255)
				defer honest.conn.Close()

				honest.mustStartBatch(t, "a\n")
				honest.assertResponseLine(t, 1, `"result":"not-read"`)
				for i := range 2 * verify.MaxBatches {
					defer startSlowBatch(verify.MaxBatches + i).Close()

					if err := honest.sendChunk("a\na\n"); err != nil {
						t.Fatal(err)
					}

					honest.assertResponseLine(t, 2*i+2, `"result":"not-read"`)
					honest.assertResponseLine(t, 2*i+3, `"result":"not-read"`)
				}
			})
		})
	}
}
