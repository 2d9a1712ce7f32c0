//go:build integration

package consensus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A node's reactions to a failed durable step.
const (
	reactionOpenFails = "Open returns an error"
	reactionExit      = "the process ends with exit code 74"
	reactionContinue  = "all is done in spite of it"
	reactionStopEarly = "it stops after batch 0"
)

// expectedReaction returns the expected reaction when the n-th step of a kind fails.
func expectedReaction(kind string, n int) string {
	switch {
	case strings.HasPrefix(kind, "set "), kind == "store logs", kind == "truncate log":
		return reactionExit // the content of the disk is unknown, and Raft would continue
	case strings.Contains(kind, "canary"), strings.Contains(kind, "audit.json"):
		return reactionContinue
	case strings.Contains(kind, "identity.json") && n == 3, kind == "sync data/" && n == 6:
		return reactionStopEarly // the earlier ones are Open's; this one records the cluster version
	}

	return reactionOpenFails
}

func runNodeWithFaults(t *testing.T, i *faultInjector) (run *diskRun) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		run = newDiskRun(i)
		run.runNode(t.Context(), batchesPerRun)
		time.Sleep(time.Minute)
	})

	return run
}

// A node starts and appends batches while one disk operation fails, before or after taking effect.
// A failure in Raft's log or vote must exit the process, one in the disk probe or the audit's
// progress file must be tolerated, and any other must fail Open or stop the node before its first
// write. After a restart the node has every acknowledged write.
func TestEachStepOfANodeFails(t *testing.T) {
	faultless := &faultInjector{}
	runNodeWithFaults(t, faultless)
	for _, kind := range []string{
		"store logs", "set CurrentTerm", "set LastVoteTerm", "set LastVoteCand", "truncate log",
		"rename data/identity.json", "rename data/audit.json", "sync data/audit.json.new", "sync data/next-canary",
		"sync data/ for audit.json",
	} {
		if faultless.stepCounts[kind] == 0 {
			t.Errorf("a whole run has no step %q: the test shows nothing of it", kind)
		}
	}

	for kind, times := range faultless.stepCounts {
		for n := 1; n <= times; n++ {
			if !tier.Long && (n == 3 || (n == 2 && expectedReaction(kind, n) != reactionExit)) {
				n = times // or near the end, since runs differ in length
			}

			for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
				mustBeReached := n < times
				what := fmt.Sprintf("%s, number %d, %s", kind, n, fault)
				run := runNodeWithFaults(t, &faultInjector{kind: kind, occurrence: n, fault: fault})
				if run.injector.failedStep == "" {
					if mustBeReached {
						t.Errorf("%s: it was not reached", what)
					}

					continue
				}

				if got, want := run.observedReaction(), expectedReaction(kind, n); got != want {
					t.Errorf("%s: %s, want: %s", what, got, want)
				}

				run.image.assertRecovers(t, what, run.world)
			}
		}
	}
}

// observedReaction describes how the node reacted to its failed step.
func (run *diskRun) observedReaction() string {
	switch {
	case run.exitCode != 0:
		return fmt.Sprint("the process ends with exit code ", run.exitCode)
	case !run.opened.Load():
		return reactionOpenFails
	case run.image.acked != batchesPerRun:
		return fmt.Sprint("it stops after batch ", run.image.acked)
	}

	return reactionContinue
}

// The reserve is a file that sets disk space aside. A node recreates a partial one, and still
// becomes leader if a directory is in its place.
func TestReserveThatCannotBeHeld(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node")
	cfg := newDiskConfig(t, consensustest.NewWorld(), dir)
	cfg.ReserveBytes = 1 << 20
	reserve := filepath.Join(dir, disk.ReserveFile)
	for what, createReserve := range map[string]func() error{
		"half made": func() error { return os.WriteFile(reserve, make([]byte, 1000), 0o600) },
		"blocked by a directory": func() error {
			return errors.Join(os.RemoveAll(reserve), os.MkdirAll(filepath.Join(reserve, "x"), 0o700))
		},
	} {
		if err := errors.Join(os.RemoveAll(reserve), os.MkdirAll(dir, 0o700)); err != nil {
			t.Fatal(err)
		}

		r, err := Open(cfg) // creates the directory the first time
		if err == nil {
			err = r.Close()
		}

		if err = errors.Join(err, os.RemoveAll(reserve)); err == nil {
			err = createReserve()
		}

		if err != nil {
			t.Fatal(err)
		}

		r, err = Open(cfg)
		if err != nil {
			t.Fatalf("Open() with a reserve that is %s = %v", what, err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		waitForLeadership(t, ctx, r)
		isReserveComplete := func() bool {
			info, err := os.Stat(reserve)
			return err == nil && info.Size() == cfg.ReserveBytes && info.Mode().IsRegular()
		}

		for what == "half made" && !isReserveComplete() && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}

		if want := what == "half made"; isReserveComplete() != want {
			t.Errorf("a reserve that was %s is held: %v, want %v", what, isReserveComplete(), want)
		}

		cancel()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
}
