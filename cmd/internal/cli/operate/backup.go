package operate

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// BackupCommand returns `hutong backup`.
func BackupCommand() *cobra.Command {
	return cli.Group("backup", "Save, inspect and restore the state of a province's cluster",
		newBackupSaveCommand(), newBackupInspectCommand(), newBackupRestoreCommand())
}

type saveOutput struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
	backup.Label
}

func newBackupSaveCommand() *cobra.Command {
	c := cli.Command("save FILE", cobra.ExactArgs(1),
		"Save a node's entire state to a new file (requires an operator's token)")
	return cli.WithNode(c, cli.OperatorTokenUsage, func(node *client.Client, token string, args []string) error {
		progress := cli.NewProgress(c)
		reportProgress := progress.TrackBytes(phrase.New("downloading"))
		download := func(w io.Writer) (int64, error) {
			return node.Snapshot(c.Context(), token, &progressWriter{dst: w, reportProgress: reportProgress})
		}

		label, size, err := backup.Save(store.DiskFS, args[0], download, progress.TrackBytes(phrase.New("verifying")))
		progress.Stop()
		if err != nil {
			return err
		}

		out := saveOutput{args[0], size, label}
		err = cli.Emitf(c, out, "%s: %d bytes, the state of %s at entry %d\n",
			out.File, out.Bytes, out.Province, out.Index)
		if err != nil {
			return err
		}

		if label.RecordsMissing == "" {
			return nil
		}

		cli.Stderr(c).Printf("incomplete: the backup is missing the query records of %s, which did not respond\n",
			label.RecordsMissing)
		cli.Stderr(c).Printf("The backup can still be restored. Keep it, and save another one when `hutong status members` shows all nodes.\n")
		return cli.ExitCodeError(cli.ExitIndeterminate)
	})
}

type inspectOutput struct {
	File          string `json:"file"`
	FormatVersion int    `json:"formatVersion"`
	backup.Label
	National  uint64              `json:"nationalList"` // the list's sequence number; 0 if there is no list
	Provinces []inspectedProvince `json:"provinces"`
}

type inspectedProvince struct {
	Province trust.Province `json:"province"`
	Local    bool           `json:"local"`
	Epoch    uint64         `json:"epoch"`    // of the head; 0 if there is no head
	Sequence uint64         `json:"sequence"` // of the head; 0 if there is no head
	List     uint64         `json:"trustList"`
	Log      uint64         `json:"log"` // number of leaves
}

func newBackupInspectCommand() *cobra.Command {
	c := cli.Command("inspect FILE", cobra.ExactArgs(1),
		"Verify and summarise a backup offline (needs temporary disk space equal to its size)")
	openStorageKeys := cli.StorageKeysFlags(c)
	return cli.SetAction(c, func(args []string) error {
		keys, err := openStorageKeys()
		if err != nil {
			return err
		}

		progress := cli.NewProgress(c)
		out, err := inspectBackup(args[0], keys, progress.TrackBytes(phrase.New("verifying")))
		progress.Stop()
		if errors.Is(err, atrest.ErrMissingKey) {
			return fmt.Errorf("%w; run this in the province's key directory, or specify a node that has the key with --config",
				err)
		}

		if err != nil {
			return err
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%s: format %d, intact\n", out.File, out.FormatVersion)
			if out.StorageKey != "" {
				w.Printf("encrypted with SM4-GCM under storage key %s, authentic\n", out.StorageKey)
			}

			w.Printf("cluster %s of province %s, saved by node %s at %s\n",
				out.Cluster, out.Province, out.Node, out.Made)
			w.Printf("applied entry %d of term %d, national list %d\n", out.Index, out.Term, out.National)
			if out.RecordsMissing != "" {
				w.Printf("incomplete: the backup is missing the query records of %s, which did not respond\n",
					out.RecordsMissing)
			} else if out.Records {
				w.Printf("the backup contains the query records of all nodes\n")
			}

			var t cli.Table
			t.AddHeader("province", "epoch", "head", "list", "log")
			for _, p := range out.Provinces {
				t.AddRow(p.Province, p.Epoch, p.Sequence, p.List, p.Log)
			}

			t.Print(w)
		})
	})
}

func inspectBackup(
	path string,
	keys *atrest.Keys,
	reportProgress func(done, total uint64),
) (out inspectOutput, err error) {
	f, err := os.Open(path)
	if err != nil {
		return out, fmt.Errorf("inspecting a backup: %w", err)
	}
	defer f.Close()

	tempDir, err := os.MkdirTemp("", "hutong-backup-")
	if err != nil {
		return out, fmt.Errorf("inspecting a backup: %w", err)
	}

	defer func() { err = errors.Join(err, os.RemoveAll(tempDir)) }()

	label, view, err := backup.Inspect(withReadProgress(f, reportProgress), store.DiskFS, tempDir, keys)
	if err != nil {
		return out, fmt.Errorf("inspecting %s: %w", path, err)
	}

	out = inspectOutput{
		File:          path,
		FormatVersion: backup.FormatVersion,
		Label:         label,
		Provinces:     inspectProvinces(view),
	}
	if view.National != nil {
		out.National = view.National.Sequence
	}

	return out, nil
}

func inspectProvinces(view *registry.View) []inspectedProvince {
	provinces := []inspectedProvince{}
	for _, province := range view.ProvinceCodes() {
		p := view.Provinces[province]
		entry := inspectedProvince{Province: province, Local: p.IsLocal, Log: p.Log.Size}
		if p.Head != nil {
			entry.Epoch = p.Head.Epoch
			entry.Sequence = p.Head.Sequence
		}

		if p.List != nil {
			entry.List = p.List.Number
		}

		provinces = append(provinces, entry)
	}

	return provinces
}

type restoreOutput struct {
	File    string `json:"file"`
	DataDir string `json:"dataDir"`
	backup.Label
	OldAccess bool `json:"oldAccess"` // this machine has no copy of the province settings from before the backup
}

func newBackupRestoreCommand() *cobra.Command {
	var opts repair.RestoreOptions
	var memberArgs []string
	c := cli.Command("restore FILE", cobra.ExactArgs(1),
		"Restore a stopped node's data directory from a backup; repeat for every node of the lost cluster")
	c.Long = `Restores a stopped node's data directory from a backup; see docs/operate/runbook.md.

After the loss of a whole cluster, restore every node that the backup lists from the same file,
then start the nodes. If some nodes are gone or have new addresses, list all nodes of the
restored cluster with --members, using the same value on each node.

The cluster starts in recovery: it accepts no events and signs nothing until it has fetched its
published data from the other provinces.`
	c.Flags().StringSliceVar(&memberArgs, "members", nil,
		"comma-separated nodes of the restored cluster, each as ID=HOST:PORT, or just ID to keep the address in the backup")
	c.Flags().BoolVar(&opts.Force, "force", false,
		"accept a backup from a different cluster of the same province, a backup older than the existing state, or members that are not a majority of its voters")
	c.Flags().BoolVar(&opts.NoOtherProvince, "no-other-province", false,
		"declare that no other province has this province's data, and do not ask them for it")
	c.Flags().BoolVar(&opts.AllowPlain, "from-plain", false, "accept unencrypted data, whose origin cannot be verified")
	nationalListFile := c.Flags().
		String("national", "", "file with the signed national list that names this node, if the node has a new id")

	// The files are opened first, because root may then become the node's user.
	var nationalList *national.Document
	var backupFile *os.File
	c.PreRunE = func(_ *cobra.Command, args []string) (err error) {
		if opts.Members, err = parseMembers(memberArgs); err != nil {
			return err
		}

		if *nationalListFile != "" {
			nationalList, err = userfile.Parse(*nationalListFile, userfile.MaxSmallBytes, national.Read)
			if err != nil {
				return err
			}
		}

		backupFile, err = openBackup(args[0])
		return err
	}

	return cli.WithNodeDataAndKeys(cli.MarkMutating(c), func(cfg *config.Config, args []string) (err error) {
		defer backupFile.Close()

		opts.CheckNewNode = func(v *registry.View) error { return node.CheckPeerKeyListed(cfg, v, nationalList) }
		out := restoreOutput{File: args[0], DataDir: cfg.DataDir}
		progress := cli.NewProgress(c)
		backupReader := withReadProgress(backupFile, progress.TrackBytes(phrase.New("restoring")))
		out.Label, err = node.Restore(cfg, backupReader, opts, progress.Logger(slog.LevelWarn))
		progress.Stop()
		if err != nil {
			return fmt.Errorf("restoring %s: %w", args[0], err)
		}

		storedSettings, err := livesettings.Open(cfg, nil, nil)
		out.OldAccess = err != nil || !storedSettings.HasLocalCopyOlderThan(out.Made)
		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%s now has the state of %s as of %s, at entry %d; %s\n",
				out.DataDir, out.Province, out.Made, out.Index, recoveryNote(opts.NoOtherProvince))
			if out.OldAccess {
				w.Printf("WARNING: unless another node has kept its settings, access rights revert to those of %s, and tokens that were removed since then work again.\n",
					out.Made)
				w.Printf("Once the nodes are running, check `hutong province access list` and run `hutong province publish`.\n")
			}
		})
	})
}

// parseMembers parses --members.
func parseMembers(texts []string) (members []consensus.Member, err error) {
	for _, text := range texts {
		id, address, hasAddress := strings.Cut(text, "=")
		if id == "" || (hasAddress && address == "") {
			return nil, fmt.Errorf("invalid --members %.100q: expected ID=HOST:PORT or ID", text)
		}

		if hasAddress {
			if err := config.CheckAddress(address); err != nil {
				return nil, fmt.Errorf("--members %.100q: %w", text, err)
			}
		}

		members = append(members, consensus.Member{ID: id, Address: address})
	}

	return members, nil
}

// openBackup opens a backup file. It refuses a pipe without opening it, because opening a pipe
// could block until there is a writer.
func openBackup(path string) (*os.File, error) {
	if info, err := os.Stat(path); path == "-" || (err == nil && !info.Mode().IsRegular()) {
		return nil, fmt.Errorf("%s must be a regular file, not a pipe, because a restore reads the backup twice; save the backup to a file and specify that file",
			path)
	}

	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("restoring a backup: %w", err)
	}

	return file, nil
}
