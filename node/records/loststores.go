package records

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust"
)

const (
	lostStoresKey = "lost"
	// maxSettleDelay is how long a loss waits for a member that may have copies but does not respond.
	maxSettleDelay = time.Hour
)

// A lostStore is a store that is gone. Searches report its whole period as a gap until the loss is
// settled: until a member has adopted its copies, or it is clear that there are none.
type lostStore struct {
	_       struct{}     `cbor:",toarray"`
	Summary storeSummary // the last one
	LostAt  trust.Time
}

// uncoveredPeriods returns the periods in which the store may have had records of a province that
// the copies do not include. After a handover there are none.
func (l *lostStore) uncoveredPeriods(home trust.Province, covered coverage) []period {
	start := l.Summary.earliestRecordTime(home)
	periods := []period{{start, l.LostAt}}
	if covered.Start < covered.End {
		periods = []period{{start, min(l.LostAt, covered.Start-1)}, {max(start, covered.End), l.LostAt}}
	}

	return slices.DeleteFunc(periods, func(p period) bool { return p.start > p.end })
}

func addLosses(losses map[lossKey]period, home trust.Province, periods []period) {
	for _, p := range periods {
		losses[lossKey{home, gapLost}] = losses[lossKey{home, gapLost}].extend(p)
	}
}

// markStoreLost notes that a store is gone. The caller must hold mu.
func (m *Manager) markStoreLost(s *storeSummary) {
	m.lostStores = append(m.lostStores, lostStore{Summary: *s, LostAt: m.now()})
	wake(m.maintenanceWakeCh)
}

// addGapsOfLostStore has the next flush write the store's gaps. The caller must hold mu.
func (m *Manager) addGapsOfLostStore(lost lostStore, covered coverage) {
	for _, home := range m.homeProvinces() {
		periods := lost.uncoveredPeriods(home, covered)
		addLosses(m.pendingLosses, home, periods)
		if home == m.cfg.LocalProvince && len(periods) > 0 {
			m.cfg.Logger.Warn("a node's usage records were lost; lookups report the affected period as a gap",
				"node", lost.Summary.NodeID, "from", periods[0].start)
		}
	}
}

// oldestUnsettledTime returns the start of the gaps that this node may still have to write, or
// endOfTime.
func (m *Manager) oldestUnsettledTime() trust.Time {
	m.mu.Lock()
	defer m.mu.Unlock()

	oldestAt := endOfTime
	for _, lost := range m.lostStores {
		oldestAt = min(oldestAt, lost.Summary.MinNewRecordTime)
		for _, t := range lost.Summary.OldestByHome {
			oldestAt = min(oldestAt, t)
		}
	}

	return oldestAt
}

// settleLostStores writes the gaps of those lost stores whose copies are accounted for.
func (m *Manager) settleLostStores(ctx context.Context) {
	m.mu.Lock()
	lostStores := slices.Clone(m.lostStores)
	m.mu.Unlock()

	for _, lost := range lostStores {
		covered, haveAllResponded := m.fetchCoverage(ctx, m.allNodeIDs(), lost.Summary.StoreID)
		isOverdue := m.now() > lost.LostAt.Add(maxSettleDelay)
		hasNoCopies := covered.NodeID == "" && (haveAllResponded || isOverdue)
		if ctx.Err() != nil || (!covered.IsAdopted && !hasNoCopies) {
			continue
		}

		m.mu.Lock()
		m.addGapsOfLostStore(lost, covered)
		m.lostStores = slices.DeleteFunc(m.lostStores, func(l lostStore) bool {
			return l.Summary.RunID == lost.Summary.RunID && l.LostAt == lost.LostAt
		})

		m.summaryDirty = true
		m.mu.Unlock()
	}
}

// fetchCoverage asks nodes for their copies of a store, and returns the coverage that reaches furthest.
func (m *Manager) fetchCoverage(
	ctx context.Context,
	nodeIDs []string,
	storeID int64,
) (best coverage, haveAllResponded bool) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()

	responses := make([]coverage, len(nodeIDs))
	errs := make([]error, len(nodeIDs))
	var wg sync.WaitGroup
	for i, id := range nodeIDs {
		wg.Go(func() {
			responses[i], errs[i] = callMember(ctx, m, id, callCoverage, (*Manager).serveCoverage, storeID)
		})
	}

	wg.Wait()
	haveAllResponded = true
	for i, covered := range responses {
		if errs[i] != nil {
			// A member that does not know the call has no copies.
			refusal, isRefusal := errors.AsType[*trust.Refusal](errs[i])
			haveAllResponded = haveAllResponded && isRefusal && refusal.Code == trust.Malformed
		} else if covered.NodeID != "" && covered.End >= best.End {
			best = covered
		}
	}

	return best, haveAllResponded
}
