package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/soak"
)

func newSoakCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "soak",
		Short: "A simulated year under load, with faults, upgrades and renewals",
		Long: `Starts provinces of three nodes as child processes and advances their clocks a day at a time.
It fails on a wrong verdict, on an expiry, and on a resource that grows too much. A failed run
leaves its logs and profiles in the temporary directory (TMPDIR). See docs/evidence/faults.md.`,
	}
	opts := soak.Options{Progress: printProgress}
	c.Flags().IntVar(&opts.Provinces, "provinces", 5, "number of provinces, 3 to 5")
	c.Flags().IntVar(&opts.Days, "days", 365, "number of days, 40 to 700")
	c.Flags().DurationVar(&opts.MinDayDuration, "day", time.Second, "minimum real time per simulated day")
	c.Flags().IntVar(&opts.VerifyRate, "rate", 100, "verifications per real second")
	c.Flags().IntVar(&opts.EventsPerDay, "events", 100, "revocations in each province on a working day")
	keepFiles := c.Flags().Bool("keep", false, "also keep the files of a successful run")
	return withMeasurement(c, func(ctx context.Context) (_ report, err error) {
		if opts.Binary, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}

		if opts.Dir, err = os.MkdirTemp("", "hutong-soak-"); err != nil {
			return nil, err
		}

		r, err := soak.Run(ctx, opts)
		if err == nil {
			if err = r.Err(); err != nil {
				r.Print(os.Stderr)
			}
		}

		if err == nil && !*keepFiles {
			return r, os.RemoveAll(opts.Dir)
		}

		if os.Remove(opts.Dir) != nil { // the directory is not empty
			fmt.Fprintln(os.Stderr, "logs and profiles are in", opts.Dir)
		}

		return r, err
	})
}

// newSoakNodeCommand returns the command with which the soak test starts its child processes.
func newSoakNodeCommand() *cobra.Command {
	c := &cobra.Command{Use: "soak-node", Hidden: true, Args: cobra.NoArgs}
	configFile := c.Flags().String("config", "", "the node's configuration (YAML)")
	profilerAddress := c.Flags().String("profiles", "", "address at which to serve profiles")
	isOldBuild := c.Flags().Bool("old", false, "imitate an older build")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return soak.Serve(c.Context(), *configFile, *profilerAddress, *isOldBuild)
	}
	return c
}
