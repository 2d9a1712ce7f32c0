package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
	hutong "github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
)

func newVerifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "verify",
		Short: "Verdicts per second, in process and over HTTP, compared with raw SM2 verifications",
		Long: `Measures verdicts on codes, in process and over HTTP, against raw SM2 verifications. It then
measures each format against the work that no verdict can avoid: SM2, SM3 and decompression.
--format runs only the second part. With --issuers or --events, it instead measures how the
cost of a verdict grows with those numbers.

100,000,000 generated events need about 7 GB in the temporary directory (TMPDIR).`,
		Example: "  hutong-bench verify --issuers 1,8,64,256,1000 --events 10000,1000000,100000000",
	}
	opts := bench.GrowthOptions{Progress: printProgress}
	c.Flags().DurationVar(&opts.Duration, "duration", 3*time.Second, "how long to measure each workload")
	format := c.Flags().String("format", "", "run only the per-format measurements: qr, ofd, pdf or all")
	c.Flags().IntSliceVar(&opts.IssuerCounts, "issuers", nil, "numbers of issuers to measure, up to 1000")
	c.Flags().IntSliceVar(&opts.EventCounts, "events", nil, "numbers of status events to measure, 1000 to 1000000000")
	return withMeasurement(c, func(ctx context.Context) (report, error) {
		if opts.Duration < 100*time.Millisecond || opts.Duration > time.Hour {
			return nil, fmt.Errorf("--duration is %s, must be between 100ms and 1h", opts.Duration)
		}

		if len(opts.IssuerCounts)+len(opts.EventCounts) > 0 {
			return bench.MeasureGrowth(ctx, opts)
		}

		return bench.MeasureVerification(ctx, opts.Duration, *format)
	})
}

func newRegistryCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "registry",
		Short: "Writes, lookups, memory, disk usage and restart time of a cluster of three processes",
		Long: `Starts three nodes of a province as child processes with TCP on loopback, and writes events
over HTTP. As a baseline, it times a 4 KiB append with fsync on the same disk. Progress goes to
standard error.

1,000,000 events need about 0.6 GB in the temporary directory (TMPDIR). The files are removed
at the end.`,
	}
	opts := bench.RegistryOptions{Progress: printProgress}
	c.Flags().IntVar(&opts.Events, "events", 10_000, "number of events to write in bulk batches")
	return withMeasurement(c, func(ctx context.Context) (_ report, err error) {
		if opts.Binary, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}

		return bench.MeasureRegistry(ctx, opts)
	})
}

func newFederationCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "federation",
		Short: "Propagation of revocations, bytes on the wire, catch-up and memory",
		Long: `Starts single-node provinces in this process, with TCP on loopback. It times revocations from
the receipt to the last node's verdict, idle and at 1,000 events per second nationwide, and
measures the traffic and CPU time per event. It then compares a province's catch-up rate with
its own write rate.

With --link-mbits or --latency, the provinces use a simulated network without packet loss.

1,000,000 events need about 2 GB in the temporary directory (TMPDIR). The files are removed at
the end.`,
		Example: "  hutong-bench federation --provinces 4,8,16,34 --events 1000000,5000000",
	}
	opts := bench.FederationOptions{Progress: printProgress}
	c.Flags().IntSliceVar(&opts.ProvinceCounts, "provinces", []int{8}, "numbers of provinces to measure, up to 34")
	c.Flags().IntVar(&opts.Samples, "samples", 40, "number of revocations to time, idle and again under load")
	c.Flags().IntSliceVar(&opts.EventCounts, "events", []int{100_000}, "numbers of events to catch up with")
	c.Flags().IntVar(&opts.SingleEvents, "singles", 2_000, "number of single events to catch up with")
	c.Flags().IntVar(&opts.CacheMiB, "cache-mib", 0,
		"disk.cacheMiB during the catch-up; a small cache exposes other memory growth (default: the node's)")
	c.Flags().IntVar(&opts.LinkMbits, "link-mbits", 0, "speed of each province's link, in Mbit/s (default: no limit)")
	c.Flags().DurationVar(&opts.Latency, "latency", 0, "one-way delay between two provinces")
	overloadDuration := c.Flags().Duration("overload", 0,
		"run an overload test instead: offer twice the measured capacity for this long, and time revocations and recovery")
	batchSize := c.Flags().Int("batch", 32, "with --overload: number of events in each batch of the load")
	c.MarkFlagsMutuallyExclusive("overload", "link-mbits")
	c.MarkFlagsMutuallyExclusive("overload", "latency")
	return withMeasurement(c, func(ctx context.Context) (report, error) {
		if *overloadDuration != 0 {
			return bench.MeasureOverload(ctx, bench.OverloadOptions{
				ProvinceCounts: opts.ProvinceCounts,
				Duration:       *overloadDuration,
				BatchSize:      *batchSize,
				Progress:       printProgress,
			})
		}

		return bench.MeasureFederation(ctx, opts)
	})
}

func newHostileCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "hostile",
		Short: "CPU time of the most expensive inputs, and the delay that they cause",
		Long: `Starts three nodes as registry does, and sends them the most expensive input of each kind that
this program can build. It prints the CPU time of one input, and the longest latency of a
revocation and of a verification while two inputs are in flight. It runs for at most three
minutes.`,
	}
	return withMeasurement(c, func(ctx context.Context) (report, error) {
		binary, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}

		return bench.MeasureHostile(ctx, binary, printProgress)
	})
}

// newNodeCommand returns the command with which the registry and hostile benchmarks start their
// child processes. It works like `hutong node run`.
func newNodeCommand() *cobra.Command {
	c := &cobra.Command{Use: "node run", Hidden: true, Args: cobra.ExactArgs(1)}
	configFile := c.Flags().String("config", "", "the node's configuration (YAML)")
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, err := config.Load(*configFile)
		if err != nil {
			return err
		}

		return hutong.Run(
			c.Context(),
			cfg,
			slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
			nil,
		)
	}

	return c
}
