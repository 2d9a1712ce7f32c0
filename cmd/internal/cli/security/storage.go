package security

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/config"
)

// StorageCommand returns `hutong storage`.
func StorageCommand() *cobra.Command {
	return cli.Group("storage", "Encrypt and verify a node's data on the disk", storageEncrypt(), storageVerify(), storagePseudonym())
}

func storageEncrypt() *cobra.Command {
	c := cli.Command("encrypt --config FILE", cobra.NoArgs, "Rewrite a stopped node's data under the first key of keys.storage")
	fromPlain := c.Flags().Bool("from-plain", false, "accept unencrypted data, whose origin cannot be verified")
	return reportsStorage(c, func(cfg *config.Config) (node.StorageReport, error) { return node.EncryptStorage(cfg, *fromPlain) })
}

func storageVerify() *cobra.Command {
	c := cli.Command("verify --config FILE", cobra.NoArgs, "Authenticate a stopped node's state, Raft log and records of use")
	return reportsStorage(c, node.VerifyStorage)
}

func reportsStorage(c *cobra.Command, work func(*config.Config) (node.StorageReport, error)) *cobra.Command {
	return cli.WithStoppedNode(c, func(cfg *config.Config, _ []string) error {
		out, err := work(cfg)
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("%s is encrypted with SM4-GCM and authentic\n", cfg.DataDir)
			used := cryptfs.Census{}
			for _, part := range []cryptfs.Census{out.State, out.RaftLog, out.Records} {
				maps.Copy(used, part)
			}
			var t cli.Table
			t.Header("storage key", "state files", "Raft entries", "record files")
			for _, key := range slices.Sorted(maps.Keys(used)) {
				t.Row(key, strconv.Itoa(out.State[key]), strconv.Itoa(out.RaftLog[key]), strconv.Itoa(out.Records[key]))
			}
			t.Print(w)
			for _, dir := range out.Copies {
				w.Printf("%s is an old copy and may be unencrypted; delete it when you no longer need it\n", dir)
			}
		})
	})
}

func storagePseudonym() *cobra.Command {
	c := cli.Command("pseudonym --config FILE NAME", cobra.ExactArgs(1), "Print the pseudonym of a token's or an officer's name in a node's log")
	file := cli.RequiredFlag(c, "config", "a node's configuration (YAML), for its storage keys")
	return cli.Does(c, func(args []string) error {
		keys, err := cli.StorageKeysOf(c, *file)
		if keys == nil {
			return cmp.Or(err, node.ErrNoStorageKey)
		}
		hidden := keys.Pseudonym(args[0])
		return cli.Emitf(c, map[string]string{"pseudonym": hidden}, "%s\n", hidden)
	})
}
