package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func federation() *cobra.Command {
	var plot string
	o := bench.FederationOptions{Progress: tell}
	c := &cobra.Command{
		Use:   "federation",
		Short: "Spreading of revocations, bytes on the wire, catching up, memory",
		Long: `Starts provinces of one node each in this process, on folders below the temporary folder (TMPDIR)
and TCP on loopback. It follows revocations from their receipt to the last node's verdict, idle and with
1,000 events a second nationwide, counts the bytes that the nodes send each other and the CPU time of an
event, and has one province catch up with another's log, beside what it writes itself. --provinces and
--events take lists. What it makes is removed at the end. 1,000,000 events take about 2 GB of that folder.`,
		Example: "  hutong-bench federation --provinces 4,8,16,34 --events 1000000,5000000 --plot federation.svg",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			for _, n := range o.Provinces {
				if n < 2 || n > bench.MaxProvinces {
					return fmt.Errorf("--provinces %d, want 2 to %d", n, bench.MaxProvinces)
				}
			}
			for _, n := range o.Events {
				if n < 1000 || n > bench.MaxEvents {
					return fmt.Errorf("--events %d, want 1000 to %d", n, bench.MaxEvents)
				}
			}
			switch {
			case len(o.Provinces) == 0 || len(o.Events) == 0:
				return errors.New("--provinces and --events want a number each")
			case o.Samples < 1 || o.Samples > 10_000:
				return fmt.Errorf("--samples %d, want 1 to 10000", o.Samples)
			case o.Singles < 1 || o.Singles > bench.MaxEvents:
				return fmt.Errorf("--singles %d, want 1 to %d", o.Singles, bench.MaxEvents)
			case o.CacheMiB != 0 && (o.CacheMiB < 8 || o.CacheMiB > 1<<16):
				return fmt.Errorf("--cache-mib %d, want 8 to 65536", o.CacheMiB)
			}
			r, err := bench.Federation(c.Context(), o)
			if err != nil {
				return err
			}
			if err := writePlot(plot, r); err != nil {
				return err
			}
			return emit(c, r)
		},
	}
	c.Flags().IntSliceVar(&o.Provinces, "provinces", []int{8}, "how many provinces, up to 34; several numbers are measured one after the other")
	c.Flags().IntVar(&o.Samples, "samples", 40, "how many revocations to follow, idle and again under load")
	c.Flags().IntSliceVar(&o.Events, "events", []int{100_000}, "how many events to catch up with, likewise")
	c.Flags().IntVar(&o.Singles, "singles", 2_000, "how many single events to catch up with")
	c.Flags().IntVar(&o.CacheMiB, "cache-mib", 0, "disk.cacheMiB of the nodes in the catch-up: a small one is full at once, and what memory still grows by is not it (default the configuration's)")
	c.Flags().StringVar(&plot, "plot", "", "write an SVG with diagrams of all that to this file")
	return c
}

func lists() *cobra.Command {
	var provinces, anchors int
	c := &cobra.Command{
		Use: "lists", Short: "What the trust lists of other provinces cost a node: in the state machine, at a start, at the first question", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			r, err := bench.Lists(c.Context(), provinces, anchors, tell)
			if err != nil {
				return err
			}
			return emit(c, r)
		},
	}
	c.Flags().IntVar(&provinces, "lists", 31, "trust lists, each of another province")
	c.Flags().IntVar(&anchors, "anchors", 2000, "anchors of each list")
	return c
}
