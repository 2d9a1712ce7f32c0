//go:build integration

package netlab

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Each direction is delayed, lossy or cut independently, and packets arrive in order.
func TestWire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		arrived := map[int][]byte{}
		w := newWire(func(to int, data []byte) {
			mu.Lock()
			defer mu.Unlock()
			arrived[to] = append(arrived[to], data...)
		})

		defer w.close()

		receivedAt := func(end int) string {
			mu.Lock()
			defer mu.Unlock()
			return string(arrived[end])
		}

		w.setLink(1, 2, Link{Delay: 200 * time.Millisecond})
		w.setLink(2, 1, Link{Cut: true})
		w.setLink(1, 3, Link{Loss: 1})
		for i := range byte(5) {
			w.send(1, 2, []byte{i})
			w.send(2, 1, []byte{i})
			w.send(1, 3, []byte{i})
			w.send(3, 1, []byte{i})
		}

		synctest.Wait()
		if got := receivedAt(1); got != "\x00\x01\x02\x03\x04" || len(receivedAt(2)) != 0 {
			t.Errorf("at once end 1 has %q and end 2 %q, want what 3 sent, and nothing", got, receivedAt(2))
		}

		time.Sleep(201 * time.Millisecond)
		synctest.Wait()
		if got := receivedAt(2); got != "\x00\x01\x02\x03\x04" || len(receivedAt(3)) != 0 {
			t.Errorf("after 200 ms end 2 has %q and end 3 %q, want what 1 sent, and nothing", got, receivedAt(3))
		}
	})
}
