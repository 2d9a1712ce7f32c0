package state

import (
	"bytes"
	"fmt"
	"math"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// After a theft of a province's keys, the coordinator pins one of its earlier heads. A cluster then
// drops all later data. It returns to the pinned head if it has that head, and otherwise fetches it
// like any other.

const secondsPerHour = 3600

// rememberHead keeps the heads that the coordinator can choose from: the first one with each trust
// list, and for each hour the last one that changed the log. Call it before d replaces p.head.
func rememberHead(b *store.Batch, p *province, d *head.Document) {
	switch {
	case p.entry.InCompromisedEpoch(): // the pinned head must not replace an earlier one
	case p.head == nil || p.head.TrustList != d.TrustList:
		b.Set(store.PastHeadKey(p.code, d.Epoch, d.TrustList.Number, 0), d.Raw)
	case p.head.Log != d.Log:
		b.Set(store.PastHeadKey(p.code, d.Epoch, d.TrustList.Number, uint64(d.Issued/secondsPerHour)), d.Raw)
	}
}

// PastHeads returns the envelopes of the remembered heads of an epoch, oldest first. It omits the
// first skip and returns at most limit.
func PastHeads(r store.Reader, code trust.Province, epoch uint64, skip, limit int) (heads [][]byte, err error) {
	err = r.Scan(
		store.PastHeadKey(code, epoch, 0, 0),
		store.PastHeadKey(code, epoch+1, 0, 0),
		func(_, raw []byte) error {
			if len(heads) == limit {
				return errEnough
			}

			skip--
			if skip < 0 {
				heads = append(heads, bytes.Clone(raw))
			}

			return nil
		},
	)
	if err != nil && err != errEnough {
		return nil, fmt.Errorf("reading the earlier heads of %s: %w", code, err)
	}

	return heads, nil
}

// NextListHead returns the first head with the trust list that this cluster had after the given
// one, or nil. before is the last head that it remembers with the given list, or nil. Epoch 0
// precedes all lists.
func NextListHead(r store.Reader, code trust.Province, epoch, number uint64) (before, next *head.Document, err error) {
	var last []byte
	later := store.PastHeadKey(code, epoch, number, math.MaxUint64)
	err = r.Scan(
		store.PastHeadKey(code, epoch, number, 0),
		store.PastHeadKey(code, math.MaxUint64, 0, 0),
		func(key, raw []byte) (err error) {
			if bytes.Compare(key, later) < 0 {
				last = append(last[:0], raw...)
				return nil
			}

			if next, err = head.Read(raw); err != nil {
				return err
			}

			if last != nil {
				if before, err = head.Read(last); err != nil {
					return err
				}
			}

			return errEnough
		},
	)
	if err != nil && err != errEnough {
		return nil, nil, fmt.Errorf("reading the earlier heads of %s: %w", code, err)
	}

	return before, next, nil
}

// rollBackCompromised rolls back each province for which n pins another head than the national list
// in force.
func (m *Machine) rollBackCompromised(b *store.Batch, n *national.Document) error {
	for _, p := range m.order {
		entry, listed := n.Province(p.code)
		if !listed || !entry.InCompromisedEpoch() {
			continue
		}

		old, _ := m.national.list.Province(p.code)
		samePin := old != nil && old.Compromised != nil && *old.Compromised == *entry.Compromised
		if samePin {
			continue
		}

		if err := rollBack(b, p, entry.Compromised); err != nil {
			return fmt.Errorf("rolling %s back to head %d: %w", p.code, entry.Compromised.Head.Sequence, err)
		}
	}

	return nil
}

// rollBack drops everything that c does not pin (rule H9 of docs/spec.md). The proof of an
// equivocation stays among the past evidence.
func rollBack(b *store.Batch, p *province, c *national.Compromise) error {
	if err := dropUnaccepted(b, p); err != nil {
		return err
	}

	p.log.leafCount.facts = nil // no list lets the removed leaves count
	if err := truncateToPin(b, p, c.Log); err != nil {
		return err
	}

	p.minHead = nil
	p.heartbeats.lost = true
	b.Delete(store.MinHeadKey(p.code))
	if p.head != nil && p.head.CompromiseEntry() != *c {
		p.head = nil
		b.Delete(store.HeadKey(p.code))
	}

	if p.list != nil && p.list.Digest == c.TrustList {
		p.log.leafCount.facts = p.list.facts
	} else {
		p.list = nil
		p.shrunk = ""
		p.lastComplete = trust.Digest{}
		p.keyDropped = false
		b.Delete(store.FactsKey(p.code))
	}

	return p.log.recount(b)
}

// truncateToPin is rewind for a log whose leaves beyond want may be a thief's. Unlike rewindOwn, it
// does not save those of the own log as unpublished, because the next epoch would append them.
func truncateToPin(b *store.Batch, p *province, want national.LogState) error {
	l := &p.log
	if !p.local {
		return l.rewind(b, want)
	}

	if err := l.reservePositions(b); err != nil {
		return err
	}

	sizeBefore := l.tree.Size()
	if sizeBefore < want.Size { // a recovery may have saved pinned leaves as unpublished
		if err := l.appendUnpublished(b, 0, math.MaxInt64); err != nil {
			return err
		}
	}

	b.DeleteRange(store.UnpublishedKeys(l.code))
	hadState, err := l.beginsWith(b, want)
	if err != nil {
		return err
	}

	if hadState {
		return l.rewind(b, want)
	}

	if l.tree.Size() > sizeBefore { // the saved leaves did not lead to the pinned state
		if err := l.truncate(b, sizeBefore); err != nil {
			return err
		}
	}

	return l.rewindOwn(b, want) // keeps the log, as diverged
}

// PinnedList returns the trust list that entry.Compromised pins, or nil if the cluster never stored it.
func PinnedList(r store.Reader, entry *national.Province) (*list.Document, error) {
	return loadDocument(r, store.ListKey(entry.Code, entry.Compromised.TrustList), ReadList)
}

// pinnedList is PinnedList in the stored form, without findings.
func pinnedList(r store.Reader, entry *national.Province) (*storedList, error) {
	raw, err := r.Load(store.ListKey(entry.Code, entry.Compromised.TrustList))
	if err != nil || raw == nil {
		return nil, err
	}

	d, err := ReadList(raw)
	if err != nil {
		return nil, fault(err)
	}

	return newStoredList(raw, FactsOf(d, list.Findings{}), nil), nil
}

// restorePinned counts the log under the pinned list after a rollback, and restores the pinned head
// if the cluster remembers it.
func restorePinned(b *store.Batch, p *province) error {
	if p.entry == nil || !p.entry.InCompromisedEpoch() || p.list == nil {
		return nil
	}

	if !p.log.leafCount.under(p.list.Digest) {
		p.log.leafCount.facts = p.list.facts
		if err := p.log.recount(b); err != nil {
			return err
		}
	}

	if p.head != nil || p.log.state() != p.entry.Compromised.Log {
		return nil
	}

	heads, err := PastHeads(b, p.code, p.epoch, 0, math.MaxInt)
	if err != nil {
		return err
	}

	for _, raw := range heads {
		d, err := head.Read(raw)
		if err != nil {
			return fault(err)
		}

		if d.CompromiseEntry() == *p.entry.Compromised {
			p.head = d
			b.Set(store.HeadKey(p.code), raw)
		}
	}

	return nil
}
