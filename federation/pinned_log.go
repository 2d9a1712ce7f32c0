package federation

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust/registry"
)

// pinnedLogRetryDelay is the pause after a failed attempt to fetch the pinned log. Each attempt may
// download several subtrees.
const pinnedLogRetryDelay = 3 * time.Second

// recoverPinnedLog fetches the local log in the background if the national list pins more leaves
// than the cluster has and no earlier fetch is still running.
func (f *fetcher) recoverPinnedLog() {
	view := f.registry.View()
	localState := view.Provinces[view.LocalProvince]
	if localState == nil || localState.MissingLog == nil || !f.isFetchingPinnedLog.CompareAndSwap(false, true) {
		return
	}

	f.net.Go(func() {
		defer f.isFetchingPinnedLog.Store(false)
		if err := f.fetchPinnedLog(f.net.Context(), localState); err != nil {
			f.log.Warn("fetching the log that the national list pins",
				"province", localState.Code, "leaves", localState.MissingLog.Size, "error", err)
			_ = delay.Sleep(f.net.Context(), pinnedLogRetryDelay)
		}
	})
}

// fetchPinnedLog stages the leaves up to localState.MissingLog, from any peer that has them. If the
// leaves that are already staged belong to a different log, it drops them in preparation for the
// next attempt.
func (f *fetcher) fetchPinnedLog(ctx context.Context, localState *registry.Province) error {
	job := &catchUpJob{
		fetcher:   f,
		update:    registry.Update{Province: localState.Code},
		pinnedLog: *localState.MissingLog,
		storedLog: logToExtend(localState, localState.Log.Size),
	}

	// If enough leaves are already staged, they do not match the pinned root, or the registry would
	// have accepted them.
	finalUpdate := job.update
	err := errLogDiverged
	if job.storedLog.Size < job.pinnedLog.Size {
		finalUpdate, err = job.run(ctx, "")
	}

	switch {
	case errors.Is(err, errLogDiverged) && localState.StagedLog.Size > 0:
		return f.registry.StageLeaves(ctx, job.update)
	case err != nil:
		return err
	case len(finalUpdate.Leaves) == 0:
		return nil // the job has staged all leaves
	}

	return f.registry.StageLeaves(ctx, finalUpdate)
}
