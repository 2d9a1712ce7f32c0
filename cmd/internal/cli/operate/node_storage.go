package operate

import (
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/config"
)

func newNodeEncryptCommand() *cobra.Command {
	c := cli.Command("encrypt [--verify]", cobra.NoArgs,
		"Re-encrypt a stopped node's data with its newest storage key, or verify the data")
	c.Long = `Re-encrypts a cleanly stopped node's data with its newest storage key. If the command is
interrupted, run it again. After using --from-plain, also delete the old copies that the
command lists and all unencrypted backups. Deleted plaintext stays on the disk until it is
overwritten.

How each kind of data is protected at rest:
  usage records, proposals, officers' names: storage key
  objections, consent requests: cluster secret, then storage key
  lists, heads, status logs: not secret; SM2 signatures and storage key
  subject keys: passphrase or key server
  licences: only in the licence store, under its own key
  credentials, queries, responses: only in memory; turn off swap and core dumps
  names in the node's log: pseudonyms
  token names in the province settings: not encrypted, so use staff numbers
  recent sign-outs: not encrypted; names are stored as digests
  drafts of the national list, history of trust lists: not encrypted; no personal data
  file names, sizes and times, Raft term and vote: not encrypted`
	fromPlain := c.Flags().Bool("from-plain", false, "accept unencrypted data, whose origin cannot be verified")
	verifyOnly := c.Flags().
		Bool("verify", false, "only check the authenticity of the state, the Raft log and the usage records")
	c.MarkFlagsMutuallyExclusive("from-plain", "verify")
	encryptOrVerify := func(cfg *config.Config) (node.StorageReport, error) {
		if *verifyOnly {
			return node.VerifyStorage(cfg)
		}

		cli.PrintTargetDir(c, cfg.DataDir)
		return node.EncryptStorage(cfg, *fromPlain)
	}

	return cli.WithNodeDataAndKeys(c, func(cfg *config.Config, _ []string) error {
		out, err := encryptOrVerify(cfg)
		if err != nil {
			return err
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%s is encrypted with SM4-GCM and has been authenticated\n", cfg.DataDir)
			usedKeys := cryptfs.KeyCounts{}
			for _, keyCounts := range []cryptfs.KeyCounts{out.State, out.RaftLog, out.Records} {
				maps.Copy(usedKeys, keyCounts)
			}

			var t cli.Table
			t.AddHeader("storage key", "state files", "Raft entries", "record files")
			for _, key := range slices.Sorted(maps.Keys(usedKeys)) {
				t.AddRow(
					key,
					strconv.Itoa(out.State[key]),
					strconv.Itoa(out.RaftLog[key]),
					strconv.Itoa(out.Records[key]),
				)
			}

			t.Print(w)
			for _, dir := range out.Copies {
				w.Printf("%s is an old copy and may be unencrypted; delete it when you no longer need it\n", dir)
			}
		})
	})
}

type compactLogOutput struct {
	DataDir     string `json:"dataDir"`
	BeforeBytes int64  `json:"beforeBytes"`
	AfterBytes  int64  `json:"afterBytes"`
	First       uint64 `json:"first"` // index of the first entry, or 0 if there is none
	Last        uint64 `json:"last"`
	Digest      string `json:"digest"` // SM3 of all records
}

func newNodeCompactCommand() *cobra.Command {
	c := cli.Command("compact [--free-reserve]", cobra.NoArgs, "Reclaim free space in the Raft log of a stopped node")
	c.Long = `Compacts the Raft log of a stopped node (raft/log.db), which never shrinks by itself. The
command copies the log to a file without free pages, compares the two files entry by entry, and
then replaces the old one. It needs enough disk space for a second copy of the entries. If it
is interrupted, either the old or the new log remains intact.

--free-reserve only removes the reserve file of a node that stopped because its disk was full.
The node recreates it once there is space.`
	freeReserveOnly := c.Flags().
		Bool("free-reserve", false, "remove the reserve file to free space on a full disk, then exit")
	return cli.WithNodeData(cli.MarkMutating(c), nil, func(cfg *config.Config, _ []string) (err error) {
		if *freeReserveOnly {
			return removeReserveFile(c, cfg)
		}

		result, err := repair.CompactLog(cfg.DataDir)
		if err != nil {
			return err
		}

		out := compactLogOutput{
			cfg.DataDir,
			result.BytesBefore,
			result.BytesAfter,
			result.Summary.FirstIndex,
			result.Summary.LastIndex,
			result.Summary.Digest.String(),
		}
		return cli.Emitf(c, out, "raft/log.db in %s: %d bytes before, %d after; entries %d to %d, checked one by one\n",
			out.DataDir, out.BeforeBytes, out.AfterBytes, out.First, out.Last)
	})
}

type freeReserveOutput struct {
	DataDir    string `json:"dataDir"`
	FreedBytes int64  `json:"freedBytes"`
}

func removeReserveFile(c *cobra.Command, cfg *config.Config) error {
	freedBytes, err := disk.FreeReserve(cfg.DataDir)
	if err != nil {
		return err
	}

	return cli.Emit(c, freeReserveOutput{cfg.DataDir, freedBytes}, func(w i18n.Printer) {
		if freedBytes == 0 {
			w.Printf("%s has no reserve file; free up disk space some other way\n", cfg.DataDir)
			return
		}

		w.Printf("freed %d MiB in %s\n", freedBytes>>20, cfg.DataDir)
	})
}
