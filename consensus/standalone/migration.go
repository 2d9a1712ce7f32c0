package standalone

import (
	"context"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// Migrate raises cluster version 1, and converts the trust lists that were stored under it. It is for
// callers that do not call Run.
func (r *Registry) Migrate(ctx context.Context) error {
	if err := r.verifier.Migrate(ctx, r.cfg.Logger); err != nil {
		return fmt.Errorf("converting the stored trust lists: %w", err)
	}

	return nil
}

// raiseToListBlocks is the verifier's accept.Config.RaiseToListBlocks.
func (r *Registry) raiseToListBlocks(context.Context) error {
	err := r.FollowClusterVersion(state.VersionListBlocks)
	if errors.Is(err, ErrDiskFull) {
		return trust.Refuse(trust.Behind, "%s", err)
	}

	return err
}

// checkConversionFits returns an error that wraps ErrDiskFull unless the disk has room for converting the
// lists of cluster version 1.
func (r *Registry) checkConversionFits() error {
	tx := r.ReadTx()
	defer tx.Close()

	neededBytes, err := state.ConversionSpace(tx)
	if err != nil {
		return err
	}

	if freeBytes := r.freeBytes(); freeBytes < neededBytes {
		const mib = 1 << 20
		return fmt.Errorf("%w: free space is %d MiB, but converting the trust lists needs %d",
			ErrDiskFull, freeBytes/mib, (neededBytes+mib-1)/mib)
	}

	return nil
}
