package consensus

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// Writes through a follower get busy while the other provinces are behind, and late confirmations space the heads.
func TestBacklogLimitsWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var confirmed atomic.Uint64
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.PeerProgress = func(_, _ uint64) (uint64, int) { return confirmed.Load(), 500 }
		})
		c.begin()
		var events []statuslog.Event
		for i := range 50 {
			events = append(events, consensustest.Revoked(fmt.Sprint(i)))
		}
		m := c.follower()
		operated := func(n int, want error) {
			t.Helper()
			if _, err := m.AppendEvents(t.Context(), consensustest.Labour, events[:n]); !errors.Is(err, want) {
				t.Fatalf("AppendEvents(%d events) = %v, want %v", n, err, want)
			}
		}
		signed := c.world.Provinces[own].Batch(1, events...)
		operated(50, nil)
		operated(50, ErrBusy)
		if _, err := m.AppendBatch(t.Context(), signed); !errors.Is(err, ErrBusy) {
			t.Fatalf("AppendBatch = %v, want ErrBusy", err)
		}
		operated(1, nil)
		confirmed.Store(2)
		if r, err := m.AppendBatch(t.Context(), signed); err != nil || r.Leaf != 2 {
			t.Fatalf("AppendBatch after the confirmation = leaf %d, %v, want leaf 2", r.Leaf, err)
		}
		for _, want := range []uint64{2, 3} {
			time.Sleep(1200 * time.Millisecond)
			if got := m.View().Provinces[own].Head.Log.Size; got != want {
				t.Errorf("the head pins %d leaves, want %d", got, want)
			}
		}
	})
}
