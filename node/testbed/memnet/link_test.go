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
				if len(data) != size {
					t.Errorf("ReadAll(): bytes read = %d, want %d", len(data), size)
				}

				if err != nil {
					t.Errorf("ReadAll(): %v", err)
				}

				if elapsed != 2500*time.Millisecond {
					t.Errorf("ReadAll(): elapsed = %v, want %v", elapsed, 2500*time.Millisecond)
				}
			})
		}

		receivers.Wait()
		if sent, received := sender.Traffic(); sent != 2*size || received != 0 {
			t.Errorf("Traffic() = %d, %d; want %d, 0", sent, received, 2*size)
		}
	})
}
