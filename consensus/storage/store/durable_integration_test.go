//go:build integration

package store

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// A workload commits entries to a store and restores an archive into it. In run k, its k-th disk
// operation fails, before or after taking effect, and the power is then lost. The reopened store
// has every entry that was synced, and no partial one.
func TestEachStepFails(t *testing.T) {
	archive := newSampleArchive(t)
	for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
		checker := &crashChecker{t: t}
		failureCount := 0
		exitCount := 0
		for k := 1; ; k++ {
			run := newDiskRun(archive, func(run *diskRun, op consensustest.Op) consensustest.Fault {
				run.mu.Lock()
				defer run.mu.Unlock()

				if op.Sequence != k {
					return consensustest.NoFault
				}

				run.op = op
				return fault
			})

			clones := run.runUntilExit()
			if run.op.Sequence == 0 {
				break // the run has fewer than k operations
			}

			failureCount++
			select {
			case <-run.exited:
				exitCount++
			default:
			}

			checker.assertRecoverable(fmt.Sprintf("%s %s", run.op, fault), clones, run.durableIndex)
		}

		checker.assertAllOutcomesSeen()
		if failureCount < 50 {
			t.Errorf("%s: number of failed operations = %d, want at least 50", fault, failureCount)
		}

		if exitCount == 0 || exitCount == failureCount {
			t.Errorf("%s: %d of %d failures ended the process, want some but not all", fault, exitCount, failureCount)
		}
	}
}
