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

// maxExamined bounds the keys examined for one authority and subject. It includes those of leaves
// that do not count.
const maxExamined = 16 * statuslog.MaxHistory

// Events returns an authority's counting and void events about a subject, in log order. It ignores
// staged leaves. An empty authority selects all authorities. The work for each authority is
// bounded: a longer history is replaced by a statuslog.Overflow. v must be the database view that p
// belongs to. Of kind crl, it returns only the last event.
func Events(
	v *store.View,
	p *registry.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	if kind == statuslog.KindDispute || kind == statuslog.KindCRL { // every verdict asks, and many logs have none
		if has, err := v.HasEvents(p.Code, uint8(kind)); !has {
			return nil, fault(err)
		}
	}

	if kind == statuslog.KindCRL {
		return lastCRL(v, p.Code, subject, func(position uint64) bool {
			return hidden(p, position) || p.IgnoredLeaves.Contains(position)
		})
	}

	logged, err := loggedEvents(v, p, authority, kind, subject)
	if err != nil {
		return nil, err
	}

	return withTruncated(v, p, authority, kind, subject, logged)
}

// loggedEvents is Events without the truncated ones.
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

	h := histories{v: v, p: p, authority: authority, kind: kind, subject: subject}
	err := v.ScanPrefix(prefix, h.add)
	for err == errEnough {
		err = h.overflow()
		if err == nil && authority == "" { // continue with the next authority
			err = v.Scan(store.After(h.prefix), store.After(prefix), h.add)
		}
	}

	if err != nil {
		return nil, fmt.Errorf("reading the events of a subject of %s: %w", p.Code, err)
	}

	statuslog.SortEntries(h.entries) // the database orders them by authority
	return h.entries, nil
}

// histories collects the events about one subject, one authority after the other.
type histories struct {
	v         *store.View
	p         *registry.Province
	authority string // empty: all
	kind      statuslog.Kind
	subject   trust.Subject
	entries   []statuslog.Entry

	// The history that is being read.
	prefix      []byte
	start, keys int // its first index in entries; the keys examined
	counting    int // its entries that are not void
}

// add reads the event of a key. It returns errEnough if the history is too long.
func (h *histories) add(key, _ []byte) error {
	if prefix := store.HistoryPrefix(key); !bytes.Equal(prefix, h.prefix) {
		h.prefix = bytes.Clone(prefix)
		h.start = len(h.entries)
		h.keys = 0
		h.counting = 0
	}

	e, found, err := h.read(key)
	if err != nil {
		return err
	}

	if found {
		h.entries = append(h.entries, e)
	}

	if found && !e.Void {
		h.counting++
	}

	h.keys++
	if h.keys > maxExamined || h.counting > statuslog.MaxHistory { // rule L12 of docs/spec.md
		return errEnough
	}

	return nil
}

// read returns the event of a key, and whether it belongs in the result. Other subjects and
// authorities can have keys with the same prefix.
func (h *histories) read(key []byte) (e statuslog.Entry, found bool, err error) {
	e, found, err = visibleEvent(h.v, h.p, key)
	if err != nil || !found {
		return e, false, err
	}

	authorityMatches := h.authority == "" || e.Authority == h.authority
	return e, authorityMatches && e.Subject == h.subject, nil
}

// overflow replaces the history that is being read with a statuslog.Overflow. It looks for the last
// event that counts, which decides if it is final (rule L12).
func (h *histories) overflow() error {
	var last *statuslog.Entry
	h.keys = 0
	err := h.v.ScanBack(h.prefix, store.After(h.prefix), func(key, _ []byte) error {
		e, found, err := h.read(key)
		if err != nil {
			return err
		}

		if found && !e.Void {
			last = &e
		}

		h.keys++
		if last != nil || h.keys > maxExamined {
			return errEnough
		}

		return nil
	})
	if err != nil && err != errEnough {
		return err
	}

	first := statuslog.Entry{Authority: h.authority}
	if len(h.entries) > h.start {
		first = h.entries[h.start]
	} else if last != nil {
		first = *last
	}

	h.entries = h.entries[:h.start]
	if first.Authority != "" {
		h.entries = append(h.entries, statuslog.OverflowEntries(first.Authority, h.kind, h.subject, first.Ref, last)...)
	}

	return nil
}

// visibleEvent reads one event of p's log. ok is false unless it counts or is void.
func visibleEvent(r store.Reader, p *registry.Province, key []byte) (e statuslog.Entry, ok bool, err error) {
	e, ok, err = readEvent(r, p.Code, key, func(position uint64) bool { return hidden(p, position) })
	if err != nil || !ok {
		return e, false, err
	}

	e.Void = p.IgnoredLeaves.Contains(e.Ref.Position) // rule L10 of docs/spec.md
	return e, !e.Void || e.CanBeVoid(), nil
}

// hidden reports whether the leaf at a position is staged or has never counted.
func hidden(p *registry.Province, position uint64) bool {
	why := p.IgnoredLeaves.Reason(position)
	return position >= p.Log.NextPosition || (why != statuslog.NotIgnored && !why.VoidsEntries())
}

// eventKeys calls f with the index and key of each event of a leaf. The keys are nearly sorted,
// which makes the database much faster. f must not keep them.
func eventKeys(p trust.Province, position uint64, s *statuslog.SignedBatch, f func(index int, key []byte)) {
	// Each number has the first six bytes of a subject, then the event's index in two.
	order := make([]uint64, len(s.Events))
	for i := range order {
		order[i] = binary.BigEndian.Uint64(s.Events[i].Subject[:])&^0xffff | uint64(i)
	}

	slices.Sort(order)
	keys := store.NewLeafIndex(p, s.Authority, position)
	key := make([]byte, 0, 40)
	for _, o := range order {
		i := int(o & 0xffff)
		f(i, keys.AppendKey(key, uint8(s.Events[i].Kind), s.Events[i].Subject, uint32(i)))
	}
}
