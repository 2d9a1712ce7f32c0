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
// compromise. A restored cluster may have only the beginning of that log. No head can bring it the
// rest, because the epoch of the last one has ended and its key may be stolen. So the cluster
// recovers: it stages leaves without a head, and they join the log when they reach the root that
// the coordinator signed.

// missingLog returns the pinned state of the own log if the log is shorter, or else nil.
func (p *province) missingLog() *national.LogState {
	if !p.log.diverged || p.entry == nil {
		return nil
	}

	want := p.entry.LogState
	if p.entry.InCompromisedEpoch() {
		want = &p.entry.Compromised.Log
	}

	if want == nil || want.Size <= p.log.tree.Size() {
		return nil
	}

	return want
}

// approach prepares the own log for an epoch that starts at want. Leaves after the last head may or
// may not be the pinned ones, whether they are in the log or were saved as unpublished. They stay
// in the log only if they lead to want.
func (p *province) approach(b *store.Batch, want national.LogState) error {
	l := &p.log
	published := p.log.tree.Size()
	if p.head != nil {
		published = min(published, p.head.Log.Size)
	}

	if published >= want.Size {
		return nil
	}

	if l.tree.Size() < want.Size {
		if err := l.appendUnpublished(b, 0, math.MaxInt64); err != nil {
			return err
		}
	}

	if reached, err := l.beginsWith(b, want); err != nil || reached {
		return err
	}

	return l.saveUnpublished(b, published)
}

// recoverMissingLog starts a recovery if the own log is shorter than the pinned one. So a cluster
// with a missing log is always recovering.
func (m *Machine) recoverMissingLog(b *store.Batch, now trust.Time) error {
	p := m.provinces[m.own]
	if p == nil || p.missingLog() == nil || m.recovery.active() {
		return nil
	}

	p.log.skipUnknown(m.newest)
	why := fmt.Sprintf("the national list pins %d leaves of %s, and this cluster has lost some of them",
		p.missingLog().Size, p.code)
	return m.recovery.begin(b, registry.Recovery{StartedAt: now, Reason: why}, m.ownView())
}

// reachPinned moves the staged leaves up to want into the log, if they have its root.
func (l *statusLog) reachPinned(b *store.Batch, want national.LogState) error {
	if l.staged == nil || l.staged.Size() < want.Size {
		return nil
	}

	tree, end, err := l.db().prefix(b, want.Size)
	if err != nil || tree.Root() != want.Root {
		return err
	}

	from := l.tree.Size()
	l.extend(b, &tail{tree: tree, end: end, stays: l.staged.Size() > want.Size}, nil)
	return l.countFrom(b, from)
}
