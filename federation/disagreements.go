package federation

import (
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// DisagreeingProvinces returns the provinces whose latest responses disagree with the local heads
// of the current epoch: those that refused a head, and those that report a later head than this
// cluster has. Both lists are sorted.
//
// These are unverified claims, so they must not affect a verdict. Only the leader's result is
// meaningful: a follower pushes nothing, and its view may lag.
func (n *Node) DisagreeingProvinces() (refusedBy, provincesAhead []trust.Province) {
	entry, localState := lookupProvince(n.cfg.Registry, n.cfg.LocalProvince)
	if entry == nil || localState == nil {
		return nil, nil
	}

	var localSequence uint64
	if localState.Head != nil && localState.Head.Epoch == entry.Epoch {
		localSequence = localState.Head.Sequence
	}

	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()

	for _, province := range slices.Sorted(slices.Values(n.net.AdmittedSet().TargetProvinces)) {
		t := n.pusher.targetFor(province)
		if t.refusedEpoch == entry.Epoch {
			refusedBy = append(refusedBy, province)
		}

		if t.reportedHead.Epoch == entry.Epoch && t.reportedHead.Sequence > localSequence {
			provincesAhead = append(provincesAhead, province)
		}
	}

	return refusedBy, provincesAhead
}

// recordSummary records what the summary of another province says about the local head.
func (p *pusher) recordSummary(province trust.Province, view *registry.View, peerSummary *wire.Summary) {
	var reportedHead wire.ProvinceSummary
	index := slices.IndexFunc(
		peerSummary.Provinces,
		func(s wire.ProvinceSummary) bool { return s.Province == view.LocalProvince },
	)
	if index >= 0 {
		reportedHead = peerSummary.Provinces[index]
	}

	p.mu.Lock()
	t := p.targetFor(province)
	t.reportedHead = reportedHead
	wasUnreachable := t.isUnreachable
	t.isUnreachable = false
	p.mu.Unlock()

	localState := view.Provinces[view.LocalProvince]
	if index < 0 || localState == nil || localState.Head == nil {
		return
	}

	p.updateEstimate(province, localState.Head, reportedHead)

	// The exchange delivers the head too, but only the response to a push reports a refusal.
	if wasUnreachable && reportedHead.Digest != localState.Head.Digest && p.registry.IsLeader() {
		p.net.Go(func() { p.pushHead(t, localState.Head) })
	}
}

// recordResponse records whether the target responded to the push of a head of the given epoch, and
// whether it refused the head.
func (p *pusher) recordResponse(t *pushTarget, epoch uint64, attempt pushAttempt) {
	p.mu.Lock()
	defer p.mu.Unlock()

	t.isUnreachable = attempt.err != nil
	if attempt.err == nil && attempt.response.Outcome == wire.OutcomeRefused {
		t.refusedEpoch = epoch
	}
}
