package main

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/bench"
	hutong "github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
)

func registry() *cobra.Command {
	var events int
	c := &cobra.Command{
		Use:   "registry",
		Short: "Writes, look-ups, memory, disk and restart of a cluster of three processes",
		Long: `Starts three nodes of a province as processes of this program, on folders of their own below the
temporary folder (TMPDIR) and TCP on loopback, writes events through HTTP and measures beside them
what a 4 KiB append with fsync costs there. What it makes is removed at the end. 1,000,000 events take
about 0.6 GB of that folder. How far it is goes to stderr.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if events < 1000 || events > bench.MaxEvents {
				return fmt.Errorf("--events %d, want 1000 to %d", events, bench.MaxEvents)
			}
			binary, err := os.Executable()
			if err != nil {
				return fmt.Errorf("finding this program: %w", err)
			}
			r, err := bench.Registry(c.Context(), bench.RegistryOptions{Binary: binary, Events: events, Progress: tell})
			if err != nil {
				return err
			}
			return emit(c, r)
		},
	}
	c.Flags().IntVar(&events, "events", 10_000, "how many events to write in bulk batches")
	return c
}

func hostile() *cobra.Command {
	return &cobra.Command{
		Use:   "hostile",
		Short: "What the costliest things cost that others may send, and who waits for them",
		Long: `Starts three nodes of a province as processes of this program, as registry does, and sends them the
costliest thing of each kind that this program can make. It prints what one takes of all cores, and how long a
revocation and a question about a code wait while two are under way. It takes at most three minutes.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			binary, err := os.Executable()
			if err != nil {
				return fmt.Errorf("finding this program: %w", err)
			}
			r, err := bench.Hostile(c.Context(), binary, tell)
			if err != nil {
				return err
			}
			return emit(c, r)
		},
	}
}

// node is how registry and hostile start the nodes that they measure: like `hutong node`.
func node() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use: "node", Hidden: true, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := config.Load(file)
			if err != nil {
				return err
			}
			log := slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
			return hutong.Run(c.Context(), cfg, log, nil)
		},
	}
	c.Flags().StringVar(&file, "config", "", "the node's configuration (YAML)")
	return c
}
