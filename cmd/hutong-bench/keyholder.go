package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func keyHolder() *cobra.Command {
	c := &cobra.Command{
		Use:   "holder",
		Short: "A signature by the key holder, compared with one in the process",
		Long: `Starts a software key holder as a child process, with its record in the temporary directory (TMPDIR).
Each head includes a sync of that disk, which is also measured alone.`,
	}
	duration := c.Flags().Duration("duration", 2*time.Second, "how long to measure each workload")
	return measuring(c, func(ctx context.Context) (report, error) {
		if *duration < 100*time.Millisecond || *duration > time.Hour {
			return nil, fmt.Errorf("--duration %s, want 100ms to 1h", *duration)
		}
		binary, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}
		return bench.Holder(ctx, binary, *duration)
	})
}

func keyHolderServer() *cobra.Command {
	return &cobra.Command{
		Use: "holder-server DIR", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return bench.ServeHolder(c.Context(), args[0]) },
	}
}
