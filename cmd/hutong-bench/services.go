package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func newServicesCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "services",
		Short: "Identity checks, searches, uploads, and files that share a slow link",
		Long: `Starts two single-node provinces in this process, on a simulated network without packet loss.
One has a simulated licence store, and the other an office. The office runs identity checks and
searches from 150 callers, and uploads sealed files of 1.3 MB from 128 threads. Its clerks then
fetch such files over a slow link, while identity checks and revocations are timed.`,
		Example: "  hutong-bench services --max-calls 256",
	}
	opts := bench.ServicesOptions{Progress: printProgress}
	c.Flags().DurationVar(&opts.Duration, "duration", 20*time.Second, "how long to measure each workload")
	c.Flags().DurationVar(&opts.StoreTime, "store-time", 400*time.Millisecond, "response time of the store")
	c.Flags().IntVar(&opts.MaxCalls, "max-calls", 0, "maxCalls of the store (default: the node's)")
	c.Flags().IntSliceVar(&opts.ClerkCounts, "clerks", []int{8, 48}, "numbers of clerks who fetch files at once")
	c.Flags().IntVar(&opts.LinkMbits, "link-mbits", 10, "speed of the link that the files cross, in Mbit/s")
	return withMeasurement(c, func(ctx context.Context) (report, error) { return bench.MeasureServices(ctx, opts) })
}
