package state

import (
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// appendBatches appends the batches in order and stops at the first refusal. Earlier batches stay
// appended.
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

// appendable returns this cluster's province if its log accepts batches.
func (m *Machine) appendable() (*province, error) {
	p, err := m.member(m.own)
	if err != nil {
		return nil, err
	}

	if err := p.checkWritable(); err != nil {
		return nil, err
	}

	if p.log.diverged {
		return nil, trust.Refuse(
			trust.NotReady,
			"the log of %s is not the one that the national list names for epoch %d",
			m.own, p.epoch,
		)
	}

	if p.list == nil {
		return nil, trust.Refuse(trust.NotReady, "%s has not published a trust list", m.own)
	}

	return p, nil
}

// appendBatch appends s to the province's own log. A batch that the log already contains gets its
// earlier receipt.
func (p *province) appendBatch(
	b *store.Batch,
	s *statuslog.SignedBatch,
	now trust.Time,
	skew time.Duration,
) (Receipt, error) {
	if earlier, found, err := p.log.db().receipt(b, s.Digest); err != nil || found {
		return earlier, err
	}

	if err := p.checkBatch(s, now, skew); err != nil {
		return Receipt{}, err
	}

	if err := p.checkCRLs(b, s); err != nil {
		return Receipt{}, err
	}

	return p.log.append(b, s, p.log.nextPosition(), max(now, p.lastIssued()), true)
}

// checkBatch checks that the batch would count at the next position. The number is checked last, so
// only a listed key learns the expected one.
func (p *province) checkBatch(s *statuslog.SignedBatch, now trust.Time, skew time.Duration) error {
	position := p.log.nextPosition()
	if s.Province != p.code {
		return trust.Refuse(trust.ForeignProvince, "status batch of %s, this is the registry of %s", s.Province, p.code)
	}

	counter, err := p.log.leafCount.counting()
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

	if want := counter.NextNumber(s.Authority); s.Number != want {
		return &NumberError{Authority: s.Authority, Got: s.Number, Expected: want}
	}

	return nil
}

// checkCRLs rejects a batch that imports an older CRL than the last one of its series, so the last
// event is always the newest.
func (p *province) checkCRLs(b *store.Batch, s *statuslog.SignedBatch) error {
	last := map[trust.Subject]*statuslog.Event{}
	for i := range s.Events {
		next := &s.Events[i]
		if next.Kind != statuslog.KindCRL {
			continue
		}

		before, known := last[next.Subject]
		if !known {
			logged, err := lastCRL(b, p.code, next.Subject, p.log.leafCount.ignoredLeaves.Contains)
			if err != nil {
				return err
			}

			if len(logged) > 0 {
				before = &logged[0].Event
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

// A backReader is a store.Batch or a store.View.
type backReader interface {
	store.Reader
	ScanBack(lower, upper []byte, f func(key, value []byte) error) error
}

// lastCRL returns the last event about a series of CRLs whose position is not hidden, or none. It
// reads no earlier event.
func lastCRL(
	r backReader,
	code trust.Province,
	subject trust.Subject,
	hidden func(position uint64) bool,
) (last []statuslog.Entry, err error) {
	lower, upper := store.AuthorityEvents(code, uint8(statuslog.KindCRL), subject, statuslog.CRLAuthority)
	err = r.ScanBack(lower, upper, func(key, _ []byte) error {
		e, ok, err := readEvent(r, code, key, hidden)
		if !ok || e.Subject != subject {
			return err
		}

		last = append(last, e)
		return errEnough
	})
	if err == errEnough {
		err = nil
	}

	return last, err
}

// PositionOf returns the position of a stored or staged batch.
func PositionOf(r store.Reader, code trust.Province, digest trust.Digest) (position uint64, found bool, err error) {
	found, err = loadOptional(r, store.BatchKey(code, digest), &position)
	return position, found, err
}

func receipt(index uint64, leaf statuslog.Leaf, s *statuslog.SignedBatch) Receipt {
	return Receipt{
		Authority: s.Authority,
		Number:    s.Number,
		Position:  leaf.Position,
		Recorded:  leaf.Recorded,
		Digest:    s.Digest,
		Leaf:      index,
		Count:     uint32(len(s.Events)),
	}
}
