package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func tlcpCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "tlcp",
		Short: "Handshakes and events per second with TLCP and without, side by side",
		Long: `Opens connections over the nodes' own transports on loopback, with the keys in this process: TLCP against TLS in a
cluster, and TLCP with Noise inside against Noise between provinces. It then runs the catch-up of the federation
benchmark in two federations, with TLCP and without, in turns.`,
	}
	o := bench.TLCPOptions{Progress: progress}
	c.Flags().DurationVar(&o.Duration, "duration", 3*time.Second, "how long to measure each kind of handshake")
	c.Flags().IntVar(&o.Events, "events", 50_000, "number of events in each catch-up")
	c.Flags().IntVar(&o.Rounds, "rounds", 100, "number of catch-ups in each federation")
	return measuring(c, func(ctx context.Context) (report, error) { return bench.TLCP(ctx, o) })
}
