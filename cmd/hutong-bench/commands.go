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
