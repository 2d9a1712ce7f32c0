package federation

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// maxConfirmations bounds the confirmations of one target. A leaf before the oldest confirmation
// gets that confirmation's time.
const maxConfirmations = 1024

// A confirmation is the time at which a target first confirmed a size of the local log.
type confirmation struct {
	epoch, logSize uint64
	confirmedAt    time.Time
}

// addConfirmation records that the target has accepted doc. The caller holds pusher.mu.
func (t *pushTarget) addConfirmation(doc *head.Document) {
	t.waitingSince = time.Time{}
	t.refusedEpoch = 0
	t.relay.hasFailed = false
	if t.relay.confirmedHead == nil || isOlder(t.relay.confirmedHead, doc) {
		t.relay.confirmedHead = doc
	}

	confirmations := t.confirmations
	if n := len(confirmations); n > 0 {
		if latest := confirmations[n-1]; latest.epoch != doc.Epoch {
			confirmations = nil
		} else if latest.logSize >= doc.Log.Size {
			return
		}
	}

	confirmations = append(confirmations, confirmation{doc.Epoch, doc.Log.Size, time.Now()})
	t.confirmations = confirmations[max(0, len(confirmations)-maxConfirmations):]
}

// Confirmations returns the provinces that have confirmed a head that pins at least logSize leaves
// of the local log, each with a time by which it had done so. Only the leader hears from all
// provinces. A new leader learns their state with its first push.
func (n *Node) Confirmations(epoch, logSize uint64) map[trust.Province]time.Time {
	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()

	coversSize := func(c confirmation) bool { return c.epoch == epoch && c.logSize >= logSize }
	confirmedAt := map[trust.Province]time.Time{}
	for province, t := range n.pusher.targets {
		if i := slices.IndexFunc(t.confirmations, coversSize); i >= 0 {
			confirmedAt[province] = t.confirmations[i].confirmedAt
		}
	}

	return confirmedAt
}

// confirmTimeout is how long a province may leave all heads unconfirmed before ConfirmedLogSize
// ignores it.
const confirmTimeout = time.Minute

// markStillWorking records that the target spent the whole duration of a push fetching and
// accepting data. Such a target still counts towards ConfirmedLogSize: if the provinces that are
// far behind were ignored, writers would not be throttled and could keep those provinces behind.
func (p *pusher) markStillWorking(t *pushTarget) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !t.waitingSince.IsZero() {
		t.waitingSince = time.Now()
	}
}

// confirmedSize returns the number of leaves of the local log that the target has confirmed. The
// caller holds pusher.mu.
func (t *pushTarget) confirmedSize(epoch uint64) uint64 {
	if n := len(t.confirmations); n > 0 {
		if latest := t.confirmations[n-1]; latest.epoch == epoch {
			return latest.logSize
		}
	}

	return 0
}

// ConfirmedLogSize returns how many leaves of the local log the other provinces have confirmed, and
// how many provinces take part. A province takes part while it is connected and is confirming or
// fetching heads. The slowest third of the provinces (the slower one, if there are two) is ignored,
// so a minority can neither hold the result back nor raise it. On a follower, no province takes
// part.
func (n *Node) ConfirmedLogSize(epoch uint64) (size uint64, provinceCount int) {
	if !n.cfg.Registry.IsLeader() {
		return 0, 0
	}

	admittedSet := n.net.AdmittedSet()
	var confirmedSizes []uint64
	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()

	for _, province := range admittedSet.TargetProvinces {
		t := n.pusher.targetFor(province)
		if (t.waitingSince.IsZero() || time.Since(t.waitingSince) < confirmTimeout) &&
			slices.ContainsFunc(admittedSet.PeerIDsByProvince[province], n.net.IsConnected) {
			confirmedSizes = append(confirmedSizes, t.confirmedSize(epoch))
		}
	}

	if len(confirmedSizes) == 0 {
		return 0, 0
	}

	slices.Sort(confirmedSizes)
	return confirmedSizes[(len(confirmedSizes)+1)/3], len(confirmedSizes)
}

// unconfirmedLeafCounts returns, on the leader, the number of local leaves that each other province
// has not confirmed.
func (n *Node) unconfirmedLeafCounts() map[trust.Province]uint64 {
	_, localState := lookupProvince(n.cfg.Registry, n.cfg.LocalProvince)
	if localState == nil || localState.Head == nil || !n.cfg.Registry.IsLeader() {
		return nil
	}

	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()

	leafCounts := map[trust.Province]uint64{}
	localLog := localState.Head.Log
	for _, province := range n.net.AdmittedSet().TargetProvinces {
		leafCounts[province] = localLog.Size - min(
			localLog.Size,
			n.pusher.targetFor(province).confirmedSize(localState.Head.Epoch),
		)
	}

	return leafCounts
}
