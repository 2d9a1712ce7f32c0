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

// A HoldCache remembers, between imports, which certificates may be on hold or in doubt. A complete
// CRL lifts the holds that it omits, and the state has no index for finding them among all revoked
// certificates. The first import reads all revoked certificates; later imports read only the leaves
// appended since.
//
// The zero value is ready to use. It is not safe for concurrent use.
type HoldCache struct {
	subjects     map[trust.Subject]bool
	coveredState *registry.Province // the state that subjects reflects; nil if there is none
}

// ForEachCertificate implements revocation.Log. It omits certificates that were never on hold or in
// doubt.
func (l *Log) ForEachCertificate(visit func(s trust.Subject, entries []statuslog.Entry) error) error {
	if err := l.holdCache.update(l); err != nil {
		return err
	}

	ascending := func(a, b trust.Subject) int { return bytes.Compare(a[:], b[:]) }
	for _, s := range slices.SortedFunc(maps.Keys(l.holdCache.subjects), ascending) {
		entries, err := l.Events(statuslog.CRLAuthority, statuslog.KindCertificate, s)
		if err != nil {
			return err
		}

		if err := visit(s, entries); err != nil {
			return err
		}
	}

	return nil
}

// update brings the cache up to date with log.
func (h *HoldCache) update(log *Log) error {
	isExtension, err := h.isExtendedBy(log)
	if err != nil {
		return err
	}

	oldState := h.coveredState
	h.coveredState = nil // after an error, the next import starts again

	if isExtension {
		err = h.addLeaves(log, oldState.Log.Size)
	} else {
		err = h.rebuild(log)
	}

	if err != nil {
		return err
	}

	h.coveredState = log.Province
	return nil
}

// isExtendedBy reports whether log differs from the covered log only by additional leaves that
// count.
func (h *HoldCache) isExtendedBy(log *Log) (bool, error) {
	oldState := h.coveredState
	newState := log.Province
	if oldState == nil {
		return false, nil
	}

	sameVoidEvents := oldState.Entry.Epoch == newState.Entry.Epoch &&
		oldState.TruncatedEventCount == newState.TruncatedEventCount &&
		slices.Equal(oldState.IgnoredLeaves, newState.IgnoredLeaves)
	if !sameVoidEvents {
		return false, nil
	}

	return state.LogExtends(log.tx.StoreReader(), newState, oldState.Log)
}

// rebuild refills the cache from all events about certificates.
func (h *HoldCache) rebuild(l *Log) error {
	h.subjects = map[trust.Subject]bool{}
	addEntries := func(_ trust.Subject, entries []statuslog.Entry) error {
		h.addHolds(entries)
		return nil
	}

	return l.tx.EachSubject(l.Province.Code, statuslog.KindCertificate, trust.Subject{}, addEntries)
}

// addLeaves adds the events of the leaves from startIndex onwards.
func (h *HoldCache) addLeaves(l *Log, startIndex uint64) error {
	province := l.Province
	return state.EachLeafMeta(
		l.tx.StoreReader(),
		province,
		startIndex,
		province.Log.Size,
		func(i uint64, m statuslog.LeafMeta, _ bool) error {
			if m.Authority != statuslog.CRLAuthority {
				return nil
			}

			raw, err := state.RawLeaf(l.tx.StoreReader(), province.Code, i)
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

			h.addHolds(batch.Entries(leaf.Position, leaf.Recorded))
			return nil
		},
	)
}

func (h *HoldCache) addHolds(entries []statuslog.Entry) {
	for i := range entries {
		e := &entries[i]
		isFromCRL := e.Authority == statuslog.CRLAuthority && e.Kind == statuslog.KindCertificate
		if isFromCRL && (e.Void || e.Status == statuslog.StatusSuspended) {
			h.subjects[e.Subject] = true
		}
	}
}
