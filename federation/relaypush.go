package federation

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust/registry/head"
)

// minPushAllowance is how long a relay may always take to confirm a head without being charged.
const minPushAllowance = time.Second

// A relayState is what the origin knows about a target's progress, for the sake of the target's
// children. pusher.mu guards it.
type relayState struct {
	confirmedHead *head.Document // the newest head that the target has confirmed; may be nil
	hasFailed     bool           // the last push was not confirmed, and no confirmation has followed
	budget        relayBudget

	pushStartedAt    time.Time     // zero unless a push is running
	awaitedSince     time.Time     // zero unless a child has waited for the running push
	isBulkPush       bool          // the running push brings more than maxDirectBytes of leaves
	lastBulkDuration time.Duration // of the last confirmed bulk push; 0 if there was none

	changedCh chan struct{} // see pushTarget.notifyChange
}

// notifyChange wakes the goroutines that wait for the target's progress. The caller holds pusher.mu.
func (t *pushTarget) notifyChange() {
	close(t.relay.changedCh)
	t.relay.changedCh = make(chan struct{})
}

// pushInTreeOrder pushes doc, or the part of the log that the target's parent can already serve. In
// the second case doc stays queued, so a revocation that follows a bulk load goes straight to the
// target as soon as the target has the load. It reports whether a retry may help.
func (p *pusher) pushInTreeOrder(t *pushTarget, doc *head.Document) (shouldRetry bool) {
	offeredDoc := p.awaitParent(t, doc)

	p.beginPush(t, p.preparePush(t, offeredDoc).isBulk())
	shouldRetry = p.pushHead(t, offeredDoc)
	p.endPush(t, offeredDoc)

	if !shouldRetry && isOlder(offeredDoc, doc) {
		p.requeue(t, doc)
	}

	return shouldRetry
}

// awaitParent returns the head to offer to the target next. That is doc, unless doc brings a bulk
// load that the target's parent can relay. It then waits until the parent has confirmed leaves that
// the target is missing, and returns the parent's head.
func (p *pusher) awaitParent(t *pushTarget, doc *head.Document) *head.Document {
	for {
		parentCode := parentOf(p.net.AdmittedSet().TargetProvinces, doc.Province, t.province)
		if parentCode == doc.Province || !p.preparePush(t, doc).isBulk() {
			return doc
		}

		isAdmitted := len(p.net.PeersOf(t.province)) > 0
		if !isAdmitted || len(p.net.ConnectedPeersOf(parentCode)) == 0 {
			return doc
		}

		p.mu.Lock()
		parent := p.targetFor(parentCode)
		offeredDoc, timeoutCh := p.chooseHead(t, parent, doc)
		parentChangedCh := parent.relay.changedCh
		targetChangedCh := t.relay.changedCh
		p.mu.Unlock()

		if offeredDoc != nil {
			return offeredDoc
		}

		select {
		case <-parentChangedCh:
		case <-targetChangedCh: // an exchange may have brought the leaves
		case <-timeoutCh:
		case <-p.net.Context().Done():
			return doc
		}
	}
}

// chooseHead returns the head to offer to a target that is missing bulk leaves of doc, or nil if the
// target should wait for its parent. timeoutCh is nil while the parent is itself waiting, because
// that wait has its own timeout. The caller holds mu.
func (p *pusher) chooseHead(
	t, parent *pushTarget,
	doc *head.Document,
) (offeredDoc *head.Document, timeoutCh <-chan time.Time) {
	now := time.Now()
	relay := &parent.relay
	relay.budget.renew(now)

	if !t.hasEstimate {
		return doc, nil // the target may only be missing a revocation
	}

	if t.refusedEpoch == doc.Epoch {
		return doc, nil // the target would refuse the parent's head again and again
	}

	parentHead := relay.confirmedHead
	if parentHead != nil && parentHead.Epoch == doc.Epoch && parentHead.Log.Size > t.estimate.logSize {
		return parentHead, nil
	}

	if !parent.isPushing || relay.hasFailed || relay.budget.remaining() == 0 {
		return doc, nil
	}

	if relay.pushStartedAt.IsZero() {
		return nil, nil
	}

	if relay.awaitedSince.IsZero() {
		relay.awaitedSince = now
	}

	if timeLeft := relay.budget.remaining() - now.Sub(relay.awaitedSince); timeLeft > 0 {
		return nil, time.After(timeLeft)
	}

	// If most provinces are this slow, the cause is the local link or the size of the batch.
	if p.typicalBulkDuration(parent, now) < maxRelayDelay/2 {
		relay.budget.exhaust()
		p.log.Info("skipping a relay that confirms heads too slowly", "relay", parent.province)
	}

	return doc, nil
}

// beginPush records that a push to the target starts.
func (p *pusher) beginPush(t *pushTarget, isBulk bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	t.relay.pushStartedAt = time.Now()
	t.relay.isBulkPush = isBulk
	t.notifyChange()
}

// endPush records that the push of doc has ended. If the target kept its children waiting for more
// than twice as long as other provinces need, it is charged the difference.
func (p *pusher) endPush(t *pushTarget, doc *head.Document) {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := time.Now()
	relay := &t.relay
	relay.hasFailed = relay.confirmedHead == nil || isOlder(relay.confirmedHead, doc)
	hasConfirmedBulk := relay.isBulkPush && !relay.hasFailed
	if hasConfirmedBulk {
		relay.lastBulkDuration = now.Sub(relay.pushStartedAt)
	}

	switch {
	case !relay.awaitedSince.IsZero():
		relay.budget.charge(now.Sub(relay.awaitedSince) - p.pushAllowance(t, now))
	case hasConfirmedBulk:
		// A relay may have been late only because it was waiting for its own parent.
		relay.budget.reinstate(p.pushAllowance(t, now) - relay.lastBulkDuration)
	}

	relay.pushStartedAt = time.Time{}
	relay.awaitedSince = time.Time{}
	relay.isBulkPush = false
	t.notifyChange()
}

// pushAllowance returns how long the target may take to confirm a head without being charged. The
// caller holds mu.
func (p *pusher) pushAllowance(t *pushTarget, now time.Time) time.Duration {
	return max(minPushAllowance, 2*p.typicalBulkDuration(t, now))
}

// typicalBulkDuration returns the median time that the targets other than excluded need to confirm
// a bulk push, or 0 if it is unknown. The caller holds mu.
func (p *pusher) typicalBulkDuration(excluded *pushTarget, now time.Time) time.Duration {
	var durations []time.Duration
	for _, t := range p.targets {
		if t == excluded || t.relay.hasFailed {
			continue
		}

		// A push that is still running gives a lower bound, which says little if it started later.
		duration := t.relay.lastBulkDuration
		if t.relay.isBulkPush && t.relay.pushStartedAt.Sub(excluded.relay.pushStartedAt) < minPushAllowance {
			duration = max(duration, now.Sub(t.relay.pushStartedAt))
		}

		if duration > 0 {
			durations = append(durations, duration)
		}
	}

	if len(durations) == 0 {
		return 0
	}

	slices.Sort(durations)
	return durations[(len(durations)-1)/2]
}
