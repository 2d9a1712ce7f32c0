//go:build integration

package packs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
)

func TestMakerPausesAfterWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(Config{})
		m.turnCh <- struct{}{}
		m.releaseTurnAfterPause(time.Now().Add(-time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()

		_, err := m.Make(ctx, nil)
		if !errors.Is(err, state.ErrBusy) {
			t.Errorf("Make() during the pause = %v, want %s", err, state.ErrBusy)
		}

		m.turnCh <- struct{}{} // the pause ends
	})
}
