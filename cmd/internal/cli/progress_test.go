//go:build integration

package cli

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

// Without a terminal, progress is a plain line that appears only after ten seconds, and never with
// JSON output.
func TestProgressWithoutTerminal(t *testing.T) {
	for name, test := range map[string]struct {
		flags string
		bytes bool
		done  []uint64 // reported at intervals of five seconds
		total uint64
		want  string
	}{
		"quick work":    {done: []uint64{0, 9}, total: 9},
		"JSON":          {flags: "-o json", done: []uint64{0, 1, 2}, total: 9},
		"slow rate":     {done: []uint64{0, 1, 5, 6}, total: 50, want: "verifying: 5/50, 0.5/s, 0:01:30 left\n"},
		"unknown total": {done: []uint64{0, 1, 200}, want: "verifying: 200, 20/s\n"},
		"stalled":       {done: []uint64{3, 3, 3}, total: 9, want: "verifying: 3/9\n"},
		"second pass":   {done: []uint64{9, 0, 5}, total: 9, want: "verifying: 5/9, 1/s, 0:00:04 left\n"},
		"bytes":         {bytes: true, done: []uint64{0, 1, 20 << 20}, want: "verifying: 20.0 MiB, 2.0 MiB/s\n"},
		"Chinese":       {flags: "--lang zh", done: []uint64{0, 1, 10}, total: 20, want: "剩余 0:00:10\n"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var stderr strings.Builder
				c := Command("work", cobra.NoArgs, "")
				Root(c).SetErr(&stderr)
				if err := c.ParseFlags(strings.Fields("--lang en " + test.flags)); err != nil {
					t.Fatal(err)
				}

				progress := NewProgress(c)
				report := progress.TrackItems(phrase.New("verifying"))
				if test.bytes {
					report = progress.TrackBytes(phrase.New("verifying"))
				}

				for _, done := range test.done {
					report(done, test.total)
					time.Sleep(5 * time.Second)
				}

				progress.Stop()
				got := stderr.String()
				if !strings.HasSuffix(got, test.want) || strings.Count(got, "\n") != strings.Count(test.want, "\n") {
					t.Errorf("standard error = %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestProgressBarKeepsOutputIntact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var screen strings.Builder
		progress := &Progress{out: i18n.EN.NewPrinter(&screen), isTerminal: true}
		out := &lineWriter{progress: progress, out: &screen}
		report := progress.TrackItems(phrase.New("verifying"))

		for done := range uint64(3) {
			report(done, 4)
			fmt.Fprint(out, "result ")
			time.Sleep(time.Second)
			fmt.Fprintln(out, done)
		}

		progress.Stop()
		for _, want := range []string{"verifying [==", "2/4, 1/s, 0:00:02 left", "result 1\n", "result 2\n"} {
			if !strings.Contains(screen.String(), want) {
				t.Errorf("screen = %q, want it to contain %q", screen.String(), want)
			}
		}
	})
}
