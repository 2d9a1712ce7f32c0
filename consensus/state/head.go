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
func (m *Machine) prepareHead(b *store.Batch, cmd *PrepareHead) error {
	p, err := m.listedProvince(m.localProvince)
	if err != nil {
		return err
	}

	if err := p.checkCanPrepareHead(); err != nil {
		return err
	}

	nextHead := head.Head{
		Version:      head.FormatVersion,
		Province:     m.localProvince,
		Epoch:        p.nationalEntry.Epoch,
		Sequence:     1,
		Issued:       max(cmd.Now, p.log.end.RecordedAt, p.lastSignedHeadTime()),
		TrustList:    head.ListRef{Number: p.list.Number, Digest: p.list.Digest},
		Log:          p.log.state(),
		NationalList: head.NationalRef{Sequence: m.nationalChain.list.Sequence, Digest: m.nationalChain.list.Digest},
	}
	if p.head != nil && p.head.Epoch == p.nationalEntry.Epoch {
		nextHead.Sequence = p.head.Sequence + 1
	}

	nextHead.Heartbeats = p.encodeHeartbeats(nextHead.Issued)
	payload, err := nextHead.Payload()
	if err != nil {
		return err
	}

	p.pendingHead = payload
	p.pendingHeadRaftIndex = m.entryIndex
	b.Set(store.PendingHeadKey(p.code), payload)
	p.dirty = true
	return nil
}

// checkCanPrepareHead returns NotReady if the province cannot have a new head now.
func (p *province) checkCanPrepareHead() error {
	switch {
	case p.nationalEntry.Status == national.Withdrawn:
		return trust.Refuse(trust.NotReady, "%s is withdrawn", p.code)
	case p.nationalEntry.InCompromisedEpoch():
		return p.checkWritable()
	case p.list == nil:
		return trust.Refuse(trust.NotReady, "%s has not published a trust list", p.code)
	case p.list.Epoch != p.nationalEntry.Epoch:
		return trust.Refuse(trust.NotReady, "%s has not published a trust list in epoch %d",
			p.code, p.nationalEntry.Epoch)
	case p.log.diverged:
		return trust.Refuse(trust.NotReady,
			"the log of %s does not match the log that the national list specifies for epoch %d", p.code, p.epoch)
	case p.pendingHead != nil:
		return trust.Refuse(trust.NotReady, "a head of %s is still waiting to be signed", p.code)
	}

	return nil
}

func (m *Machine) acceptSignedHead(b *store.Batch, cmd *SignHead) error {
	p, err := m.listedProvince(m.localProvince)
	if err != nil {
		return err
	}

	signedHead, err := head.Read(cmd.Raw)
	if err != nil {
		return err
	}

	if p.head != nil && p.head.Digest == signedHead.Digest {
		return nil // another leader's signature over the same bytes came first
	}

	if p.pendingHead == nil {
		return trust.Refuse(trust.NotReady, "no head of %s is waiting to be signed", p.code)
	}

	if want := sm3.Sum(p.pendingHead); signedHead.Digest != want {
		return trust.Refuse(trust.DigestMismatch, "the signed head of %s has digest %s, expected the agreed digest %s",
			p.code, signedHead.Digest.Short(), want.Short())
	}

	p.setHead(b, signedHead)
	p.pendingHead = nil
	p.headRaftIndex = p.pendingHeadRaftIndex
	b.Delete(store.PendingHeadKey(p.code))
	return nil
}

func (p *province) setHead(b *store.Batch, d *head.Document) {
	savePastHead(b, p, d)
	p.head = d
	p.dirty = true
	b.Set(store.HeadKey(p.code), d.Raw)
}

// PendingHead returns the payload of a province's agreed but unsigned head, or nil.
func PendingHead(v store.Reader, province trust.Province) ([]byte, error) {
	return v.Load(store.PendingHeadKey(province))
}

// pinnedLogSize returns the number of leaves that the last head pins or that the epoch started
// with. If fewer are stored, it returns the number of stored leaves.
func (p *province) pinnedLogSize() uint64 {
	switch {
	case p.nationalEntry != nil && p.nationalEntry.InCompromisedEpoch():
		// The log ends at the pinned head, which may not be stored.
		return p.log.tree.Size()
	case p.head != nil && p.head.Epoch == p.epoch:
		return p.head.Log.Size
	case p.nationalEntry != nil && p.nationalEntry.LogState != nil:
		return min(p.nationalEntry.LogState.Size, p.log.tree.Size())
	case p.head != nil:
		return p.head.Log.Size
	}

	return 0
}

// lastSignedHeadTime returns the time of the epoch's last signed head. It ignores a pending head
// and heads of earlier epochs, because those already pin the leaves that are appended again. A head
// of an earlier epoch may also be dated in the future.
func (p *province) lastSignedHeadTime() (issuedAt trust.Time) {
	if p.head != nil && p.head.Epoch == p.epoch {
		issuedAt = p.head.Issued
	}

	return issuedAt
}

// dropSupersededPendingHead drops the pending head if the recovered head h has the same or a higher
// sequence.
func (p *province) dropSupersededPendingHead(b *store.Batch, h *head.Document) error {
	if p.pendingHead == nil {
		return nil
	}

	pendingHead, err := head.ReadPayload(p.pendingHead)
	if err != nil {
		return asFatal(err)
	}

	if pendingHead.Epoch == h.Epoch && pendingHead.Sequence <= h.Sequence {
		p.pendingHead = nil
		b.Delete(store.PendingHeadKey(p.code))
	}

	return nil
}

// lastSignedOrPendingHeadTime returns the time of the epoch's last signed or pending head. A new
// leaf must not predate it.
func (p *province) lastSignedOrPendingHeadTime() trust.Time {
	t := p.lastSignedHeadTime()
	if p.pendingHead != nil {
		if h, err := head.ReadPayload(p.pendingHead); err == nil {
			t = max(t, h.Issued)
		}
	}

	return t
}

// earliestLeafTime returns the earliest time at which a received leaf may be recorded: a leaf must
// not predate a head that does not include it.
func (p *province) earliestLeafTime() trust.Time {
	if p.log.tree.Size() == 0 && p.head != nil && p.head.Log.Size > 0 { // the log is fetched again from the start
		return 0
	}

	return p.lastSignedHeadTime()
}
