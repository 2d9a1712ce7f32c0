package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

func storageCommand() *cobra.Command {
	return group("storage", "Encrypt and verify a node's data on the disk", storageEncrypt(), storageVerify(), storagePseudonym())
}

func provinceStorageKeyAdd() *cobra.Command {
	c := command("add --dir DIR", cobra.NoArgs, "Generate the first or next storage key and put it in the configurations")
	return provinceDir.withKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		out, err := p.AddStorageKey(guard)
		if err != nil {
			return err
		}
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "storage key %s in %s\n", out.ID.String()[:16], out.File)
			for _, file := range out.Configs {
				fmt.Fprintf(w, "changed keys.storage in %s\n", file)
			}
			fmt.Fprintln(w, "Keep a copy of the key apart from the backups: they cannot be restored without it.")
			fmt.Fprintln(w, "Copy the key and the configurations to the nodes, and restart them one by one.")
			if out.First {
				fmt.Fprintln(w, "If a node already has data, run `hutong storage encrypt --from-plain` while it is stopped.")
			}
		})
	})
}

func storageEncrypt() *cobra.Command {
	c := command("encrypt --config FILE", cobra.NoArgs, "Rewrite a stopped node's data under the first key of keys.storage")
	fromPlain := c.Flags().Bool("from-plain", false, "accept unencrypted data, whose origin cannot be verified")
	return reportsStorage(c, func(cfg *config.Config) (node.StorageReport, error) { return node.EncryptStorage(cfg, *fromPlain) })
}

func storageVerify() *cobra.Command {
	c := command("verify --config FILE", cobra.NoArgs, "Authenticate a stopped node's state, Raft log and records of use")
	return reportsStorage(c, node.VerifyStorage)
}

func reportsStorage(c *cobra.Command, work func(*config.Config) (node.StorageReport, error)) *cobra.Command {
	return withStoppedNode(c, func(cfg *config.Config, _ []string) error {
		out, err := work(cfg)
		if err != nil {
			return err
		}
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "%s is encrypted with SM4-GCM and authentic\n", cfg.DataDir)
			used := cryptfs.Census{}
			for _, part := range []cryptfs.Census{out.State, out.RaftLog, out.Records} {
				maps.Copy(used, part)
			}
			var t table
			t.row("storage key", "state files", "Raft entries", "record files")
			for _, key := range slices.Sorted(maps.Keys(used)) {
				t.row(key, strconv.Itoa(out.State[key]), strconv.Itoa(out.RaftLog[key]), strconv.Itoa(out.Records[key]))
			}
			t.print(w)
			for _, dir := range out.Copies {
				fmt.Fprintf(w, "%s is an old copy and may be unencrypted; delete it when you no longer need it\n", dir)
			}
		})
	})
}

func storagePseudonym() *cobra.Command {
	c := command("pseudonym --config FILE NAME", cobra.ExactArgs(1), "Print the pseudonym of a token's or an officer's name in a node's log")
	file := requiredFlag(c, "config", "a node's configuration (YAML), for its storage keys")
	return does(c, func(args []string) error {
		keys, err := storageKeysOf(c, *file)
		if keys == nil {
			return cmp.Or(err, node.ErrNoStorageKey)
		}
		hidden := keys.Pseudonym(args[0])
		return emitf(c, map[string]string{"pseudonym": hidden}, "%s\n", hidden)
	})
}

// storageKeysOf opens the storage keys of a configuration file. It returns nil if file is empty or names none.
func storageKeysOf(c *cobra.Command, file string) (*atrest.Keys, error) {
	if file == "" {
		return nil, nil
	}
	cfg, err := config.LoadChecked(file)
	if err == nil {
		err = unlockStorage(c, cfg)
	}
	if err != nil {
		return nil, err
	}
	return node.StorageKeys(cfg)
}

// unlockStorage asks for the passphrase if the storage keys need it.
func unlockStorage(c *cobra.Command, cfg *config.Config) error {
	if len(cfg.Keys.Storage) == 0 {
		return nil
	}
	return nodeGuard(c, cfg)
}
