//go:build integration

package bench

import (
	"context"
	"fmt"
	"io"
	"maps"
	"testing"
	"testing/synctest"
	"time"
)

// The two builds take turns to go first. A figure that is zero or missing in a round has no ratio.
// "o" is the other build, "t" is this one, and a ratio is t/o.
func TestRunRounds(t *testing.T) {
	var order string
	newFakeRunner := func(name string, rounds ...figures) benchmarkRunner {
		return func(context.Context, []string) (f figures, _ error) {
			order += name
			f = rounds[0]
			rounds = rounds[1:]
			return f, nil
		}
	}

	pairs, err := runRounds(t.Context(), "verify", [2]benchmarkRunner{
		newFakeRunner("o",
			figures{"a": 10, "zero": 1, "rare": 1}, figures{"a": 20, "zero": 0, "rare": 1},
			figures{"a": 40, "zero": 1, "rare": 1}),
		newFakeRunner("t",
			figures{"a": 30, "zero": 1, "rare": 1}, figures{"a": 10, "zero": 1}, figures{"a": 80, "zero": 1}),
	}, CompareOptions{Rounds: 3, Progress: func(string) {}})
	if err != nil || order != "ottoot" {
		t.Fatalf("runRounds() ran %s, %v, want ottoot", order, err)
	}

	got := *pairs["a"].Ratio
	want := RatioSummary{Median: 2, Lowest: 0.5, Highest: 3}
	if got != want {
		t.Errorf("ratio of a = %v, want %v", got, want)
	}

	if pairs["zero"].Ratio != nil {
		t.Errorf("pairs[zero].Ratio = %v, want nil", pairs["zero"].Ratio)
	}

	if pairs["rare"].Ratio != nil {
		t.Errorf("pairs[rare].Ratio = %v, want nil", pairs["rare"].Ratio)
	}
}

func TestParseFigures(t *testing.T) {
	for text, want := range map[string]figures{
		`{"figures":{"a":1,"b":{"c":2}},"ratios":{"a":3}}`:                        {"a": 1, "b.c": 2, "ratios.a": 3},
		`{"bench":"federation","spreads":[{"a":1},{"a":2}],"catchups":[{"b":3}]}`: {"spreads.0.a": 1, "spreads.1.a": 2},
		`{"things":[{"name":"PDF","cpu_s":1}]}`:                                   {"things.PDF.cpu_s": 1},
		`{"bench":"verify"}`:                                                      nil,
		`Usage:`:                                                                  nil,
	} {
		if got, err := parseFigures([]byte(text)); !maps.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("parseFigures(%s) = %v, %v, want %v", text, got, err, want)
		}
	}
}

// The meter covers the bulk, the compactions and 4 s of the quiet period, whatever a build calls
// its later stages. Here the two bulk stages take 20 s and the compactions (calm_s) 2 s, for a
// million events.
func TestBulkMeter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		go func() {
			defer w.Close()
			for _, stage := range []string{
				"3 nodes, 1000000 events in batches",
				"bulk",
				"bulk, 5 of 9 events written",
				"single events",
				"memory",
			} {
				fmt.Fprintln(w, "measuring:", stage)
				time.Sleep(10 * time.Second)
			}

			fmt.Fprintln(w, "an error")
		}()

		m := bulkMeter{startCPUTimer: func() func() time.Duration {
			start := time.Now()
			return func() time.Duration { return time.Since(start) }
		}}

		messages := m.readProgress(r)
		f := figures{"calm_s": 2}
		m.addTo(f)
		if f["bulk_cpu_us_per_event"] != 20+2+4 || messages != "an error" {
			t.Errorf("figures = %v, messages %q, want 26 µs and the error", f, messages)
		}
	})
}
