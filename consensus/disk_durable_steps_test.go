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
	refuses = "Open returns an error"
	ends    = "the process ends with exit code 74"
	goesOn  = "all is done in spite of it"
)

// follows returns the expected reaction when the n-th step of a kind fails.
func follows(kind string, n int) string {
	switch {
	case strings.HasPrefix(kind, "set "), kind == "store logs", kind == "truncate log":
		return ends // the content of the disk is unknown, and Raft would continue
	case strings.Contains(kind, "canary"), strings.Contains(kind, "audit.json"):
		return goesOn
	case kind == "sync data/" && n > 5: // the first five are Open's
		return goesOn // of the audit's progress
	}

	return refuses
}

func runWith(t *testing.T, i *injector) (l *diskRun) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l = newDiskRun(i)
		l.live(t.Context(), runBatches)
		time.Sleep(time.Minute)
	})

	return l
}

// Each kind of durable step fails, early and late, with and without effect. After a restart the
// node leads and has every acknowledged write.
func TestEachStepOfANodeFails(t *testing.T) {
	whole := &injector{}
	runWith(t, whole)
	for _, kind := range []string{
		"store logs", "set CurrentTerm", "set LastVoteTerm", "set LastVoteCand", "truncate log",
		"rename data/identity.json", "rename data/audit.json", "sync data/audit.json.new", "sync data/next-canary",
	} {
		if whole.steps[kind] == 0 {
			t.Errorf("a whole run has no step %q: the test shows nothing of it", kind)
		}
	}

	for kind, times := range whole.steps {
		for n := 1; n <= times; n++ {
			if !tier.Long && (n == 3 || (n == 2 && follows(kind, n) != ends)) {
				n = times // or near the end, since runs differ in length
			}

			for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
				failOneStep(t, kind, n, fault, n < times)
			}
		}
	}
}

func failOneStep(t *testing.T, kind string, n int, fault consensustest.Fault, must bool) {
	t.Helper()
	what := fmt.Sprintf("%s, number %d, %s", kind, n, fault)
	l := runWith(t, &injector{kind: kind, at: n, fault: fault})
	if l.i.hit == "" {
		if must {
			t.Errorf("%s: it was not reached", what)
		}

		return
	}

	got := goesOn
	switch {
	case l.code != 0:
		got = fmt.Sprint("the process ends with exit code ", l.code)
	case !l.opened.Load():
		got = refuses
	case l.left.acked != runBatches:
		got = fmt.Sprint("it stops after batch ", l.left.acked)
	}

	if want := follows(kind, n); got != want {
		t.Errorf("%s: %s, want: %s", what, got, want)
	}

	l.left.check(t, what, l.world)
}

// A reserve that cannot be created does not stop the node, and a partial one is recreated.
func TestReserveThatCannotBeHeld(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node")
	cfg := onDisk(t, consensustest.NewWorld(), dir)
	cfg.ReserveBytes = 1 << 20
	reserve := filepath.Join(dir, disk.ReserveFile)
	for what, place := range map[string]func() error{
		"half made": func() error { return os.WriteFile(reserve, make([]byte, 1000), 0o600) },
		"not to move": func() error {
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
			err = place()
		}

		if err != nil {
			t.Fatal(err)
		}

		r, err = Open(cfg)
		if err != nil {
			t.Fatalf("Open() with a reserve that is %s = %v", what, err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		waitLeader(t, ctx, r)
		held := func() bool {
			info, err := os.Stat(reserve)
			return err == nil && info.Size() == cfg.ReserveBytes && info.Mode().IsRegular()
		}

		for what == "half made" && !held() && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}

		if want := what == "half made"; held() != want {
			t.Errorf("a reserve that was %s is held: %v, want %v", what, held(), want)
		}

		cancel()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
}
