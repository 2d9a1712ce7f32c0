package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func newAgeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "age",
		Short: "CPU time of routine work with a long status log, and with a tenth of it",
		Long: `Fills the log of a node with signed affirmations, and measures routine work at two sizes. The background audit is
paused, and each operation starts when the processes are idle. Verdicts are checked after each step. It needs Linux.

--large runs each step once, at one size, with all background work: 100,000,000 events, 5,000,000 of them single.
Nodes get 8 GB and the mirror 2 GB in memory cgroups, which needs root. It needs about 45 GB of disk.

Steps:
  mirror     start a new mirror; it follows the later steps until restore or replace
  publish    renew the trust list; after a theft, the figures have rows of their own
  theft      withdraw a status key that has just signed a forged batch
  old-theft  the same, dated back to the start of the log
  national   renew the national list
  revoke     revoke a code, and wait for its verdict
  verdicts   ask for codes and files from all over the log
  pack       fetch an offline pack, and update it after a revocation
  compare    read an authority's own batches, as a connector's comparison does
  console    read the data of the console's pages
  doctor     run hutong doctor
  restart    restart the node and the mirror
  restore    save a backup, and restore the node from it
  replace    fill a new node from a snapshot; the directory must have been through restore`,
		Example: `  hutong-bench age
  hutong-bench age --large --dir /srv/age
  hutong-bench age --large --dir /srv/age --steps publish,restart`,
	}
	opts := bench.AgeOptions{Progress: printProgress}
	c.Flags().BoolVar(&opts.Large, "large", false, "one long log, within limits of memory")
	c.Flags().IntVar(&opts.Events, "events", 0, "events in the longer log (default 1,000,000, or see --large)")
	c.Flags().IntVar(&opts.SingleEvents, "singles", 0, "those of them that are a batch each (default a tenth, or see --large)")
	c.Flags().IntVar(&opts.Authorities, "authorities", 0, "authorities that fill a log (default 100; with --large 2,000)")
	c.Flags().IntVar(&opts.Rounds, "rounds", 0, "measurements for each median (default 5; with --large 1)")
	c.Flags().StringVar(&opts.Dir, "dir", "", "keep the logs here; a run of the same size continues with them")
	c.Flags().StringSliceVar(&opts.Steps, "steps", nil, "steps to run, in this order (default: all that suit the run)")
	program := c.Flags().String("hutong", "", "the hutong program to measure (default: this build)")
	return withMeasurement(c, func(ctx context.Context) (report, error) {
		executable, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}

		opts.HutongCommand = []string{executable, hutongModeArg}
		if *program != "" {
			opts.HutongCommand = []string{*program}
		}

		return bench.MeasureAge(ctx, opts)
	})
}
