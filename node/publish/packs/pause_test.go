//go:build integration

package packs

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
)

func TestMakerPausesAfterWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(Config{})
		m.turn <- struct{}{}
		m.pause(time.Now().Add(-time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()

		_, err := m.Make(ctx, nil)
		if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.NotReady {
			t.Errorf("Make() during the pause = %v, want %s", err, trust.NotReady)
		}

		m.turn <- struct{}{} // the pause ends
	})
}
