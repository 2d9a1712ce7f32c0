package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/records"
)

func newRecordsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "records",
		Short: "The cost of what a node keeps of each check",
		Long: `Writes the audit entries of 100,000 verdicts for 2,000 service counters, 200 in each simulated second, and measures the files.
Stores and queries 180 days of records of use, and loads a cluster with verdicts. Writes to PostgreSQL, in turns with psql.`,
		Example: "  hutong-bench records --json",
	}
	opts := records.Options{Progress: printProgress}
	c.Flags().IntVar(&opts.Rounds, "rounds", 3, "turns of the verdicts and of PostgreSQL; the median counts")
	return withMeasurement(c, func(ctx context.Context) (report, error) { return records.Measure(ctx, opts) })
}
