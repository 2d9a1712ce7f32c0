package state

import (
	"time"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// appendBatches appends the batches one after the other until one is refused; those before it stay.
func (m *Machine) appendBatches(b *store.Batch, c *AppendBatches) ([]Receipt, error) {
	if len(c.Batches) > MaxBatches {
		return nil, trust.Refuse(trust.TooLarge, "%d batches in a command, want at most %d", len(c.Batches), MaxBatches)
	}
	p, err := m.appendable()
	if err != nil {
		return nil, err
	}
	var receipts []Receipt
	for _, signed := range c.Batches {
		s, err := statuslog.ReadBatch(signed)
		if err != nil {
			return receipts, err
		}
		r, err := m.appendBatch(b, p, s, c.Now)
		if err != nil {
			return receipts, err
		}
		receipts = append(receipts, r)
	}
	return receipts, nil
}

// appendable returns the own province, whose log takes batches now.
func (m *Machine) appendable() (*province, error) {
	if err := m.checkSettled(); err != nil {
		return nil, err
	}
	_, p, err := m.local(m.own)
	if err != nil {
		return nil, err
	}
	if p.diverged {
		return nil, trust.Refuse(trust.NotReady, "the log of %s is not the one that the national list names for session %d", m.own, p.session)
	}
	if p.list == nil {
		return nil, trust.Refuse(trust.NotReady, "%s has not published a trust list", m.own)
	}
	return p, nil
}

func (m *Machine) appendBatch(b *store.Batch, p *province, s *statuslog.SignedBatch, now trust.Time) (Receipt, error) {
	if held, ok, err := p.receiptOf(b, s); err != nil || ok {
		return held, err
	}
	position := p.nextPosition()
	if err := m.checkBatch(p, s, position, now); err != nil {
		return Receipt{}, err
	}
	if err := p.checkCRLs(b, s); err != nil {
		return Receipt{}, err
	}
	leaf := statuslog.Leaf{Position: position, Recorded: max(now, p.end.Recorded, p.lastIssued()), Signed: s.Raw}
	r := receipt(p.code, p.tree.Size(), leaf, s)
	if err := p.appendLeaf(b, leaf, s, true); err != nil {
		return Receipt{}, err
	}
	p.save(b)
	p.keepCount(b)
	return r, nil
}

// checkBatch asks whether the batch would count at this position. The order is that of what a stranger may learn:
// only a listed key is told the expected number.
func (m *Machine) checkBatch(p *province, s *statuslog.SignedBatch, position uint64, now trust.Time) error {
	if s.Province != m.own {
		return trust.Refuse(trust.ForeignProvince, "status batch of %s, this is the registry of %s", s.Province, m.own)
	}
	counter, err := p.counting()
	if err != nil {
		return err
	}
	if err := counter.CheckSigner(s.Meta(position)); err != nil {
		return err
	}
	if err := s.CheckTime(now, time.Duration(m.national.Policy.Skew)*time.Second); err != nil {
		return err
	}
	if err := s.CheckPosition(position); err != nil {
		return err
	}
	if want := counter.Expected(s.Authority); s.Number != want {
		return &NumberError{Authority: s.Authority, Got: s.Number, Expected: want}
	}
	return nil
}

// checkCRLs refuses a batch that says of a CA's CRL that it was taken in, where that goes back behind what the authority
// said before. Only those who write must keep to it: what stands in a log is read in the order of its times. What follows the last
// one follows all, so the cost does not grow with what was said.
func (p *province) checkCRLs(b *store.Batch, s *statuslog.SignedBatch) error {
	last := map[trust.Subject]*statuslog.Event{}
	for i := range s.Events {
		next := &s.Events[i]
		if next.Kind != statuslog.KindCRL {
			continue
		}
		before, known := last[next.Subject]
		if !known {
			var err error
			if before, err = p.lastCRL(b, next.Subject, s.Authority); err != nil {
				return err
			}
		}
		if before != nil {
			if err := statuslog.CheckCRLFollows(before, next); err != nil {
				return err
			}
		}
		last[next.Subject] = next
	}
	return nil
}

// lastCRL returns the last event that counts about a CA's lists by one authority, or nil.
func (p *province) lastCRL(b *store.Batch, subject trust.Subject, authority string) (last *statuslog.Event, err error) {
	lower, upper := store.Spoken(p.code, uint8(statuslog.KindCRL), subject, authority)
	err = b.ScanBack(lower, upper, func(key, value []byte) error {
		e, err := readEvent(key, value, statuslog.KindCRL, subject)
		if err != nil || e.Authority != authority || p.notCounting.Has(e.Ref.Position) || p.compaction != nil && p.compaction.Drops(e.Ref.Position) {
			return err
		}
		last = &e.Event
		return errEnough
	})
	if err == errEnough {
		err = nil
	}
	return last, err
}

// receiptOf returns the receipt of a batch that the log already holds, byte for byte.
func (p *province) receiptOf(r store.Reader, s *statuslog.SignedBatch) (Receipt, bool, error) {
	return receiptOfDigest(r, p.code, p.generation, s.Digest)
}

// PositionOf returns where a batch stands in a province's log, staged leaves included, and whether it does. One that the last compaction
// dropped may still be told.
func PositionOf(r store.Reader, code trust.Province, digest trust.Digest) (position uint64, held bool, err error) {
	raw, err := r.Load(store.BatchKey(code, digest))
	if err != nil || raw == nil {
		return 0, false, err
	}
	err = decode(raw, &position)
	return position, err == nil, err
}

func receiptOfDigest(r store.Reader, code trust.Province, generation uint64, digest trust.Digest) (Receipt, bool, error) {
	position, held, err := PositionOf(r, code, digest)
	if err != nil || !held {
		return Receipt{}, false, err
	}
	index, held, err := indexOf(r, code, generation, position)
	if err != nil || !held { // a compaction dropped it
		return Receipt{}, false, err
	}
	raw, err := r.Load(store.LeafKey(code, generation, index))
	if err != nil {
		return Receipt{}, false, err
	}
	leaf, s, err := readLeaf(raw)
	if err != nil {
		return Receipt{}, false, fault(err)
	}
	return receipt(code, index, leaf, s), true, nil
}

func receipt(p trust.Province, index uint64, leaf statuslog.Leaf, s *statuslog.SignedBatch) Receipt {
	return Receipt{
		Province: p, Authority: s.Authority, Number: s.Number,
		Position: leaf.Position, Recorded: leaf.Recorded, Digest: s.Digest, Leaf: index, Count: uint32(len(s.Events)),
	}
}

// lastIssued returns the time of the last head, signed or agreed. A leaf that it lacks must not seem older.
func (p *province) lastIssued() trust.Time {
	var t trust.Time
	if p.head != nil {
		t = p.head.Issued
	}
	if p.pending != nil {
		if h, err := head.ReadPayload(p.pending); err == nil {
			t = max(t, h.Issued)
		}
	}
	return t
}
