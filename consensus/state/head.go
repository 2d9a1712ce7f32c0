package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// prepareHead creates the payload of the next head. All nodes compute the same bytes, and any
// leader signs only those. So two leaders cannot pin different states under one sequence.
func (m *Machine) prepareHead(b *store.Batch, c *PrepareHead) error {
	p, err := m.member(m.own)
	if err != nil {
		return err
	}

	if err := p.mayPrepareHead(); err != nil {
		return err
	}

	h := head.Head{
		Version:      head.FormatVersion,
		Province:     m.own,
		Epoch:        p.entry.Epoch,
		Sequence:     1,
		Issued:       max(c.Now, p.log.end.Recorded, p.publishedUntil()),
		TrustList:    head.ListRef{Number: p.list.Number, Digest: p.list.Digest},
		Log:          p.log.state(),
		NationalList: head.NationalRef{Sequence: m.national.list.Sequence, Digest: m.national.list.Digest},
	}
	if p.head != nil && p.head.Epoch == p.entry.Epoch {
		h.Sequence = p.head.Sequence + 1
	}

	h.Heartbeats = p.encodeHeartbeats(h.Issued)
	payload, err := h.Payload()
	if err != nil {
		return err
	}

	p.pending = payload
	p.pendingEntry = m.entry
	b.Set(store.PendingKey(p.code), payload)
	p.dirty = true
	return nil
}

// mayPrepareHead returns NotReady if the province cannot have a new head now.
func (p *province) mayPrepareHead() error {
	switch {
	case p.entry.Status == national.Withdrawn:
		return trust.Refuse(trust.NotReady, "%s is withdrawn", p.code)
	case p.entry.InCompromisedEpoch():
		return p.checkWritable()
	case p.list == nil:
		return trust.Refuse(trust.NotReady, "%s has not published a trust list", p.code)
	case p.list.Epoch != p.entry.Epoch:
		return trust.Refuse(trust.NotReady, "%s has not published a trust list in epoch %d", p.code, p.entry.Epoch)
	case p.log.diverged:
		return trust.Refuse(trust.NotReady, "the log of %s is not the one that the national list names for epoch %d",
			p.code, p.epoch)
	case p.pending != nil:
		return trust.Refuse(trust.NotReady, "a head of %s waits for its signature", p.code)
	}

	return nil
}

func (m *Machine) signHead(b *store.Batch, c *SignHead) error {
	p, err := m.member(m.own)
	if err != nil {
		return err
	}

	d, err := head.Read(c.Raw)
	if err != nil {
		return err
	}

	if p.head != nil && p.head.Digest == d.Digest {
		return nil // another leader's signature over the same bytes came first
	}

	if p.pending == nil {
		return trust.Refuse(trust.NotReady, "no head of %s waits for a signature", p.code)
	}

	if want := sm3.Sum(p.pending); d.Digest != want {
		return trust.Refuse(trust.DigestMismatch, "the signed head of %s has digest %s, want %s, which was agreed",
			p.code, d.Digest.Short(), want.Short())
	}

	p.setHead(b, d)
	p.pending = nil
	p.headEntry = p.pendingEntry
	b.Delete(store.PendingKey(p.code))
	return nil
}

func (p *province) setHead(b *store.Batch, d *head.Document) {
	rememberHead(b, p, d)
	p.head = d
	p.dirty = true
	b.Set(store.HeadKey(p.code), d.Raw)
}

// Pending returns the payload of a province's agreed but unsigned head, or nil.
func Pending(v store.Reader, p trust.Province) ([]byte, error) { return v.Load(store.PendingKey(p)) }

// headSize returns the number of leaves that the last head pins or that the epoch started with. If
// fewer are stored, it returns those.
func (p *province) headSize() uint64 {
	switch {
	case p.entry != nil && p.entry.InCompromisedEpoch(): // the log ends at the pinned head, which may not be stored
		return p.log.tree.Size()
	case p.head != nil && p.head.Epoch == p.epoch:
		return p.head.Log.Size
	case p.entry != nil && p.entry.LogState != nil:
		return min(p.entry.LogState.Size, p.log.tree.Size())
	case p.head != nil:
		return p.head.Log.Size
	}

	return 0
}

// publishedUntil returns the time of the epoch's last signed head. It ignores a pending head and
// heads of earlier epochs, because those already pin the leaves that are appended again. A head of
// an earlier epoch may also be dated in the future.
func (p *province) publishedUntil() (issued trust.Time) {
	if p.head != nil && p.head.Epoch == p.epoch {
		issued = p.head.Issued
	}

	return issued
}

// dropPending drops the pending head if the recovered head h has the same or a higher sequence.
func (p *province) dropPending(b *store.Batch, h *head.Document) error {
	if p.pending == nil {
		return nil
	}

	agreed, err := head.ReadPayload(p.pending)
	if err != nil {
		return fault(err)
	}

	if agreed.Epoch == h.Epoch && agreed.Sequence <= h.Sequence {
		p.pending = nil
		b.Delete(store.PendingKey(p.code))
	}

	return nil
}

// lastIssued returns the time of the epoch's last signed or pending head. A new leaf must not
// predate it.
func (p *province) lastIssued() trust.Time {
	t := p.publishedUntil()
	if p.pending != nil {
		if h, err := head.ReadPayload(p.pending); err == nil {
			t = max(t, h.Issued)
		}
	}

	return t
}

// earliestLeaf returns the earliest time at which a received leaf may be recorded: a leaf must not
// predate a head that lacks it.
func (p *province) earliestLeaf() trust.Time {
	if p.log.tree.Size() == 0 && p.head != nil && p.head.Log.Size > 0 { // the log is fetched again from the start
		return 0
	}

	return p.publishedUntil()
}
