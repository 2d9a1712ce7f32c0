package state

import (
	"fmt"
	"math"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// The national list pins a province's log by size and root, at the start of an epoch and after a
// compromise. A restored cluster may have only the beginning of that log. It cannot fetch the rest
// under a head, because the epoch of the last head has ended and the key may be compromised. The
// cluster therefore recovers: it stages leaves without a head, and they join the log when they
// reach the root that the coordinator signed.

// missingPinnedLog returns the pinned state of the local log if the log is shorter, or else nil.
func (p *province) missingPinnedLog() *national.LogState {
	if !p.log.diverged || p.nationalEntry == nil {
		return nil
	}

	pinnedState := p.nationalEntry.LogState
	if p.nationalEntry.InCompromisedEpoch() {
		pinnedState = &p.nationalEntry.Compromised.Log
	}

	if pinnedState == nil || pinnedState.Size <= p.log.tree.Size() {
		return nil
	}

	return pinnedState
}

// prepareLogForEpoch prepares the local log for an epoch that starts at target. The leaves after
// the last head, whether in the log or saved as unpublished, may differ from the pinned leaves.
// They stay in the log only if they lead to target.
func (p *province) prepareLogForEpoch(b *store.Batch, target national.LogState) error {
	log := &p.log
	publishedSize := p.log.tree.Size()
	if p.head != nil {
		publishedSize = min(publishedSize, p.head.Log.Size)
	}

	if publishedSize >= target.Size {
		return nil
	}

	if log.tree.Size() < target.Size {
		if err := log.appendUnpublished(b, 0, math.MaxInt64); err != nil {
			return err
		}
	}

	hasTargetPrefix, err := log.hasPrefix(b, target)
	if err != nil {
		return err
	}

	if hasTargetPrefix {
		return nil // the leaves lead to target, so they stay
	}

	return log.moveToUnpublished(b, publishedSize)
}

// recoverMissingLog starts a recovery if the local log is shorter than the pinned one. So a cluster
// with a missing log is always recovering.
func (m *Machine) recoverMissingLog(b *store.Batch, now trust.Time) error {
	p := m.provinces[m.localProvince]
	if p == nil || p.missingPinnedLog() == nil || m.recovery.isActive() {
		return nil
	}

	p.log.skipLostPositions(m.latestTime)
	reason := fmt.Sprintf("the national list pins %d leaves of %s, and this cluster has lost some of them",
		p.missingPinnedLog().Size, p.code)
	return m.recovery.begin(b, registry.Recovery{StartedAt: now, Reason: reason}, m.localProvinceView())
}

// promoteStaged moves the staged leaves up to target into the log, if they hash to its root.
func (l *statusLog) promoteStaged(b *store.Batch, target national.LogState) error {
	if l.stagedTree == nil || l.stagedTree.Size() < target.Size {
		return nil
	}

	tree, end, err := l.db().loadPrefix(b, target.Size)
	if err != nil {
		return err
	}

	if tree.Root() != target.Root {
		return nil // the staged leaves belong to a different log
	}

	oldSize := l.tree.Size()
	l.extend(b, &logExtension{tree: tree, end: end, keepsStaged: l.stagedTree.Size() > target.Size}, nil)
	return l.countLeavesFrom(b, oldSize)
}
