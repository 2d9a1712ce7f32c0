package authority

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// canVouch reports whether the authority may make licences valid. Without a heartbeat interval, they would
// stay valid after the connector had stopped. A dry run shows what it would send with an interval.
func (a *Authority) canVouch() bool { return a.info.HeartbeatInterval() != 0 || a.shared.IsDryRun }

// maySendHeartbeat reports whether the last comparison can keep the authority's licences valid.
func (a *Authority) maySendHeartbeat() bool {
	comparison := a.table.comparison
	if a.shared.IsDryRun || !a.canVouch() || comparison == nil {
		return false
	}

	isAgeKnown := comparison.Standby != source.StandbyOfUnknownAge
	return isAgeKnown && !a.hold.StopsHeartbeat() && a.table.comparisonErr == nil
}

// sendHeartbeatIfDue states that the log contains every change that the source had at the last comparison. A later
// poll cannot promise that, because it misses deleted rows, late commits and updates that do not touch the time of
// change. The caller must have marked every licence whose adverse change it holds back.
func (a *Authority) sendHeartbeatIfDue(ctx context.Context) error {
	comparison := a.table.comparison
	minSpacing := min(time.Minute, a.info.HeartbeatInterval()/4)
	isDue := comparison.AsOf.Sub(a.lastHeartbeatAt) >= minSpacing
	if !isDue || !a.maySendHeartbeat() {
		return nil
	}

	// The generation must be the one that was read before the comparison began.
	heartbeat := comparison.info.NewHeartbeat(a.shared.SourceName, comparison.AsOf)
	heartbeat.Batch = a.store.Number
	heartbeat.Instance = a.store.Instance
	profile, err := a.pushHeartbeat(ctx, heartbeat)
	if err != nil {
		return err
	}

	a.lastHeartbeatAt = comparison.AsOf
	if !a.store.HasSentHeartbeat {
		a.store.HasSentHeartbeat = true
		if err := a.store.SaveRecord(); err != nil {
			return err
		}
	}

	return a.saveSourceNames(heartbeat.Generation, &profile)
}

// pushHeartbeat sends a heartbeat, and returns the updated profile. If the node says that the log may have lost
// changes, or that another connector has taken over, the authority forgets its details and its comparison, and starts
// afresh.
func (a *Authority) pushHeartbeat(ctx context.Context, heartbeat api.IssuerHeartbeat) (api.AuthorityProfile, error) {
	profile, err := a.session.Heartbeat(ctx, heartbeat)
	if errors.Is(err, remote.ErrLogChanged) {
		a.info = nil
		a.discardComparisons()
		a.lastHeartbeatAt = time.Time{}
	}

	return profile, err
}
