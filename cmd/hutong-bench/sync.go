package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/issuer"
)

func newSyncCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "sync",
		Short: "Connector performance: first load from PostgreSQL, propagation of a change, memory of a comparison, and loading PDFs",
		Long: `Starts PostgreSQL, a province of three nodes with the rate limit of configs/node.yaml, and a
second province. "hutong issuer sync" runs as a separate process. Every row of the first load
has an adverse status, so each needs an event.

10,000,000 rows need about 6 GB in the temporary directory (TMPDIR). The files are removed at
the end.`,
	}
	opts := bench.SyncOptions{Progress: printProgress}
	c.Flags().IntVar(&opts.Rows, "rows", 1_000_000, "number of rows in the first load")
	c.Flags().IntVar(&opts.CompareRows, "compare-rows", 10_000_000, "number of rows in the comparison")
	c.Flags().IntVar(&opts.Samples, "samples", 10, "number of changes to time")
	c.Flags().IntVar(&opts.Files, "files", 400, "number of sealed PDFs of 1.3 MB to load")
	return withMeasurement(c, func(ctx context.Context) (_ report, err error) {
		if opts.Binary, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}

		return bench.MeasureSync(ctx, opts)
	})
}

// newIssuerCommand returns the command with which the sync benchmark starts its child processes. It
// runs `hutong issuer`.
func newIssuerCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "issuer",
		Hidden:             true,
		DisableFlagParsing: true,
		Run: func(_ *cobra.Command, args []string) {
			os.Exit(cli.Run(
				cli.Root(issuer.Command()),
				append([]string{"issuer"}, args...),
				os.Stdin,
				os.Stdout,
				os.Stderr,
			))
		},
	}
}
