package files

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust/progress"
)

func TestOnlyTheLongestTurnIsExtendedByProgress(t *testing.T) {
	for _, c := range []struct {
		turn, timePerStep time.Duration
		wantExtended      bool
	}{
		{maxSourceTimeout, overtimeStepTimeout / 2, true},
		{maxSourceTimeout, 2 * overtimeStepTimeout, false},
		{maxSourceTimeout / 2, overtimeStepTimeout / 2, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			job := &syncJob{provinceSync: &provinceSync{sourceTimeout: c.turn}}
			ctx, cancel := job.limitTurn(t.Context())
			defer cancel()

			for range 2 * maxSourceTimeout / c.timePerStep {
				time.Sleep(c.timePerStep)
				progress.FromContext(ctx).Add(progress.Step)
			}

			if isExtended := ctx.Err() == nil; isExtended != c.wantExtended {
				t.Errorf("a turn of %s with a step every %s is extended: %t, want %t",
					c.turn, c.timePerStep, isExtended, c.wantExtended)
			}
		})
	}
}
