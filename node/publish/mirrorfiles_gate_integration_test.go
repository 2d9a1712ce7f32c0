//go:build integration

package publish_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/federation/files/filestest"
)

// A one-way file gate loses, repeats, delays and truncates files while the outer registry gets
// revocations and a new trust list. The inner registry still catches up.
func TestEveryFaultOfAGateHeals(t *testing.T) {
	for name, c := range map[string]struct {
		gate   filestest.GateConfig
		within time.Duration
	}{
		"no fault": {filestest.GateConfig{}, 3 * time.Second},
		"all faults": {
			filestest.GateConfig{Seed: 1, LossRate: 0.15, RepeatRate: 0.3, DelayRate: 0.3, TruncateRate: 0.15},
			30 * time.Minute,
		},
		"and moves": {
			filestest.GateConfig{
				Seed:         2,
				LossRate:     0.15,
				RepeatRate:   0.3,
				DelayRate:    0.3,
				TruncateRate: 0.15,
				MovesFiles:   true,
			},
			30 * time.Minute,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newGateFixture(t)
				f.runInBackground(f.newOuterWriter(defaultResendRate).Run)
				g, stop := f.startGate(c.gate)
				f.runInBackground(f.newInnerFollower(files.NewDirectory(f.innerDir)).Run)
				for i := range 20 {
					if i == 10 {
						f.province.NextList(nil)
					}

					f.appendRevocations(1 + i%3)
					time.Sleep(2 * time.Second)
				}

				f.waitForInnerToCatchUp(c.within)
				stop()
				if n := g.Counts(); c.gate.LossRate > 0 && min(n.Lost, n.Repeated, n.Delayed, n.Truncated) == 0 {
					t.Errorf("the gate made the faults %+v, want each", n)
				}
			})
		})
	}
}
