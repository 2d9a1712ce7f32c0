package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/patrol"
)

func patrolCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "patrol",
		Short: "Downloads of the offline page and its time to a first verdict, beside ef91f5c3",
		Long: `Starts a node with the trust lists and revocations of other provinces, and counts the bytes of a first download and of an update.
It then runs the WebAssembly of the offline page in Node.js, and measures the CPU time from its start to the first verdict.
The WebAssembly of ef91f5c3 gets the same data in its own format. It needs node, git and go, and a clone of Hutong as the working directory.
Making the data of 33 provinces takes about 3 GB of memory.`,
		Example: "  hutong-bench patrol --provinces 33",
	}
	o := patrol.Options{Progress: progress}
	c.Flags().IntVar(&o.Provinces, "provinces", 10, "provinces on the phone, up to 33")
	c.Flags().IntVar(&o.Anchors, "anchors", 2000, "anchors of each province, up to 8000")
	c.Flags().IntVar(&o.Revocations, "revocations", 20_000, "revocations of each province at the first download, up to 1000000")
	c.Flags().IntVar(&o.Changes, "changes", 50, "further revocations of each province at the update, up to 10000")
	return measuring(c, func(ctx context.Context) (report, error) {
		if min(o.Provinces, o.Anchors, o.Revocations, o.Changes) < 1 || o.Provinces > 33 || o.Anchors > 8000 || o.Revocations > 1e6 || o.Changes > 1e4 {
			return nil, errors.New("want --provinces of 1 to 33, --anchors of 1 to 8000, --revocations of 1 to 1000000 and --changes of 1 to 10000")
		}
		return patrol.Measure(ctx, o)
	})
}
