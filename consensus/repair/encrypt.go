package repair

import (
	"errors"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/raftlog"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

// WithNodeLocked calls f and keeps the node from starting meanwhile. It returns ErrNodeRunning if
// the node is running.
func WithNodeLocked(cfg replica.Config, f func() error) error {
	if _, err := datadir.Load(cfg.FileSystem(), cfg.Dir, cfg.Identity()); err != nil {
		return err
	}

	lock, err := store.Lock(cfg.FileSystem(), cfg.StoreConfig().Dir)
	if isInUse(err) {
		return ErrNodeRunning
	}

	if err != nil {
		return err
	}

	return errors.Join(f(), lock.Close())
}

// EncryptLog rewrites the Raft log under the current storage key, and drops the pages with the old
// entries. Call it from within WithNodeLocked.
func EncryptLog(cfg replica.Config, allowPlain bool) error {
	file, err := raftlog.Open(replica.LogPath(cfg.Dir))
	if err != nil {
		return err
	}

	err = errors.Join(raftlog.EncryptedLog{Log: file, Keys: cfg.StorageKeys}.Encrypt(allowPlain), file.Close())
	if err != nil {
		return err
	}

	_, err = raftlog.Compact(replica.LogPath(cfg.Dir))
	return err
}

// VerifyLog authenticates and counts the entries of the Raft log. Call it from within
// WithNodeLocked.
func VerifyLog(cfg replica.Config) (cryptfs.KeyCounts, error) {
	file, err := raftlog.Open(replica.LogPath(cfg.Dir))
	if err != nil {
		return nil, err
	}
	defer file.Close()

	return raftlog.EncryptedLog{Log: file, Keys: cfg.StorageKeys}.Verify()
}
