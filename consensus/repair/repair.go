// Package repair works on the data directory of a stopped node, for the failures that Raft cannot
// repair:
//   - Restore creates the directory from a backup, when the whole cluster is lost.
//   - Recover turns a surviving node into a cluster of one, when the majority is permanently lost.
//   - Resync replaces a state that has diverged with that of the other nodes.
//   - Move takes the only node of a pilot into a different federation.
//   - Inspect, CompactLog, EncryptLog and VerifyLog examine or rewrite the Raft log.
//
// The first four build their result beside the original and swap it in when it is complete. After
// Restore or Recover the cluster may be missing heads that it has published, so both mark the state
// as recovering: the cluster signs nothing until it has asked the other provinces (see
// leader.Recoverer).
package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/raftlog"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

var (
	// ErrNodeRunning is returned by CompactLog, Move and WithNodeLocked when the node is running.
	ErrNodeRunning = errors.New("the node is running; stop it first")
	// ErrRestoreRefused is returned when an intact backup is rejected.
	ErrRestoreRefused = errors.New("cannot restore the backup")
	// ErrRecoverRefused is returned when a recovery is rejected. The data directory is unchanged.
	ErrRecoverRefused = errors.New("cannot recover the node")
	// ErrResyncRefused is returned when a resync is rejected.
	ErrResyncRefused = errors.New("the node's state was not replaced")
)

// isInUse reports whether err means that a running node has locked the state or the log.
func isInUse(err error) bool {
	return err != nil &&
		(errors.Is(err, syscall.EAGAIN) ||
			errors.Is(err, raftlog.ErrInUse) ||
			strings.Contains(err.Error(), "lock held"))
}

// loadDataDir opens an existing data directory.
func loadDataDir(cfg replica.Config) (*datadir.Dir, error) {
	dir, err := datadir.Load(cfg.FileSystem(), cfg.Dir, cfg.Identity())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s does not contain a node's data", ErrRecoverRefused, cfg.Dir)
	}

	return dir, err
}

// withReplica opens the replica in an existing data directory, calls f, and closes it.
func withReplica(cfg replica.Config, f func(*replica.Replica, *datadir.Dir) error) error {
	dir, err := loadDataDir(cfg)
	if err != nil {
		return err
	}

	// If the disk fails, the node's previous state is still intact.
	cfg.Exit = func(code int) { panic(fmt.Sprintf("the disk failed, exit code %d", code)) }
	rep := replica.New(cfg)
	if err := rep.Open(dir); err != nil {
		return errors.Join(err, rep.Close(nil))
	}

	return errors.Join(f(rep, dir), rep.Close(nil))
}

// readState opens only the state and returns what f reads from it.
func readState[T any](cfg replica.Config, f func(*store.Store) (T, error)) (v T, err error) {
	s, err := store.Open(cfg.StoreConfig())
	if err != nil {
		return v, err
	}

	v, err = f(s)
	return v, errors.Join(err, s.Close())
}

// recordClusterVersion records the cluster version of a newly installed state in its data
// directory. It fails if this build is too old for the state.
func recordClusterVersion(cfg replica.Config, dir *datadir.Dir, s *store.Store) error {
	v, err := s.View()
	if err != nil {
		return err
	}
	defer v.Close()

	version, err := state.ClusterVersion(v)
	if err != nil {
		return err
	}

	// The version is recorded even if this build is too old, so that it refuses the directory from now on.
	if err := dir.RaiseClusterVersion(version); err != nil {
		return err
	}

	return state.CheckClusterVersion(version, cfg.NewestClusterVersion())
}

// CompactLog releases the free space in the Raft log. It returns the errors of raftlog.Compact, a
// StopError for a corrupt log, or ErrNodeRunning. It returns datadir.ErrWrongDir for a directory in
// a different format, whose log would appear corrupt.
func CompactLog(dir string) (sizes raftlog.CompactResult, err error) {
	if _, err := datadir.ReadIdentity(store.DiskFS, dir); err != nil {
		return sizes, err
	}

	sizes, err = lockAndCompactLog(dir)
	if isInUse(err) {
		return sizes, fmt.Errorf("compacting the Raft log in %s: %w", dir, ErrNodeRunning)
	}

	return sizes, replica.WithRemedy(err)
}

func lockAndCompactLog(dir string) (raftlog.CompactResult, error) {
	lock, err := store.Lock(store.DiskFS, filepath.Join(dir, "state"))
	if err != nil {
		return raftlog.CompactResult{}, err
	}

	sizes, err := raftlog.Compact(replica.LogPath(dir))
	return sizes, errors.Join(err, lock.Close())
}
