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
		Short: "CPU time of routine work with a long status log and with one a tenth as long",
		Long: `Fills a node's status log with signed affirmations and measures routine work at two log sizes.
The background audit is paused, and each operation starts when the processes are idle. Verdicts
are checked after each step. Requires Linux.

--large runs each step once, with all background work, on a log of 100,000,000 events
(5,000,000 in batches of one). Memory cgroups limit each node to 8 GB and the mirror to 2 GB.
Such a run requires root and about 45 GB of disk space.

Steps:
  mirror     start a new mirror; it takes part in the later steps until restore or replace
  publish    renew the trust list; after a theft, the results are reported in separate rows
  theft      withdraw a status key that has just signed a forged batch
  old-theft  like theft, but backdate the withdrawal to the start of the log
  national   renew the national list
  revoke     revoke a code, and wait for its verdict
  verdicts   check codes and files from all over the log
  compare    read an authority's own batches, as a connector's comparison does
  console    read the data that the console's pages show
  doctor     run hutong doctor
  restart    restart the node and the mirror
  restore    save a backup, and restore the node from it
  replace    fill a new node from a snapshot; restore must already have run on this directory`,
		Example: `  hutong-bench age
  hutong-bench age --large --dir /srv/age
  hutong-bench age --large --dir /srv/age --steps publish,restart`,
	}
	opts := bench.AgeOptions{Progress: printProgress}
	c.Flags().BoolVar(&opts.Large, "large", false, "measure a single very long log, with memory limits")
	c.Flags().
		IntVar(&opts.Events, "events", 0, "number of events in the longer log (default 1,000,000; with --large 100,000,000)")
	c.Flags().
		IntVar(&opts.SingleEvents, "singles", 0, "number of those events in batches of one (default a tenth; with --large a twentieth)")
	c.Flags().
		IntVar(&opts.Authorities, "authorities", 0, "number of authorities that fill a log (default 100; with --large 2,000)")
	c.Flags().IntVar(&opts.Rounds, "rounds", 0, "number of measurements for each median (default 5; with --large 1)")
	c.Flags().
		StringVar(&opts.Dir, "dir", "", "directory in which to keep the logs; a later run of the same size reuses them")
	c.Flags().
		StringSliceVar(&opts.Steps, "steps", nil, "steps to run, in this order (default: all that apply to the run)")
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
