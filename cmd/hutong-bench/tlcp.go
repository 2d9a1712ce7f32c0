package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func tlcpCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "tlcp",
		Short: "Events per second with TLCP and without, side by side",
		Long: `Runs the catch-up of the federation benchmark in two federations, with TLCP and without, in turns.
The benchmarks of the package node/channel/tlcpnodes measure the handshakes.`,
	}
	o := bench.TLCPOptions{Progress: progress}
	c.Flags().IntVar(&o.Events, "events", 50_000, "number of events in each catch-up")
	c.Flags().IntVar(&o.Rounds, "rounds", 100, "number of catch-ups in each federation")
	return measuring(c, func(ctx context.Context) (report, error) { return bench.TLCP(ctx, o) })
}
