package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxExaminedKeys bounds the keys examined for one authority and subject. The bound includes the
// keys of leaves that do not count.
const maxExaminedKeys = 16 * statuslog.MaxHistory

// Events returns an authority's counting and void events about a subject, in log order. It ignores
// staged leaves. An empty authority selects all authorities. The work for each authority is
// bounded: a longer history is replaced by a statuslog.OverflowEntries. v must be the database view
// that p belongs to. For the kind crl, Events returns only the last event.
func Events(
	v *store.View,
	p *registry.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	// Every verdict looks up these kinds, and many logs have no such events.
	if kind == statuslog.KindDispute || kind == statuslog.KindCRL {
		if hasEvents, err := v.HasEvents(p.Code, uint8(kind)); !hasEvents {
			return nil, asFatal(err)
		}
	}

	if kind == statuslog.KindCRL {
		return lastCRLEvent(v, p.Code, subject, func(position uint64) bool {
			return isLeafHidden(p, position) || p.IgnoredLeaves.Contains(position)
		})
	}

	entries, err := loggedEvents(v, p, authority, kind, subject)
	if err != nil {
		return nil, err
	}

	return mergeTruncatedEvents(v, p, authority, kind, subject, entries)
}

// loggedEvents is like Events but omits truncated events.
func loggedEvents(
	v *store.View,
	p *registry.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	var prefix []byte
	if authority == "" {
		prefix = store.EventPrefix(p.Code, uint8(kind), subject)
	} else {
		prefix = store.AuthorityPrefix(p.Code, uint8(kind), subject, authority)
	}

	collector := historyCollector{view: v, province: p, authority: authority, kind: kind, subject: subject}
	err := v.ScanPrefix(prefix, collector.add)
	for err == errStopScan {
		if err = collector.replaceWithOverflow(); err != nil {
			break
		}

		if authority == "" { // continue with the next authority
			err = v.Scan(store.EventPrefixEnd(collector.prefix), store.EventPrefixEnd(prefix), collector.add)
		}
	}

	if err != nil {
		return nil, fmt.Errorf("reading the events of a subject of %s: %w", p.Code, err)
	}

	statuslog.SortEntries(collector.entries) // the database orders them by authority
	return collector.entries, nil
}

// historyCollector collects the events about one subject, one authority after the other.
type historyCollector struct {
	view      *store.View
	province  *registry.Province
	authority string // empty selects all authorities
	kind      statuslog.Kind
	subject   trust.Subject
	entries   []statuslog.Entry

	// The history that is being read.
	prefix                       []byte
	startIndex, examinedKeyCount int // startIndex is the history's first index in entries
	nonVoidCount                 int
}

// add reads the event of a key. It returns errStopScan if the history is too long.
func (h *historyCollector) add(key, _ []byte) error {
	if prefix := store.AuthorityPrefixOf(key); !bytes.Equal(prefix, h.prefix) {
		h.prefix = bytes.Clone(prefix)
		h.startIndex = len(h.entries)
		h.examinedKeyCount = 0
		h.nonVoidCount = 0
	}

	e, found, err := h.readMatchingEvent(key)
	if err != nil {
		return err
	}

	if found {
		h.entries = append(h.entries, e)
	}

	if found && !e.Void {
		h.nonVoidCount++
	}

	h.examinedKeyCount++
	if h.examinedKeyCount > maxExaminedKeys || h.nonVoidCount > statuslog.MaxHistory { // rule L12 of docs/spec.md
		return errStopScan
	}

	return nil
}

// readMatchingEvent returns the event of a key, and whether it belongs in the result. Other
// subjects and authorities can have keys with the same prefix.
func (h *historyCollector) readMatchingEvent(key []byte) (e statuslog.Entry, found bool, err error) {
	e, found, err = visibleEvent(h.view, h.province, key)
	if err != nil {
		return e, false, err
	}

	if !found {
		return e, false, nil
	}

	authorityMatches := h.authority == "" || e.Authority == h.authority
	return e, authorityMatches && e.Subject == h.subject, nil
}

// replaceWithOverflow replaces the history that is being read with a statuslog.OverflowEntries. It
// looks for the last event that counts, because that event decides the status if it is final (rule
// L12).
func (h *historyCollector) replaceWithOverflow() error {
	var lastEntry *statuslog.Entry
	h.examinedKeyCount = 0
	err := h.view.ScanReverse(h.prefix, store.EventPrefixEnd(h.prefix), func(key, _ []byte) error {
		e, found, err := h.readMatchingEvent(key)
		if err != nil {
			return err
		}

		if found && !e.Void {
			lastEntry = &e
		}

		h.examinedKeyCount++
		if lastEntry != nil || h.examinedKeyCount > maxExaminedKeys {
			return errStopScan
		}

		return nil
	})
	if err != nil && err != errStopScan {
		return err
	}

	firstEntry := statuslog.Entry{Authority: h.authority}
	if len(h.entries) > h.startIndex {
		firstEntry = h.entries[h.startIndex]
	} else if lastEntry != nil {
		firstEntry = *lastEntry
	}

	h.entries = h.entries[:h.startIndex]
	if firstEntry.Authority != "" {
		h.entries = append(
			h.entries,
			statuslog.OverflowEntries(firstEntry.Authority, h.kind, h.subject, firstEntry.Ref, lastEntry)...)
	}

	return nil
}

// visibleEvent reads one event of p's log. ok is false unless the event counts or is void.
func visibleEvent(r store.Reader, p *registry.Province, key []byte) (e statuslog.Entry, ok bool, err error) {
	e, ok, err = readEvent(r, p.Code, key, func(position uint64) bool { return isLeafHidden(p, position) })
	if err != nil {
		return e, false, err
	}

	if !ok {
		return e, false, nil
	}

	e.Void = p.IgnoredLeaves.Contains(e.Ref.Position) // rule L10 of docs/spec.md
	return e, !e.Void || e.CanBeVoid(), nil
}

// isLeafHidden reports whether the leaf at a position is staged or has never counted.
func isLeafHidden(p *registry.Province, position uint64) bool {
	reason := p.IgnoredLeaves.Reason(position)
	return position >= p.Log.NextPosition || (reason != statuslog.NotIgnored && !reason.VoidsEntries())
}

// eachEventKey calls f with the index and key of each event of a leaf. The keys are nearly sorted,
// which makes the database much faster. f must not keep them.
func eachEventKey(
	province trust.Province,
	position uint64,
	signedBatch *statuslog.SignedBatch,
	f func(index int, key []byte),
) {
	// Each sort key consists of the first six bytes of a subject and the event's two-byte index.
	sortKeys := make([]uint64, len(signedBatch.Events))
	for i := range sortKeys {
		sortKeys[i] = binary.BigEndian.Uint64(signedBatch.Events[i].Subject[:])&^0xffff | uint64(i)
	}

	slices.Sort(sortKeys)
	keyBuilder := store.NewEventKeyBuilder(province, signedBatch.Authority, position)
	key := make([]byte, 0, 40)
	for _, sortKey := range sortKeys {
		i := int(sortKey & 0xffff)
		f(i, keyBuilder.AppendKey(key, uint8(signedBatch.Events[i].Kind), signedBatch.Events[i].Subject, uint32(i)))
	}
}
