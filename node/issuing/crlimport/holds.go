package crlimport

import (
	"bytes"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Holds remembers between imports which certificates may be on hold or in doubt. A complete CRL
// lifts those that it omits, and the state has no key to find them among all revoked certificates.
// The first import reads all of these, and later ones only the leaves that were appended since.
//
// The zero value is ready. It is not safe for concurrent use.
type Holds struct {
	subjects map[trust.Subject]bool
	covered  *registry.Province // the state that subjects covers; nil: none
}

// Certificates implements revocation.Log. It omits certificates that were never on hold or in doubt.
func (l *Log) Certificates(f func(s trust.Subject, entries []statuslog.Entry) error) error {
	if err := l.holds.update(l); err != nil {
		return err
	}

	ascending := func(a, b trust.Subject) int { return bytes.Compare(a[:], b[:]) }
	for _, s := range slices.SortedFunc(maps.Keys(l.holds.subjects), ascending) {
		entries, err := l.Events(statuslog.CRLAuthority, statuslog.KindCertificate, s)
		if err != nil {
			return err
		}

		if err := f(s, entries); err != nil {
			return err
		}
	}

	return nil
}

// update makes h cover l.
func (h *Holds) update(l *Log) error {
	extended, err := h.extendedBy(l)
	if err != nil {
		return err
	}

	before := h.covered
	h.covered = nil // after an error, the next import starts again

	if extended {
		err = h.addLeaves(l, before.Log.Size)
	} else {
		err = h.addAll(l)
	}

	if err != nil {
		return err
	}

	h.covered = l.Province
	return nil
}

// extendedBy reports whether l differs from the covered log only by further leaves that count.
func (h *Holds) extendedBy(l *Log) (bool, error) {
	was := h.covered
	is := l.Province
	if was == nil {
		return false, nil
	}

	sameVoidEvents := was.Entry.Epoch == is.Entry.Epoch &&
		was.TruncatedEventCount == is.TruncatedEventCount &&
		slices.Equal(was.IgnoredLeaves, is.IgnoredLeaves)
	if !sameVoidEvents {
		return false, nil
	}

	return state.LogExtends(l.tx.Store(), is, was.Log)
}

// addAll starts again from all events about certificates.
func (h *Holds) addAll(l *Log) error {
	h.subjects = map[trust.Subject]bool{}
	visit := func(_ trust.Subject, entries []statuslog.Entry) error {
		h.add(entries)
		return nil
	}

	return l.tx.EachSubject(l.Province.Code, statuslog.KindCertificate, trust.Subject{}, visit)
}

// addLeaves adds the events of the leaves from an index on.
func (h *Holds) addLeaves(l *Log, from uint64) error {
	p := l.Province
	return state.EachLeafMeta(l.tx.Store(), p, from, p.Log.Size, func(i uint64, m statuslog.LeafMeta, _ bool) error {
		if m.Authority != statuslog.CRLAuthority {
			return nil
		}

		raw, err := state.RawLeaf(l.tx.Store(), p.Code, i)
		if err != nil {
			return err
		}

		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return err
		}

		batch, err := statuslog.ReadBatch(leaf.RawBatch)
		if err != nil {
			return err
		}

		h.add(batch.Entries(leaf.Position, leaf.Recorded))
		return nil
	})
}

func (h *Holds) add(entries []statuslog.Entry) {
	for i := range entries {
		e := &entries[i]
		imported := e.Authority == statuslog.CRLAuthority && e.Kind == statuslog.KindCertificate
		if imported && (e.Void || e.Status == statuslog.StatusSuspended) {
			h.subjects[e.Subject] = true
		}
	}
}
