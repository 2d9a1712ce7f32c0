package files

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust/progress"
)

// Several sources take turns in delivering the parts of a province. The rules are those between
// provinces: the first byte must arrive soon, a download then continues for as long as it makes
// progress, and a generous limit on the whole turn stops a source that sends just enough. The
// timeouts grow each time that one expires, so a download completes on any link.
//
// A hostile source could use such a turn to delay every revocation. So a source that has recently
// had a long turn must yield to a waiting source that has not.
const (
	// These bound provinceSync.sourceTimeout, which is the wait for the first byte of a file.
	minSourceTimeout = 2 * time.Second
	maxSourceTimeout = 4 * time.Minute
	// minStepTimeout is how long each progress.Step bytes may take at first.
	minStepTimeout = 10 * time.Second
	// timeoutsPerTurn is the length of a turn in units of sourceTimeout: five minutes at first.
	timeoutsPerTurn = 150
	// A source that has spent longTurn on the downloads of one job must yield for yieldPeriod.
	longTurn    = minStepTimeout
	yieldPeriod = time.Hour
)

// errSourceSlow ends the turn of a source.
var errSourceSlow = errors.New("the upstream is too slow; trying another upstream")

// fetchWithinTurn fetches a file, and sets isUpstreamSlow if the source's turn ends first.
func (j *syncJob) fetchWithinTurn(ctx context.Context, name string) ([]byte, error) {
	if j.isTurnOver(j.fetchDuration) {
		j.isUpstreamSlow = true
		return nil, errSourceSlow
	}

	stepTimeout := max(j.sourceTimeout, minStepTimeout)
	if j.mustYield {
		stepTimeout = j.sourceTimeout
	}

	turnCtx, meter, endTurn := progress.WithTimeout(ctx, stepTimeout)
	defer endTurn()

	firstByteTimer := time.AfterFunc(j.sourceTimeout, func() {
		if meter.Total() == 0 {
			endTurn()
		}
	})
	defer firstByteTimer.Stop()

	turnStartedAt := time.Now().Add(-j.fetchDuration)
	turnCtx, _ = progress.WithMeter(turnCtx, func() {
		j.recordTurn(time.Since(turnStartedAt))
		if j.isTurnOver(time.Since(turnStartedAt)) {
			endTurn()
		}
	})

	raw, err := j.upstream.source.Fetch(turnCtx, name)
	j.fetchDuration = time.Since(turnStartedAt)
	j.recordTurn(j.fetchDuration)
	j.isUpstreamSlow = err != nil && turnCtx.Err() != nil && ctx.Err() == nil
	return raw, err
}

// recordTurn notes that the source has spent elapsed on the downloads of this job.
func (j *syncJob) recordTurn(elapsed time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()

	if elapsed >= longTurn {
		j.upstream.lastLongTurnAt = time.Now()
	}
}

// isTurnOver reports whether the source must stop after elapsed, even if it is making progress.
func (j *syncJob) isTurnOver(elapsed time.Duration) bool {
	if elapsed > timeoutsPerTurn*j.sourceTimeout {
		return true
	}

	if !j.mustYield || elapsed <= j.sourceTimeout {
		return false
	}

	j.mu.Lock()
	defer j.mu.Unlock()

	return slices.ContainsFunc(j.offers, func(o *provinceOffer) bool {
		isWaiting := len(o.pendingEntries) > 0 && o.err == nil
		return isWaiting && !o.upstream.hadLongTurn()
	})
}

// hadLongTurn reports whether the source must yield to others. The caller holds mu.
func (u *upstream) hadLongTurn() bool { return time.Since(u.lastLongTurnAt) < yieldPeriod }
