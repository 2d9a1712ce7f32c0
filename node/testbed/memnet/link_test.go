package memnet

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Two connections share the sender's link, and the data arrives although the sender has closed.
func TestLinkIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 125_000 // one second at 1 Mbit/s
		network := New()
		sender := network.NewHost()
		sender.SetLink(Link{BitsPerSecond: 1e6, Latency: 500 * time.Millisecond})
		start := time.Now()
		var receivers sync.WaitGroup
		for range 2 {
			listener, _ := network.NewHost().Listen("127.0.0.1:0")
			client, _ := sender.Dial(t.Context(), listener.Addr().String())
			server, _ := listener.Accept()
			_, _ = client.Write(make([]byte, size))
			_ = client.Close()
			receivers.Go(func() {
				data, err := io.ReadAll(server)
				elapsed := time.Since(start).Round(100 * time.Millisecond)
				if len(data) != size || err != nil || elapsed != 2500*time.Millisecond {
					t.Errorf("read %d bytes, %v after %v; want %d after 2.5s", len(data), err, elapsed, size)
				}
			})
		}

		receivers.Wait()
		if sent, received := sender.Traffic(); sent != 2*size || received != 0 {
			t.Errorf("Traffic() = %d, %d; want %d, 0", sent, received, 2*size)
		}
	})
}
