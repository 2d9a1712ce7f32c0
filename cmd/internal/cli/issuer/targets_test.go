//go:build integration

package issuer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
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
