package state

import (
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// appendBatches appends the batches in order and stops at the first refusal. Earlier batches stay
// appended.
func (m *Machine) appendBatches(b *store.Batch, cmd *AppendBatches) error {
	p, err := m.writableLocalProvince()
	if err != nil {
		return err
	}

	for i, rawBatch := range cmd.Batches {
		signedBatch, err := statuslog.ReadBatch(rawBatch)
		if err != nil {
			return err
		}

		oldLogSize := p.log.tree.Size()
		receipt, err := p.appendBatch(b, signedBatch, cmd.Now, m.nationalChain.maxSkew())
		if err != nil {
			return err
		}

		if p.log.tree.Size() > oldLogSize { // a repeated batch keeps its first submitter
			attribution := Attribution{EventCount: receipt.EventCount, Submitter: submitterAt(cmd.Submitters, i)}
			storeAttributions(b, signedBatch.Digest, attribution)
		}

		m.receipts = append(m.receipts, receipt)
	}

	return nil
}

// writableLocalProvince returns this cluster's province if its log accepts batches.
func (m *Machine) writableLocalProvince() (*province, error) {
	p, err := m.listedProvince(m.localProvince)
	if err != nil {
		return nil, err
	}

	if err := p.checkWritable(); err != nil {
		return nil, err
	}

	if p.log.diverged {
		return nil, trust.Refuse(trust.NotReady,
			"the log of %s does not match the log that the national list specifies for epoch %d",
			m.localProvince, p.epoch)
	}

	if p.list == nil {
		return nil, trust.Refuse(trust.NotReady, "%s has not published a trust list", m.localProvince)
	}

	return p, nil
}

// appendBatch appends signedBatch to the local log. If the log already contains the batch,
// appendBatch returns the original receipt.
func (p *province) appendBatch(
	b *store.Batch,
	signedBatch *statuslog.SignedBatch,
	now trust.Time,
	skew time.Duration,
) (Receipt, error) {
	priorReceipt, found, err := p.log.db().findReceipt(b, signedBatch.Digest)
	if err != nil {
		return priorReceipt, err
	}

	if found {
		return priorReceipt, nil
	}

	if err := p.checkBatch(signedBatch, now, skew); err != nil {
		return Receipt{}, err
	}

	if err := p.checkCRLs(b, signedBatch); err != nil {
		return Receipt{}, err
	}

	return p.log.append(b, signedBatch, p.log.nextPosition(), max(now, p.lastSignedOrPendingHeadTime()), true)
}

// checkBatch checks that the batch would count at the next position. The batch number is checked
// last, so that only the holder of a listed key learns the expected number.
func (p *province) checkBatch(signedBatch *statuslog.SignedBatch, now trust.Time, skew time.Duration) error {
	position := p.log.nextPosition()
	if signedBatch.Province != p.code {
		return trust.Refuse(trust.ForeignProvince, "the status batch belongs to %s, but this is the registry of %s",
			signedBatch.Province, p.code)
	}

	counter, err := p.log.counting.ensureCounter()
	if err != nil {
		return err
	}

	if err := counter.CheckSigner(signedBatch.Meta(position)); err != nil {
		return err
	}

	if err := signedBatch.CheckNotFromFuture(now, skew); err != nil {
		return err
	}

	if err := signedBatch.CheckCorrectsOnlyEarlier(position); err != nil {
		return err
	}

	if want := counter.NextBatchNumber(signedBatch.Authority); signedBatch.Number != want {
		return &BatchNumberError{Authority: signedBatch.Authority, Got: signedBatch.Number, Expected: want}
	}

	return nil
}

// checkCRLs rejects a batch that imports an older CRL than the last one of its series, so the last
// event is always the newest.
func (p *province) checkCRLs(b *store.Batch, signedBatch *statuslog.SignedBatch) error {
	latestBySeries := map[trust.Subject]*statuslog.Event{}
	for i := range signedBatch.Events {
		next := &signedBatch.Events[i]
		if next.Kind != statuslog.KindCRL {
			continue
		}

		prev, ok := latestBySeries[next.Subject]
		if !ok {
			loggedEntries, err := lastCRLEvent(b, p.code, next.Subject, p.log.counting.ignoredLeaves.Contains)
			if err != nil {
				return err
			}

			if len(loggedEntries) > 0 {
				prev = &loggedEntries[0].Event
			}
		}

		if prev != nil {
			if err := statuslog.CheckCRLFollows(prev, next); err != nil {
				return err
			}
		}

		latestBySeries[next.Subject] = next
	}

	return nil
}

// A reverseReader is a store.Batch or a store.View.
type reverseReader interface {
	store.Reader
	ScanReverse(lower, upper []byte, f func(key, value []byte) error) error
}

// lastCRLEvent returns the last event about a series of CRLs whose position is not hidden, if there
// is one. It does not read earlier events.
func lastCRLEvent(
	r reverseReader,
	province trust.Province,
	subject trust.Subject,
	isHidden func(position uint64) bool,
) (entries []statuslog.Entry, err error) {
	lower, upper := store.AuthorityEventRange(province, uint8(statuslog.KindCRL), subject, statuslog.CRLAuthority)
	err = r.ScanReverse(lower, upper, func(key, _ []byte) error {
		e, ok, err := readEvent(r, province, key, isHidden)
		if !ok || e.Subject != subject {
			return err
		}

		entries = append(entries, e)
		return errStopScan
	})
	if err == errStopScan {
		err = nil
	}

	return entries, err
}

// BatchPosition returns the position of a stored or staged batch.
func BatchPosition(
	r store.Reader,
	province trust.Province,
	digest trust.Digest,
) (position uint64, found bool, err error) {
	found, err = loadOptional(r, store.BatchPositionKey(province, digest), &position)
	return position, found, err
}

func newReceipt(index uint64, leaf statuslog.Leaf, s *statuslog.SignedBatch) Receipt {
	return Receipt{
		Authority:  s.Authority,
		Number:     s.Number,
		Position:   leaf.Position,
		RecordedAt: leaf.Recorded,
		Digest:     s.Digest,
		LeafIndex:  index,
		EventCount: uint32(len(s.Events)),
	}
}
