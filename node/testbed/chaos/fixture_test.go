//go:build e2e || release

package chaos

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	hutong "github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/netlab"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

var (
	long             = flag.Duration("chaos.long", 0, "run for this long, one seed after the other (with -timeout 0)")
	seed             = flag.Uint64("chaos.seed", 1, "the first seed")
	requireAllFaults = flag.Bool("chaos.cuts", os.Getenv("CI") != "",
		"fail where the network cannot be cut or a disk not be filled or slowed, instead of skipping those faults")
)

const (
	shortRun    = 20 * time.Second
	shortFaults = 25
	longRun     = 25 * time.Second
	longFaults  = 20
)

// TestMain runs a node with an adjustable clock if the test binary is started with `node run
// --config FILE`.
func TestMain(m *testing.M) {
	if len(os.Args) == 5 && os.Args[1] == "node" && os.Args[2] == "run" {
		os.Exit(runNode(os.Args[4]))
	}

	os.Exit(m.Run())
}

func runNode(file string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	cfg, err := config.Load(file)
	if err == nil {
		var n *hutong.Node
		clock := func() time.Time { return time.Now().Add(ClockOffset(file)) }
		n, err = hutong.OpenWithEnvironment(
			hutong.Environment{Clock: clock},
			cfg,
			slog.New(slog.NewJSONHandler(os.Stderr, nil)).With("node", cfg.Node),
		)
		if err == nil {
			err = n.Run(ctx)
		}
	}

	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		if stop := (*consensus.StopError)(nil); errors.As(err, &stop) { // same exit code as hutong
			return stop.Code
		}

		return 1
	}

	return 0
}

// assertConsistentUnderFaults runs real processes under faults, with one seed after the other:
// shortRuns times, or for the time of -chaos.long. It returns the number of faults, and whether the
// machine supports every kind.
func assertConsistentUnderFaults(t *testing.T, shortRuns int) (total int, allKinds bool) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	o := Options{
		Binary:      tier.HutongBinary(t),
		Seed:        *seed,
		Duration:    shortRun,
		MinFaults:   shortFaults,
		DenseFaults: true,
	}
	if *long > 0 {
		o.Duration = longRun
		o.MinFaults = longFaults
		o.DenseFaults = false
	}

	o.NetworkFaults = isFaultSupported(t, "CUT THE NETWORK", tryLab)
	o.FullDisk = isFaultSupported(t, "FILL A DISK", tryMount)
	slowDisks := isFaultSupported(t, "SLOW A DISK", tryTrace)
	start := time.Now()
	for runs := 0; (*long > 0 && time.Since(start) < *long) || (*long == 0 && runs < shortRuns); runs++ {
		dir, err := os.MkdirTemp("", "hutong-chaos-")
		if err != nil {
			t.Fatal(err)
		}

		o.Dir = dir
		if *long > 0 {
			o.DenseFaults = o.Seed/4%2 == 1
		}

		o.ClockJumpBinary = ""
		o.Liar = o.Seed%4 == 2
		o.Restore = o.Seed%4 == 3
		o.SlowDisk = slowDisks && o.Seed%2 == 0
		if o.Seed%4 == 1 {
			o.ClockJumpBinary = self
		}

		report, err := Run(t.Context(), o)
		t.Log(report)
		total += report.TotalFaults()
		if err != nil {
			t.Errorf("seed %d (files and logs remain in %s): %v", o.Seed, dir, err)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}

		o.Seed++
	}

	t.Logf("%d faults in %s", total, time.Since(start).Round(time.Second))
	return total, o.NetworkFaults && o.FullDisk && slowDisks
}

// isFaultSupported reports whether this machine supports a kind of fault, and logs the reason if it
// does not.
func isFaultSupported(t *testing.T, what string, try func(*testing.T) error) bool {
	t.Helper()
	err := try(t)
	if err != nil && *requireAllFaults {
		t.Fatal(err)
	}

	if err != nil {
		t.Logf("THESE RUNS DO NOT %s: %v", what, err)
	}

	return err == nil
}

func tryLab(*testing.T) error {
	lab, err := netlab.New(1)
	if err != nil {
		return err
	}

	return lab.Close()
}

func tryMount(t *testing.T) error {
	unmount, err := netlab.MountSmallDisk(t.TempDir(), smallDiskBytes)
	if err != nil {
		return err
	}

	return unmount()
}

func tryTrace(*testing.T) error {
	if out, err := exec.Command("strace", "-e", "trace=none", "true").CombinedOutput(); err != nil {
		return fmt.Errorf("running strace: %w %s", err, out)
	}

	return nil
}
