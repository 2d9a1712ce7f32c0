package state

import (
	"time"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// appendBatches appends the batches one after the other until one is refused; those before it stay.
func (m *Machine) appendBatches(b *store.Batch, c *AppendBatches) error {
	p, err := m.appendable()
	if err != nil {
		return err
	}
	for _, signed := range c.Batches {
		s, err := statuslog.ReadBatch(signed)
		if err != nil {
			return err
		}
		r, err := p.appendBatch(b, s, c.Now, m.national.skew())
		if err != nil {
			return err
		}
		m.receipts = append(m.receipts, r)
	}
	return nil
}

// appendable returns the own province, whose log takes batches now.
func (m *Machine) appendable() (*province, error) {
	p, err := m.local(m.own)
	if err != nil {
		return nil, err
	}
	if p.log.diverged {
		return nil, trust.Refuse(trust.NotReady, "the log of %s is not the one that the national list names for session %d", m.own, p.session)
	}
	if p.list == nil {
		return nil, trust.Refuse(trust.NotReady, "%s has not published a trust list", m.own)
	}
	return p, nil
}

// appendBatch appends s to the province's own log. A batch that the log already contains gets its earlier receipt.
func (p *province) appendBatch(b *store.Batch, s *statuslog.SignedBatch, now trust.Time, skew time.Duration) (Receipt, error) {
	if earlier, found, err := p.log.db().receipt(b, s.Digest); err != nil || found {
		return earlier, err
	}
	if err := p.checkBatch(s, now, skew); err != nil {
		return Receipt{}, err
	}
	if err := p.checkCRLs(b, s); err != nil {
		return Receipt{}, err
	}
	r, err := p.log.append(b, s, max(now, p.lastIssued()), true)
	p.log.keepCount(b)
	return r, err
}

// checkBatch asks whether the batch would count at this position. The order is that of what a stranger may learn:
// only a listed key is told the expected number.
func (p *province) checkBatch(s *statuslog.SignedBatch, now trust.Time, skew time.Duration) error {
	position := p.log.nextPosition()
	if s.Province != p.code {
		return trust.Refuse(trust.ForeignProvince, "status batch of %s, this is the registry of %s", s.Province, p.code)
	}
	counter, err := p.log.tally.counting()
	if err != nil {
		return err
	}
	if err := counter.CheckSigner(s.Meta(position)); err != nil {
		return err
	}
	if err := s.CheckTime(now, skew); err != nil {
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
		if err != nil || e.Authority != authority || p.log.tally.notCounting.Has(e.Ref.Position) || p.log.compaction != nil && p.log.compaction.Drops(e.Ref.Position) {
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

// PositionOf returns where a batch stands in a province's log, staged leaves included, and whether it does. One that the last compaction
// dropped may still be told.
func PositionOf(r store.Reader, code trust.Province, digest trust.Digest) (position uint64, found bool, err error) {
	found, err = loadOptional(r, store.BatchKey(code, digest), &position)
	return position, found, err
}

func receipt(p trust.Province, index uint64, leaf statuslog.Leaf, s *statuslog.SignedBatch) Receipt {
	return Receipt{
		Province: p, Authority: s.Authority, Number: s.Number,
		Position: leaf.Position, Recorded: leaf.Recorded, Digest: s.Digest, Leaf: index, Count: uint32(len(s.Events)),
	}
}
