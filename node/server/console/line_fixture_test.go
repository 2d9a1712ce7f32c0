//go:build e2e

package console_test

import (
	"bytes"
	"context"
	"math"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// A relay forwards TCP between a browser and a node. It counts what crosses it, and can be slow or
// stall.
type relay struct {
	address string

	mu       sync.Mutex
	changed  *sync.Cond
	bitRate  float64      // per second in each direction, for all connections together; 0 is unlimited
	free     [2]time.Time // when each direction has carried all that it was given
	stallAt  int          // a request stalls after about so many bytes
	crossed  int          // bytes, in both directions
	requests int          // for verdicts

	downloadLimit int              // bytes that each connection may deliver to the browser before it stalls
	downloaded    map[net.Conn]int // by the browser's connection, since the limit was set
}

const unlimited = math.MaxInt

func startRelay(t testing.TB, node string) *relay {
	listener := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	l := &relay{address: listener.Addr().String(), stallAt: unlimited}
	l.changed = sync.NewCond(&l.mu)
	l.allowDownload(unlimited)
	var carriers sync.WaitGroup
	carriers.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}

			far, err := net.Dial("tcp", node)
			if err != nil {
				_ = near.Close()
				continue
			}

			_ = near.(*net.TCPConn).SetReadBuffer(64 << 10) // or this machine would take a whole file at once
			context.AfterFunc(t.Context(), func() { _ = near.Close() })
			carriers.Go(func() { l.forward(0, near, far) })
			carriers.Go(func() { l.forward(1, far, near) })
		}
	})

	t.Cleanup(func() {
		_ = listener.Close()
		l.setBitRate(0)
		l.stallUploadsAfter(unlimited)
		l.allowDownload(unlimited)
		carriers.Wait()
	})

	return l
}

func (l *relay) setBitRate(bitRate float64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.bitRate = bitRate
}

func (l *relay) stallUploadsAfter(byteCount int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.stallAt = byteCount
	l.changed.Broadcast()
}

// allowDownload lets each connection deliver at most limit more bytes to the browser.
func (l *relay) allowDownload(limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.downloadLimit = limit
	l.downloaded = map[net.Conn]int{}
	l.changed.Broadcast()
}

// dropDownloads closes the connections that have delivered data since allowDownload, and lifts the limit.
func (l *relay) dropDownloads() {
	l.mu.Lock()
	for conn := range l.downloaded {
		_ = conn.Close()
	}

	l.mu.Unlock()
	l.allowDownload(unlimited)
}

// takeCounts returns the counts and resets them.
func (l *relay) takeCounts() (crossed, requests int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	crossed = l.crossed
	requests = l.requests
	l.crossed = 0
	l.requests = 0
	return crossed, requests
}

// forward copies one direction of a connection. Direction 0 leads to the node.
func (l *relay) forward(direction int, from, to net.Conn) {
	defer to.Close()
	buffer := make([]byte, 16<<10)
	for carried := 0; ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}

		l.mu.Lock()
		if bytes.HasPrefix(buffer[:n], []byte("POST /v1/verify")) {
			l.requests++
			carried = 0
		}

		for carried += n; direction == 0 && carried > l.stallAt; {
			l.changed.Wait()
		}

		if direction == 1 {
			l.downloaded[to] += n
			for l.downloaded[to] > l.downloadLimit {
				l.changed.Wait()
			}
		}

		l.crossed += n
		due := &l.free[direction]
		if l.bitRate > 0 {
			// makes up for sleeping too long
			if earliest := time.Now().Add(-50 * time.Millisecond); due.Before(earliest) {
				*due = earliest
			}

			*due = due.Add(time.Duration(float64(8*n) / l.bitRate * float64(time.Second)))
		}

		transit := time.Until(*due)
		l.mu.Unlock()
		time.Sleep(transit)
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}
