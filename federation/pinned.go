package federation

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust/registry"
)

// pinnedRetry is the pause after a failed attempt to fetch the pinned log. Each attempt may
// download several subtrees.
const pinnedRetry = 3 * time.Second

// recoverPinned fetches the own log in the background, if the national list pins more of it than
// the cluster has and no earlier call is still at work.
func (f *fetcher) recoverPinned() {
	view := f.registry.View()
	own := view.Provinces[view.LocalProvince]
	if own == nil || own.MissingLog == nil || !f.pinning.CompareAndSwap(false, true) {
		return
	}

	f.net.Go(func() {
		defer f.pinning.Store(false)
		if err := f.fetchPinned(f.net.Context(), own); err != nil {
			f.log.Warn("fetching the log that the national list pins",
				"province", own.Code, "leaves", own.MissingLog.Size, "error", err)
			_ = delay.Sleep(f.net.Context(), pinnedRetry)
		}
	})
}

// fetchPinned stages the leaves up to own.MissingLog, from any peer that has them. If the staged
// leaves belong to another log, it drops them for the next attempt.
func (f *fetcher) fetchPinned(ctx context.Context, own *registry.Province) error {
	job := &catchUp{
		fetcher: f,
		update:  registry.Update{Province: own.Code},
		log:     *own.MissingLog,
		held:    beginning(own, own.Log.Size),
	}

	// the registry would have taken enough staged leaves with the pinned root
	last := job.update
	err := errOtherLog
	if job.held.Size < job.log.Size {
		last, err = job.run(ctx, f.net.Sources(own.Code, ""))
	}

	switch {
	case errors.Is(err, errOtherLog) && own.StagedLog.Size > 0:
		return f.registry.StageLeaves(ctx, job.update)
	case err != nil || len(last.Leaves) == 0:
		return err
	}

	return f.registry.StageLeaves(ctx, last)
}
