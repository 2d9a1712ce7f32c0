package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/records"
)

func newRecordsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "records",
		Short: "Time and disk space that usage records and audit entries cost",
		Long: `Writes audit entries for 100,000 verdicts at 2,000 service counters, 200 per simulated second,
and measures their size. Stores and queries 180 days of usage records, and loads a cluster with
verdicts. Compares writes to PostgreSQL with psql.`,
		Example: "  hutong-bench records --json",
	}
	opts := records.Options{Progress: printProgress}
	c.Flags().
		IntVar(&opts.Rounds, "rounds", 3, "number of runs of the verdict and PostgreSQL measurements; the median is reported")
	return withMeasurement(c, func(ctx context.Context) (report, error) { return records.Measure(ctx, opts) })
}
