package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func countryCommand() *cobra.Command {
	c := &cobra.Command{Use: "country", Short: "How fast a node tells the coordinator the state of all members"}
	o := bench.CountryOptions{Progress: progress}
	c.Flags().IntVar(&o.Members, "members", 34, "number of members")
	c.Flags().IntVar(&o.Anchors, "anchors", 1824, "number of anchors per member")
	return measuring(c, func(ctx context.Context) (report, error) { return bench.Country(ctx, o) })
}
