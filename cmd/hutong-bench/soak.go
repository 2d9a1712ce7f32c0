package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/soak"
)

func soakCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "soak",
		Short: "A year of dates under load, with faults, upgrades and renewals",
		Long: `Starts provinces of three nodes as child processes and moves their clock a day at a time. It fails on a wrong
verdict, on an expiry, and on a resource that grows too much. A failed run leaves its logs and profiles in the
temporary directory (TMPDIR). See docs/evidence/faults.md.`,
	}
	o := soak.Options{Progress: progress}
	c.Flags().IntVar(&o.Provinces, "provinces", 5, "number of provinces, 3 to 5")
	c.Flags().IntVar(&o.Days, "days", 365, "number of days, 40 to 700")
	c.Flags().DurationVar(&o.Day, "day", time.Second, "least real time for a day")
	c.Flags().IntVar(&o.Rate, "rate", 100, "verifications per real second")
	c.Flags().IntVar(&o.Events, "events", 100, "revocations in each province on a working day")
	keep := c.Flags().Bool("keep", false, "also keep the files of a successful run")
	return measuring(c, func(ctx context.Context) (_ report, err error) {
		if o.Binary, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}

		if o.Dir, err = os.MkdirTemp("", "hutong-soak-"); err != nil {
			return nil, err
		}

		r, err := soak.Run(ctx, o)
		if err == nil {
			if err = r.Err(); err != nil {
				r.Print(os.Stderr)
			}
		}

		if err == nil && !*keep {
			return r, os.RemoveAll(o.Dir)
		}

		if os.Remove(o.Dir) != nil { // it is not empty
			fmt.Fprintln(os.Stderr, "logs and profiles are in", o.Dir)
		}

		return r, err
	})
}

// soakNode runs a child process of soak.
func soakNode() *cobra.Command {
	c := &cobra.Command{Use: "soak-node", Hidden: true, Args: cobra.NoArgs}
	file := c.Flags().String("config", "", "the node's configuration (YAML)")
	profiles := c.Flags().String("profiles", "", "address at which to serve profiles")
	old := c.Flags().Bool("old", false, "imitate an older build")
	c.RunE = func(c *cobra.Command, _ []string) error { return soak.Serve(c.Context(), *file, *profiles, *old) }
	return c
}
