package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/operate"
	verifying "github.com/hutong-project/hutong/cmd/internal/cli/verify"
)

func newMirrorCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "mirror",
		Short: "Memory, time to first verdict, throughput and delay of a mirror and its upstream",
		Long: `Starts a node with the trust lists and revocations of many provinces, and a mirror of it, as
child processes. The mirror runs in a memory cgroup, which needs root or a delegated cgroup.
Without either, the report says so.

10,000,000 events need about 3 GB in the temporary directory (TMPDIR). The files are removed at
the end.`,
		Example: "  hutong-bench mirror --events 10000000",
	}
	opts := bench.MirrorOptions{Progress: printProgress}
	c.Flags().IntVar(&opts.Lists, "lists", 31, "number of trust lists, one per province")
	c.Flags().IntVar(&opts.Anchors, "anchors", 2000, "number of anchors per list")
	c.Flags().IntVar(&opts.Events, "events", 500_000, "number of revocations in all provinces")
	c.Flags().IntVar(&opts.Followers, "followers", 100, "number of idle followers")
	c.Flags().IntVar(&opts.MemoryLimitMB, "limit-mb", 512, "memory limit of the mirror's cgroup, in millions of bytes")
	c.Flags().DurationVar(&opts.Duration, "duration", 4*time.Second, "how long to measure each rate")
	c.Flags().IntVar(&opts.HeadInterval, "head-interval", 30,
		"seconds between the heads of a province; idle costs are measured over one interval")
	return withMeasurement(c, func(ctx context.Context) (report, error) {
		executable, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}

		opts.HutongCommand = []string{executable, hutongModeArg}
		return bench.MeasureMirror(ctx, opts)
	})
}

// hutongModeArg is the first argument of the child processes of the mirror and age benchmarks.
const hutongModeArg = "hutong"

// runHutong runs hutong's own commands, so that the benchmark needs no second program. It returns
// the exit code.
func runHutong(args []string) int {
	root := cli.Root(operate.NodeCommand(), operate.DoctorCommand(), operate.BackupCommand(), verifying.Command())
	return cli.Run(root, args, os.Stdin, os.Stdout, os.Stderr)
}
