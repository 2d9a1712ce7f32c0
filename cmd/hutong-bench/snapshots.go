package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
)

func snapshots() *cobra.Command {
	c := &cobra.Command{
		Use:   "snapshots",
		Short: "Snapshots and backups per CPU second, plain and with SM4-GCM",
		Long: `Sends, receives, saves and restores a state of random data, first plain and then encrypted.
It needs four times the state's size in the temporary directory (TMPDIR). The files are removed at the end.`,
	}
	size := c.Flags().Int("mib", 256, "size of the state in MiB")
	return measuring(c, func(ctx context.Context) (report, error) { return bench.Snapshots(ctx, *size) })
}
