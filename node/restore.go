package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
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
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Restore rebuilds the data directory of a stopped node from a backup. It needs only the storage
// keys. It keeps the node's counts of checks and its usage records, and adds the records in the
// backup. It reads backupFile twice from the beginning.
func Restore(
	cfg *config.Config,
	backupFile io.ReadSeeker,
	opts repair.RestoreOptions,
	log *slog.Logger,
) (backup.Label, error) {
	registryCfg, err := registryConfigForRebuild(cfg, log)
	if err != nil {
		return backup.Label{}, err
	}

	if _, err := backupFile.Seek(0, io.SeekStart); err != nil { // a pipe must fail before anything changes
		return backup.Label{}, err
	}

	label, err := repair.Restore(registryCfg, backupFile, opts)
	if err != nil {
		return label, err
	}

	oldCountsFile := filepath.Join(cfg.DataDir+datadir.BeforeRestoreSuffix, operate.CheckCountsFileName)
	err = os.Rename(oldCountsFile, filepath.Join(cfg.DataDir, operate.CheckCountsFileName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("discarding the stored counts of checks", "path", oldCountsFile, "error", err)
	}

	recordsCfg := records.Config{
		Dir:           filepath.Join(cfg.DataDir, records.DirName),
		LocalProvince: cfg.ProvinceCode(),
		Logger:        log,
		FS:            store.DiskFS,
		StorageKeys:   registryCfg.StorageKeys,
	}
	oldRecordsDir := filepath.Join(cfg.DataDir+datadir.BeforeRestoreSuffix, records.DirName)
	moveErr := store.MoveDir(store.DiskFS, oldRecordsDir, recordsCfg.Dir)
	if moveErr != nil && !errors.Is(moveErr, fs.ErrNotExist) {
		// The error is only logged: the cluster is restored, and a second restore would delete the
		// records.
		log.Warn("cannot move the usage records into the restored data directory; move them before starting the node",
			"records", oldRecordsDir, "error", moveErr)
		return label, nil
	}

	if err := restoreUsageRecords(recordsCfg, backupFile); err != nil {
		return label, fmt.Errorf("the state was restored, but the backup's usage records were not; restore again before you start the node: %w",
			err)
	}

	return label, nil
}

func restoreUsageRecords(cfg records.Config, backupFile io.ReadSeeker) error {
	if _, err := backupFile.Seek(0, io.SeekStart); err != nil {
		return err
	}

	backupRecords, err := backup.OpenRecords(backupFile, cfg.StorageKeys)
	if err != nil {
		return err
	}

	if backupRecords == nil {
		return nil // the backup has no usage records
	}

	return records.Restore(cfg, backupRecords)
}

// CheckPeerKeyListed returns an error unless the lists in a backup, or a newer national list, name
// the peer key of this node. Other provinces would refuse an unlisted node, and its recovery would
// never finish. newerList may be nil. CheckPeerKeyListed neither accepts newerList nor verifies its
// chain.
func CheckPeerKeyListed(cfg *config.Config, backupView *registry.View, newerList *national.Document) error {
	protector, err := server.NewProtector(cfg)
	if err != nil {
		return err
	}

	peerKey, err := keyfile.LoadPeerKey(cfg.Federation.IdentityFile, cfg.Node, protector)
	if err != nil {
		return err
	}

	localID, err := peer.IDFromPrivateKey(peerKey)
	if err != nil {
		return err
	}

	view := &registry.View{National: backupView.National, Provinces: backupView.Provinces}
	if newerList != nil && (backupView.National == nil || newerList.Sequence > backupView.National.Sequence) {
		if err := newerList.CheckPinned(newerList.Digest); err != nil { // the list is still missing signatures
			return err
		}

		view.National = newerList
	}

	if !admission.DerivePeerSet(view, backupView.LocalProvince, localID).IsLocalNodeListed {
		return fmt.Errorf(
			"the new node %s is not in any list, so other provinces would refuse it; keep the old IDs (`hutong province node move`), "+
				"or have the coordinator admit request.json and then pass the new list with --national",
			cfg.Node,
		)
	}

	return nil
}

// Recover turns a stopped node whose cluster has permanently lost its majority into a single-node
// cluster. See repair.Recover.
func Recover(
	ctx context.Context,
	cfg *config.Config,
	opts repair.RecoverOptions,
	log *slog.Logger,
) (repair.Inspection, error) {
	registryCfg, err := registryConfigForRebuild(cfg, log)
	if err != nil {
		return repair.Inspection{}, err
	}

	return repair.Recover(ctx, registryCfg, opts)
}

// Resync copies the state of the other members to a stopped node over the Raft port: see repair.Resync.
func Resync(
	ctx context.Context,
	cfg *config.Config,
	sourceNodeID string,
	onProgress func(done, total uint64),
	log *slog.Logger,
) (repair.ResyncResult, error) {
	registryCfg, err := registryConfigForRebuild(cfg, log)
	if err != nil {
		return repair.ResyncResult{}, err
	}

	protector, err := server.NewProtector(cfg)
	if err != nil {
		return repair.ResyncResult{}, err
	}

	certificate, err := openClusterCertificate(cfg, protector, log)
	if err != nil {
		return repair.ResyncResult{}, err
	}

	certificate.applyTo(&registryCfg)
	return repair.Resync(ctx, registryCfg, sourceNodeID, onProgress)
}

// Inspect describes the data directory of a stopped node: see repair.Inspect.
func Inspect(cfg *config.Config, log *slog.Logger) (repair.Inspection, error) {
	registryCfg, err := registryConfigForStoppedNode(cfg, log)
	if err != nil {
		return repair.Inspection{}, err
	}

	return repair.Inspect(registryCfg)
}

// registryConfigForRebuild is like registryConfigForStoppedNode, but for operations that replace
// the data directory.
func registryConfigForRebuild(cfg *config.Config, log *slog.Logger) (consensus.Config, error) {
	if err := datadir.CheckLocation(cfg.DataDir); err != nil {
		return consensus.Config{}, err
	}

	return registryConfigForStoppedNode(cfg, log)
}
