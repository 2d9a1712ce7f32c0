package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Restore rebuilds the data directory of a stopped node from a backup. It needs only the storage keys.
// It keeps the node's records of use, and adds those of the backup. It reads file twice from its start.
func Restore(
	cfg *config.Config,
	file io.ReadSeeker,
	how repair.RestoreOptions,
	log *slog.Logger,
) (backup.Label, error) {
	registry, err := replaceableRegistry(cfg, log)
	if err != nil {
		return backup.Label{}, err
	}

	if _, err := file.Seek(0, io.SeekStart); err != nil { // a pipe must fail before anything changes
		return backup.Label{}, err
	}

	label, err := repair.Restore(registry, file, how)
	if err != nil {
		return label, err
	}

	uses := records.Config{
		Dir:    filepath.Join(cfg.DataDir, records.Folder),
		Own:    cfg.Code(),
		Logger: log,
		FS:     store.Disk,
		Keys:   registry.Storage,
	}
	before := filepath.Join(cfg.DataDir+datadir.BeforeRestore, records.Folder)
	if err := store.MoveDir(store.Disk, before, uses.Dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		// This is only logged: the cluster is restored, and a second restore would delete the records.
		log.Warn("cannot move the records of use into the restored data directory; move them before starting the node",
			"records", before, "error", err)
		return label, nil
	}

	if err := restoreRecords(uses, file); err != nil {
		return label, fmt.Errorf(
			"the state is restored, but not the backup's records of use; restore again before you start the node: %w",
			err,
		)
	}

	return label, nil
}

func restoreRecords(cfg records.Config, file io.ReadSeeker) error {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}

	saved, err := backup.OpenRecords(file, cfg.Keys)
	if err != nil || saved == nil {
		return err
	}

	return records.Restore(cfg, saved)
}

// CheckListed fails unless the lists of a backup, or the newer national list, name the peer key of
// this node. Other provinces would refuse it, and its recovery would never end. newer may be nil.
// It is not accepted, and its chain is not verified.
func CheckListed(cfg *config.Config, saved *registry.View, newer *national.Document) error {
	protector, err := server.Protector(cfg)
	if err != nil {
		return err
	}

	key, err := keyfile.LoadIdentity(cfg.Federation.Identity, cfg.Node, protector)
	if err != nil {
		return err
	}

	self, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return err
	}

	lists := &registry.View{National: saved.National, Provinces: saved.Provinces}
	if newer != nil && (saved.National == nil || newer.Sequence > saved.National.Sequence) {
		if err := newer.CheckPinned(newer.Digest); err != nil { // it still lacks signatures
			return err
		}

		lists.National = newer
	}

	if !admission.Derive(lists, saved.Own, self).Listed {
		return fmt.Errorf(
			"no list names the new node %s, so other provinces would refuse it; keep the old ids (`hutong province node move`), "+
				"or have the coordinator admit request.json and give the new list with --national",
			cfg.Node,
		)
	}

	return nil
}

// Recover makes a cluster of one from a stopped node whose cluster permanently lost its majority:
// see repair.Recover.
func Recover(
	ctx context.Context,
	cfg *config.Config,
	how repair.RecoverOptions,
	log *slog.Logger,
) (repair.Inspection, error) {
	registry, err := replaceableRegistry(cfg, log)
	if err != nil {
		return repair.Inspection{}, err
	}

	return repair.Recover(ctx, registry, how)
}

// Resync copies the state of the other members to a stopped node over the Raft port: see repair.Resync.
func Resync(
	ctx context.Context,
	cfg *config.Config,
	from string,
	progress func(done, total uint64),
	log *slog.Logger,
) (repair.Resynced, error) {
	registry, err := replaceableRegistry(cfg, log)
	if err != nil {
		return repair.Resynced{}, err
	}

	protector, err := server.Protector(cfg)
	if err != nil {
		return repair.Resynced{}, err
	}

	certificate, err := openClusterCertificate(cfg, protector, log)
	if err != nil {
		return repair.Resynced{}, err
	}

	certificate.protect(&registry)
	return repair.Resync(ctx, registry, from, progress)
}

// Inspect describes the data directory of a stopped node: see repair.Inspect.
func Inspect(cfg *config.Config, log *slog.Logger) (repair.Inspection, error) {
	registry, err := stoppedRegistry(cfg, log)
	if err != nil {
		return repair.Inspection{}, err
	}

	return repair.Inspect(registry)
}

// replaceableRegistry is stoppedRegistry for work that replaces the data directory.
func replaceableRegistry(cfg *config.Config, log *slog.Logger) (consensus.Config, error) {
	if err := datadir.CheckPlace(cfg.DataDir); err != nil {
		return consensus.Config{}, err
	}

	return stoppedRegistry(cfg, log)
}
