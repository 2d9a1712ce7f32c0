//go:build integration

package soak

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"
)

var (
	provinceCount  = flag.Int("soak.provinces", 3, "number of provinces, 3 to 5")
	dayCount       = flag.Int("soak.days", 0, "number of simulated days, 40 to 700; 0 skips the soak test")
	minDayDuration = flag.Duration("soak.day", 0, "minimum real time per simulated day")
	verifyRate     = flag.Int("soak.rate", 100, "verifications per real second")
	eventsPerDay   = flag.Int("soak.events", 100, "revocations in each province on a working day")
)

// TestMain lets the test binary run as a node, because the real program has no simulated clock.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != NodeCommand {
		os.Exit(m.Run())
	}

	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	if err := Serve(ctx, os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// TestSoak fails on a wrong verdict, on an expiry, and on a resource that grows too much. A failed
// run keeps its logs and profiles in the temporary directory.
func TestSoak(t *testing.T) {
	if *dayCount == 0 {
		t.Skip("the soak test takes minutes; run it with -soak.days 40")
	}

	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	report, err := Run(t.Context(), Options{
		Binary:         binary,
		Dir:            newDirKeptOnFailure(t),
		Provinces:      *provinceCount,
		Days:           *dayCount,
		MinDayDuration: *minDayDuration,
		VerifyRate:     *verifyRate,
		EventsPerDay:   *eventsPerDay,
		Progress:       func(stage string) { t.Log(time.Now().Format(time.TimeOnly), stage) },
	})
	if err != nil {
		t.Fatal(err)
	}

	report.Print(t.Output())
	if err := report.Err(); err != nil {
		t.Error(err)
	}
}

func newDirKeptOnFailure(t *testing.T) string {
	dir, err := os.MkdirTemp("", "hutong-soak-")
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if t.Failed() {
			t.Log("logs and profiles are in", dir)
			return
		}

		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})

	return dir
}
