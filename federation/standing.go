package federation

import (
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Standing returns what the other provinces last said against the own heads of the current epoch:
// which refused one, and which report a later one than this cluster has. Both are sorted.
//
// These are unverified claims, so they must not affect a verdict. Only the leader's result is
// meaningful: a follower pushes nothing, and its view may lag.
func (n *Node) Standing() (refusing, ahead []trust.Province) {
	entry, own := lookup(n.cfg.Registry, n.cfg.Own)
	if entry == nil || own == nil {
		return nil, nil
	}

	var signed uint64
	if own.Head != nil && own.Head.Epoch == entry.Epoch {
		signed = own.Head.Sequence
	}

	n.pusher.mu.Lock()
	defer n.pusher.mu.Unlock()

	for _, code := range slices.Sorted(slices.Values(n.net.Admitted().Targets)) {
		t := n.pusher.target(code)
		if t.refusedIn == entry.Epoch {
			refusing = append(refusing, code)
		}

		if t.reported.Epoch == entry.Epoch && t.reported.Sequence > signed {
			ahead = append(ahead, code)
		}
	}

	return refusing, ahead
}

// met records what the summary of another province says about the own head.
func (p *pusher) met(code trust.Province, view *registry.View, theirs *wire.Summary) {
	var line wire.ProvinceSummary
	at := slices.IndexFunc(theirs.Provinces, func(s wire.ProvinceSummary) bool { return s.Province == view.LocalProvince })
	if at >= 0 {
		line = theirs.Provinces[at]
	}

	p.mu.Lock()
	t := p.target(code)
	t.reported = line
	wasUnreachable := t.unreachable
	t.unreachable = false
	p.mu.Unlock()

	own := view.Provinces[view.LocalProvince]
	if at < 0 || own == nil || own.Head == nil {
		return
	}

	p.observe(code, own.Head, line)

	// The exchange delivers the head too, but only the response to a push tells of a refusal.
	if wasUnreachable && line.Digest != own.Head.Digest && p.registry.Leading() {
		p.net.Go(func() { p.push(t, own.Head) })
	}
}

// noteResponse records whether the target responded to the push of a head of an epoch, and refused it.
func (p *pusher) noteResponse(t *target, epoch uint64, a attempt) {
	p.mu.Lock()
	defer p.mu.Unlock()

	t.unreachable = a.err != nil
	if a.err == nil && a.reply.Outcome == wire.Refused {
		t.refusedIn = epoch
	}
}
