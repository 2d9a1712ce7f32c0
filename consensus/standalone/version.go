package standalone

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
)

// FollowClusterVersion raises the registry's cluster version to that of an upstream, as far as this
// build supports it. Older releases cannot open the folder afterwards. upstreamVersion is 0 if it is
// unknown, as for a directory. Run and ConvertLists then convert the stored trust lists.
//
// Format version 2 raises the cluster version too. Every release that reads that format supports
// state.VersionListBlocks, so there is no older release to go back to.
//
// The error wraps ErrDiskFull if the conversion would not fit. Nothing has changed then.
func (r *Registry) FollowClusterVersion(upstreamVersion uint64) error {
	tx := r.ReadTx()
	defer tx.Close()

	version := min(upstreamVersion, state.MaxClusterVersion)
	if nationalList := tx.View.National; nationalList != nil && nationalList.Policy.FormatVersion >= 2 {
		version = max(version, state.VersionListBlocks)
	}

	if version <= max(1, tx.View.ClusterVersion) {
		return nil
	}

	neededBytes, err := state.ConversionSpace(tx)
	if err != nil {
		return err
	}

	if freeBytes := r.freeBytes(); freeBytes < neededBytes {
		return fmt.Errorf("%w: free space is %d MiB, but converting the trust lists needs %d",
			ErrDiskFull, freeBytes>>20, neededBytes>>20)
	}

	if _, err := r.apply(&state.RaiseClusterVersion{Version: version}); err != nil {
		return fmt.Errorf("raising the cluster version: %w", err)
	}

	r.cfg.Logger.Info("raised the cluster version of the mirror's folder", "version", version)
	return nil
}

// ConvertLists converts the trust lists that were stored under cluster version 1, if a later version
// is in force. It is for callers that do not call Run.
func (r *Registry) ConvertLists(ctx context.Context) error {
	if r.View().ClusterVersion < state.VersionListBlocks {
		return nil
	}

	if err := r.verifier.ConvertLegacyLists(ctx, r.cfg.Logger); err != nil {
		return fmt.Errorf("converting the stored trust lists: %w", err)
	}

	return nil
}
