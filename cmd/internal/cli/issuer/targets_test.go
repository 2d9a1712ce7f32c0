//go:build integration

package issuer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The connection breaks on the second of three groups. The first group is reported as affirmed, the
// second as not confirmed, and the third as not started.
func TestBrokenConnectionKeepsOnlyConfirmedResults(t *testing.T) {
	var targets []*target
	for i := range 2*targetsPerGroup + 7 {
		e := statuslog.Event{Kind: statuslog.KindIssuance, Subject: trust.Subject{byte(i), byte(i >> 8)}}
		targets = append(
			targets,
			&target{argument: fmt.Sprint(i, ".ofd"), statedEvent: e, events: []statuslog.Event{e}},
		)
	}

	batches := 0
	send := func(context.Context, []statuslog.Event) (*pushResult, error) {
		batches++
		if batches > 1 {
			return nil, io.ErrUnexpectedEOF
		}

		return new(pushResult), nil
	}

	var err error
	c := cli.Command("affirm", cobra.NoArgs, "Affirm")
	j := targetJob{
		cmd:        c,
		isBulk:     true,
		readTarget: func(*target) error { return nil },
		applyGroup: func(group []*target) error { return sendBatches(t.Context(), group, send) },
	}
	cli.SetAction(c, func([]string) error {
		err = j.run(targets, cli.NewProgress(c))
		return err
	})

	var out strings.Builder
	code := clitest.Run(c, []string{"affirm"}, strings.NewReader(""), &out, &out)
	if code != cli.ExitCouldNotRun {
		t.Errorf("exit code = %d, want %d", code, cli.ExitCouldNotRun)
	}

	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("err = %v, want %v", err, io.ErrUnexpectedEOF)
	}

	if batches != 2 {
		t.Errorf("batches = %v, want 2", batches)
	}

	for text, want := range map[string]int{
		".ofd: affirmed":      targetsPerGroup,
		".ofd: NOT CONFIRMED": targetsPerGroup,
		"not started: 7":      1,
	} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("the output has %q %d times, want %d", text, got, want)
		}
	}
}

// Every target is read once, before its group is handed on. After the caller has stopped, only the
// group that was read ahead has been read in vain.
func TestReadGroups(t *testing.T) {
	for name, c := range map[string]struct {
		targetCount, groupsToTake, wantYielded, wantRead int
	}{
		"one file":          {1, 9, 1, 1},
		"one full group":    {targetsPerGroup, 9, targetsPerGroup, targetsPerGroup},
		"a last, short one": {2*targetsPerGroup + 7, 9, 2*targetsPerGroup + 7, 2*targetsPerGroup + 7},
		"the caller stops":  {4 * targetsPerGroup, 1, targetsPerGroup, 2 * targetsPerGroup},
	} {
		var readCount atomic.Int64
		j := targetJob{readTarget: func(t *target) error {
			readCount.Add(1)
			t.cachedContent = t.argument
			return nil
		}}

		var targets []*target
		for i := range c.targetCount {
			targets = append(targets, &target{argument: fmt.Sprint(i)})
		}

		var yieldedCount, groupCount int
		var lastProgress uint64
		for group := range j.readGroups(targets, func(done, _ uint64) { lastProgress = done }) {
			for _, got := range group {
				if want := fmt.Sprint(yieldedCount); got.cachedContent != want {
					t.Fatalf("%s: the content of target %d = %q, want %q", name, yieldedCount, got.cachedContent, want)
				}

				yieldedCount++
			}

			groupCount++
			if groupCount == c.groupsToTake {
				break
			}
		}

		if yieldedCount != c.wantYielded {
			t.Errorf("%s: targets yielded = %d, want %d", name, yieldedCount, c.wantYielded)
		}

		if got := int(readCount.Load()); got != c.wantRead {
			t.Errorf("%s: targets read = %d, want %d", name, got, c.wantRead)
		}

		if int(lastProgress) != c.wantRead {
			t.Errorf("%s: progress = %d, want %d", name, lastProgress, c.wantRead)
		}
	}
}
