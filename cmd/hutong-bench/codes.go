package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func codes() *cobra.Command {
	c := &cobra.Command{
		Use:   "codes",
		Short: "Live codes through POST /v1/verify to another province's slow store",
		Long: `Starts two single-node provinces in this process, with TCP on loopback. Each code is new. It is recognized, sealed,
resolved through an adapter that waits, and recorded durably at home. The run fails if a verdict is not valid, or if
the store has more calls open than the home allows. The clients and the store share the nodes' cores.`,
		Example: "  hutong-bench codes --duration 5s",
	}
	var o bench.CodesOptions
	c.Flags().DurationVar(&o.Duration, "duration", 10*time.Second, "how long to measure")
	c.Flags().DurationVar(&o.Delay, "delay", 200*time.Millisecond, "how long the store takes for a code")
	c.Flags().IntVar(&o.Limit, "limit", 1024, "the home's maxCalls for its store")
	c.Flags().IntVar(&o.Clients, "clients", 512, "counters that scan one code after another")
	return measuring(c, func(ctx context.Context) (report, error) {
		if o.Duration < 100*time.Millisecond || o.Duration > time.Minute || o.Delay < 0 || o.Limit < 1 || o.Clients < 1 {
			return nil, errors.New("want a --duration of 100ms to 1m, no negative --delay, and a --limit and --clients of at least 1")
		}
		return bench.Codes(ctx, o)
	})
}
