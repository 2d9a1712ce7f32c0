package records

import (
	"context"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
)

const (
	// drainTimeout bounds a handover's wait for the database and the other provinces.
	drainTimeout = 2 * time.Second
	// leaveTimeout is how long a node refuses records after its handover. If the node has not been
	// removed by then, it resumes.
	leaveTimeout = 30 * time.Second
)

// IsLeaving reports whether the node is about to be removed. If so, it must not give verdicts,
// because their records would be lost with the node.
func (m *Manager) IsLeaving() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Now().Before(m.leavingUntil)
}

// HandOver prepares for the removal of the member nodeID. The member stops accepting records,
// delivers those of other provinces, and moves its own to the database or completes their copies.
// HandOver then calls removeMember. If the member still has records that exist nowhere else, or does
// not respond, HandOver instead refuses with trust.HoldsRecords, unless acceptLoss is set. After any
// failure it tells the member to resume.
func (m *Manager) HandOver(ctx context.Context, nodeID string, acceptLoss bool, removeMember func() error) error {
	otherIDs := m.otherNodeIDs()
	isUnknownNode := nodeID != m.cfg.NodeID && !slices.Contains(otherIDs, nodeID)
	if len(otherIDs) == 0 || isUnknownNode {
		// removeMember refuses the last node and unknown nodes. A node that never started has no
		// records.
		return removeMember()
	}

	memberSummary, err := callMember(ctx, m, nodeID, callLeave, (*Manager).serveLeave, true)
	m.observeSummary(memberSummary)
	switch {
	case acceptLoss || (err == nil && m.isFullyCopied(ctx, memberSummary)):
		err = removeMember()
	case err != nil:
		err = trust.Refuse(trust.HoldsRecords,
			"cannot determine whether %s has usage records that exist nowhere else; start that node, or accept their loss with --lose-records",
			nodeID)
	default:
		err = trust.Refuse(trust.HoldsRecords,
			"%s has usage records that have not yet been sent to another node, to PostgreSQL or to their province; try again later, or accept their loss with --lose-records",
			nodeID)
	}

	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*announceTimeout)
		defer cancel()

		// If this fails, the member resumes after leaveTimeout.
		memberSummary, _ = callMember(ctx, m, nodeID, callLeave, (*Manager).serveLeave, false)
		m.observeSummary(memberSummary)
	}

	return err
}

// isFullyCopied reports whether a leaving member's store has no records, or only such that another
// member has copies of.
func (m *Manager) isFullyCopied(ctx context.Context, s storeSummary) bool {
	covered, _ := m.fetchCoverage(ctx, m.allNodeIDs(), s.StoreID)
	for _, oldestAt := range s.OldestByHome {
		if oldestAt < covered.Start || covered.End <= s.CreatedAt {
			return false
		}
	}

	return true
}

// serveLeave starts or cancels a handover, announces the resulting summary and returns it.
func (m *Manager) serveLeave(ctx context.Context, isLeaving bool) (storeSummary, error) {
	m.mu.Lock()
	m.leavingUntil = (time.Time{})
	if isLeaving {
		m.leavingUntil = time.Now().Add(leaveTimeout)
	}

	m.mu.Unlock()
	if isLeaving {
		m.drainRecords(ctx)
	}

	m.announceSummary(ctx)
	return m.currentSummary(), m.store.Err()
}

// drainRecords repeatedly triggers the deliveries, the copying and the move to the database, until
// they have nothing left to do or drainTimeout has passed.
func (m *Manager) drainRecords(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	runEvery(ctx, 100*time.Millisecond, nil, func() { // the first pause lets running verdicts queue their records
		// The node may hold the copies of a member that was removed a moment ago.
		m.handleRemovedMembers()
		m.flush(true)
		if m.sendCopies(ctx) || m.oldestUnsettledTime() != endOfTime {
			return
		}

		for home := range m.currentSummary().OldestByHome {
			if home != m.cfg.LocalProvince || m.cfg.Database != nil {
				wake(m.deliveryWakeCh)
				wake(m.maintenanceWakeCh)
				return
			}
		}

		cancel()
	})
}
