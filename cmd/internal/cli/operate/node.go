package operate

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

type nodeCheckOutput struct {
	Config   string         `json:"config"`
	Node     string         `json:"node"`
	Province trust.Province `json:"province"`
	Keys     bool           `json:"keysOpened"` // false: no passphrase was given
	Warnings []string       `json:"warnings,omitzero"`
}

// NodeCommand returns `hutong node`.
func NodeCommand() *cobra.Command {
	var file string
	var check, free bool
	c := cli.Command("node --config FILE", cobra.NoArgs, "Run one node of a province's cluster")
	c.Long = `Runs one node until SIGINT or SIGTERM. It logs to standard error, one JSON object per line.
On SIGHUP it rereads the configuration and applies verify.tablesMiB and log.level. Other changes need a restart.

--check only validates the configuration and the files that it names. --free-reserve only removes the reserve file of a node that
stopped on a full disk. The node recreates the file once there is space.`
	c.Flags().StringVar(&file, "config", "", "the node's configuration (YAML)")
	c.Flags().BoolVar(&check, "check", false, "check the configuration and the files that it names, then exit")
	c.Flags().BoolVar(&free, "free-reserve", false, "remove the reserve file to free space on a full disk, then exit")
	c.AddCommand(nodeCompactLog())
	cli.Require(c, "config")
	return cli.Does(c, func([]string) error {
		hangup := make(chan os.Signal, 1)
		signal.Notify(hangup, syscall.SIGHUP) // first, so that a SIGHUP during startup does not kill the process
		defer signal.Stop(hangup)
		cfg, err := config.LoadChecked(file)
		if err != nil {
			return err
		}
		if cli.PassphraseFile(c) != "" {
			cfg.Keys.PassphraseFile = cli.PassphraseFile(c)
		}
		if check {
			opened, err := node.Check(cfg)
			if err != nil {
				return fmt.Errorf("checking the files that %s names: %w", file, err)
			}
			warnings := server.SecretWarnings(cfg)
			return cli.Emit(c, nodeCheckOutput{file, cfg.Node, cfg.Code(), opened, warnings}, func(w words.Printer) {
				w.Printf("%s can be used: node %s of %s\n", file, cfg.Node, cfg.Province)
				for _, warning := range warnings {
					w.Printf("warning: %s\n", phrase.Message(warning))
				}
				if cfg.Source.Signed != nil && cfg.Source.Pin == "" {
					w.Printf("the signing key was not compared with %s, which the node needs to start\n", signedfile.PinVariable)
				}
				if !opened {
					w.Printf("the content of the key files was not checked, because neither keys.passphraseFile nor %s gives a passphrase\n", keyfile.PassphraseVariable)
				}
			})
		}
		if free {
			return freeReserve(c, cfg)
		}
		if err := cli.NodeGuard(c, cfg); err != nil {
			return err
		}
		var level slog.LevelVar
		if err := level.UnmarshalText([]byte(cfg.Log.Level)); err != nil {
			return err
		}
		log := cli.ServiceLog(c, &level).With("node", cfg.Node)
		ctx, stop := context.WithCancel(c.Context())
		defer stop()
		return node.Run(ctx, cfg, log, reload(ctx, file, hangup, &level, log))
	})
}

// reload rereads the configuration on each signal until ctx is done. It logs and ignores an invalid configuration.
func reload(ctx context.Context, file string, hangup <-chan os.Signal, level *slog.LevelVar, log *slog.Logger) <-chan *config.Config {
	changes := make(chan *config.Config)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-hangup:
			}
			cfg, err := config.LoadChecked(file)
			if err == nil {
				err = level.UnmarshalText([]byte(cfg.Log.Level))
			}
			if err != nil {
				log.Error("reloading the configuration: keeping the current one", "error", err)
				continue
			}
			select {
			case <-ctx.Done():
			case changes <- cfg:
			}
		}
	}()
	return changes
}

type compactLogOutput struct {
	DataDir string `json:"dataDir"`
	Before  int64  `json:"beforeBytes"`
	After   int64  `json:"afterBytes"`
	First   uint64 `json:"first"` // entry; 0: none
	Last    uint64 `json:"last"`
	Digest  string `json:"digest"` // SM3 of all records
}

func nodeCompactLog() *cobra.Command {
	c := cli.Command("compact-log --config FILE", cobra.NoArgs, "Reclaim free space in the Raft log of a stopped node")
	c.Long = `Copies the Raft log of a stopped node (raft/log.db, which never shrinks by itself) to a file without free pages, compares
both entry by entry, and replaces the old file. It needs disk space for a second copy of the entries. An interruption leaves
either the old or the new log intact.`
	return cli.WithStoppedNode(c, func(cfg *config.Config, _ []string) (err error) {
		s, err := repair.CompactLog(cfg.DataDir)
		if err != nil {
			return err
		}
		out := compactLogOutput{cfg.DataDir, s.Before, s.After, s.Content.First, s.Content.Last, s.Content.Digest.String()}
		return cli.Emitf(c, out,
			"raft/log.db in %s: %d bytes before, %d after; entries %d to %d, checked one by one\n", out.DataDir, out.Before, out.After, out.First, out.Last)
	})
}

type freeReserveOutput struct {
	DataDir string `json:"dataDir"`
	Freed   int64  `json:"freedBytes"`
}

func freeReserve(c *cobra.Command, cfg *config.Config) error {
	freed, err := disk.FreeReserve(cfg.DataDir)
	if err != nil {
		return err
	}
	return cli.Emit(c, freeReserveOutput{cfg.DataDir, freed}, func(w words.Printer) {
		if freed == 0 {
			w.Printf("%s has no reserve; free disk space in another way\n", cfg.DataDir)
			return
		}
		w.Printf("freed %d MiB in %s\n", freed>>20, cfg.DataDir)
	})
}
