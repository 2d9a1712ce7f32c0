package standalone

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
)

// FollowClusterVersion raises the registry's cluster version to that of an upstream, as far as this
// build supports it, and at least to state.VersionListBlocks. upstreamVersion is 0 if it is unknown, as
// for a directory.
//
// The error wraps ErrDiskFull if the conversion of the stored trust lists would not fit. Nothing has
// changed then.
func (r *Registry) FollowClusterVersion(upstreamVersion uint64) error {
	version := max(state.VersionListBlocks, min(upstreamVersion, state.MaxClusterVersion))
	if version <= r.View().ClusterVersion {
		return nil
	}

	if err := r.checkConversionFits(); err != nil {
		return err
	}

	if _, err := r.apply(&state.RaiseClusterVersion{Version: version}); err != nil {
		return fmt.Errorf("raising the cluster version: %w", err)
	}

	r.cfg.Logger.Info("raised the cluster version of the mirror's folder", "version", version)
	return nil
}
