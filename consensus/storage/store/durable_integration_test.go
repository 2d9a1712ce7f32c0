//go:build integration

package store

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// Each disk operation fails once, with and without taking effect. After a crash the store has all
// durable entries and no partial ones.
func TestEachStepFails(t *testing.T) {
	archive := runArchiveBytes(t)
	for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
		c := &checker{t: t}
		hits := 0
		ended := 0
		for k := 1; ; k++ {
			l := newDiskRun(archive, func(l *diskRun, op consensustest.Op) consensustest.Fault {
				l.mu.Lock()
				defer l.mu.Unlock()

				if op.Sequence != k {
					return consensustest.NoFault
				}

				l.op = op
				return fault
			})

			clones := l.run()
			if l.op.Sequence == 0 {
				break // the run has fewer than k operations
			}

			hits++
			select {
			case <-l.dead:
				ended++
			default:
			}

			c.check(fmt.Sprintf("%s %s", l.op, fault), clones, l.promised)
		}

		c.enough()
		if hits < 50 {
			t.Errorf("%s: number of failed operations = %d, want at least 50", fault, hits)
		}

		if ended == 0 || ended == hits {
			t.Errorf("%s: %d of %d failures ended the process, want some but not all", fault, ended, hits)
		}
	}
}
