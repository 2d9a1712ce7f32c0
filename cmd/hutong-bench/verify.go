package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func verify() *cobra.Command {
	var (
		duration time.Duration
		format   string
		plot     string
		growth   bench.GrowthOptions
	)
	c := &cobra.Command{
		Use:   "verify",
		Short: "Verdicts a second, in the process and over HTTP, beside raw SM2 verifications",
		Long: `Verdicts on codes, in the process and over HTTP, beside raw SM2 verifications; and for each format verdicts
beside the sum of what they cannot avoid: SM2, SM3 and unpacking. --format measures the latter alone, for one
format or, with all, for each. --issuers and --events, which take lists, measure instead how the cost of a
verdict grows with them; 100,000,000 made-up events take about 7 GB below the temporary folder (TMPDIR).`,
		Example: "  hutong-bench verify --issuers 1,8,64,256,1000 --events 10000,1000000,100000000 --plot growth.svg",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if duration < 100*time.Millisecond || duration > time.Hour {
				return fmt.Errorf("--duration %s, want 100ms to 1h", duration)
			}
			if len(growth.Issuers)+len(growth.Events) > 0 {
				growth.Duration, growth.Progress = duration, tell
				r, err := measureGrowth(c.Context(), growth, plot)
				if err != nil {
					return err
				}
				return emit(c, r)
			}
			var r *bench.VerifyReport
			var err error
			switch {
			case format == "":
				r, err = bench.Verify(c.Context(), duration)
			case format == "all":
				r, err = bench.VerifyFormats(c.Context(), duration, bench.Formats)
			case slices.Contains(bench.Formats, format):
				r, err = bench.VerifyFormats(c.Context(), duration, []string{format})
			default:
				return fmt.Errorf("--format %q, want %s or all", format, strings.Join(bench.Formats, ", "))
			}
			if err != nil {
				return err
			}
			return emit(c, r)
		},
	}
	c.Flags().DurationVar(&duration, "duration", 3*time.Second, "how long to measure each thing")
	c.Flags().StringVar(&format, "format", "", "measure by format alone: qr, sd-jwt, ofd or all")
	c.Flags().IntSliceVar(&growth.Issuers, "issuers", nil, "numbers of issuers to measure, up to 1000")
	c.Flags().IntSliceVar(&growth.Events, "events", nil, "numbers of status events to measure, 1000 to 200000000")
	c.Flags().StringVar(&plot, "plot", "", "with --issuers or --events: write an SVG with diagrams of that to this file")
	return c
}

func measureGrowth(ctx context.Context, o bench.GrowthOptions, plot string) (*bench.GrowthReport, error) {
	for _, n := range o.Issuers {
		if n < 1 || n > bench.MaxIssuers {
			return nil, fmt.Errorf("--issuers %d, want 1 to %d", n, bench.MaxIssuers)
		}
	}
	for _, n := range o.Events {
		if n < 1000 || n > bench.MaxGrowth {
			return nil, fmt.Errorf("--events %d, want 1000 to %d", n, bench.MaxGrowth)
		}
	}
	r, err := bench.Growth(ctx, o)
	if err != nil {
		return nil, err
	}
	return r, writePlot(plot, r)
}
