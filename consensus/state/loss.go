package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A recovery gets back only what was published. This file deals with the rest: it voids what must
// not happen twice, and keeps a report until a person has read it. docs/operate/backup.md declares
// what a restore does to each kind of state.

var lossKey = store.MetaKey("loss")

// AcknowledgeLoss records that a person has read the report of the recovery that ended at Finished.
// Repeating it has no effect.
type AcknowledgeLoss struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Finished trust.Time
	By       string
}

// beginLoss notes how far the own province's data reaches when a recovery begins. own may be nil.
// Decisions on the stored proposals and uses of the stored join tokens may be lost, so all of them end.
func beginLoss(b *store.Batch, u *registry.Recovery, own *registry.Province) error {
	u.InitialExtent = extentOf(own)
	b.DeleteRange(store.AllTokens())
	open := map[string]*Proposal{}
	lower, upper := store.AllProposals()
	err := scan(b, lower, upper, func(key []byte, p *Proposal) error {
		if p.Status == ProposalPending || p.Status == ProposalApproved {
			open[string(key)] = new(*p)
		}

		return nil
	})

	for _, key := range slices.Sorted(maps.Keys(open)) {
		open[key].Status = ProposalExpired
		b.Set([]byte(key), encode(open[key]))
	}

	return err
}

func extentOf(p *registry.Province) (e registry.Extent) {
	if p == nil {
		return e
	}

	if h := p.Head; h != nil {
		e.Epoch = h.Epoch
		e.Head = h.Sequence
		e.Issued = h.Issued
		e.Leaves = h.Log.Size
		e.TrustList = h.TrustList.Number
		e.ListDigest = h.TrustList.Digest
	}

	for _, authority := range slices.Sorted(maps.Keys(p.LastBatchNumbers)) {
		e.Batches = append(e.Batches, registry.LastBatch{Authority: authority, Number: p.LastBatchNumbers[authority]})
	}

	return e
}

// ownView returns the own province as a View has it, or nil.
func (m *Machine) ownView() *registry.Province {
	if p := m.provinces[m.own]; p != nil && p.entry != nil {
		return p.view(nil)
	}

	return nil
}

// reportLoss stores the report of the recovery that ends now. An earlier report that nobody has
// read widens its period.
func (m *Machine) reportLoss(b *store.Batch, mirrors []string) {
	u := m.recovery.status
	l := registry.Loss{
		Why:      u.Reason,
		Since:    u.StartedAt,
		Finished: m.newest,
		From:     u.InitialExtent,
		To:       extentOf(m.ownView()),
		Without:  u.SkippedProvinces,
		Mirrors:  mirrors,
	}
	l.UnpublishedSince = cmp.Or(l.To.Issued, l.Since)
	if old := m.recovery.loss; old != nil && old.Acknowledged.IsZero() {
		l.Since = min(l.Since, old.Since)
		l.UnpublishedSince = min(l.UnpublishedSince, old.UnpublishedSince)
		l.Mirrors = slices.Compact(slices.Sorted(slices.Values(slices.Concat(mirrors, old.Mirrors))))
	}

	m.recovery.setLoss(b, l)
}

func (r *recovery) setLoss(b *store.Batch, l registry.Loss) {
	r.loss = &l
	b.Set(lossKey, encode(l))
}

func acknowledgeLoss(m *Machine, b *store.Batch, c *AcknowledgeLoss) error {
	switch l := m.recovery.loss; {
	case c.By == "" || len(c.By) > 256:
		return trust.Refuse(trust.Malformed, "an acknowledgement needs a name of at most 256 bytes")
	case l == nil || l.Finished != c.Finished:
		return trust.Refuse(Conflict, "that is not the report of the latest recovery; read it again")
	case l.Acknowledged.IsZero():
		read := *l
		read.Acknowledged = c.Now
		read.By = c.By
		m.recovery.setLoss(b, read)
	}

	return nil
}
