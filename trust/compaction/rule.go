package compaction

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A rule is what one compaction goes by.
type rule struct {
	cutoff trust.Time // historyFrom
	end    uint64     // positions below it are of the part of the log that is compacted
	drops  func(position uint64) bool
}

// mostTold is how many events of one authority a subject may have to be dropped. Every cluster checks a statement. What it costs grows with
// the square of a credential's events, so they are few, and then the whole check grows with the log alone.
var maxSubjectEvents = map[statuslog.Kind]int{statuslog.KindCredential: 1 << 6, statuslog.KindCRL: 1 << 16}

// objection says why no batch that speaks of a subject may be dropped as drops says, or "". entries are those of the
// counting leaves about it by one authority, in log order, those beyond the compacted part included.
//
// Three things let a subject go. It is back to valid, or without a status, at every moment from the cutoff on, and what
// is kept about it says the same. Or it ended by its own date before the cutoff, and nothing else is said about it. Or it
// is a CRL, and the newest one that is kept took its place before the cutoff. Certificates and seals are asked about as long
// as there are signatures made with them, and a link is what another province's transfer rests on: these stay.
func (r *rule) objection(kind statuslog.Kind, entries []statuslog.Entry) string {
	if most := maxSubjectEvents[kind]; most > 0 && len(entries) > most {
		return fmt.Sprintf("has more than %d events", most)
	}
	end := slices.IndexFunc(entries, func(e statuslog.Entry) bool { return e.Ref.Position >= r.end })
	if end < 0 {
		end = len(entries)
	}
	before := entries[:end]
	var kept []statuslog.Entry
	for i := range entries {
		if i >= end || !r.drops(entries[i].Ref.Position) {
			kept = append(kept, entries[i])
		}
	}
	switch {
	case kind == statuslog.KindCRL:
		return r.crl(before, kept)
	case kind != statuslog.KindCredential:
		return "is a " + kind.String() + ", which is asked about for ever"
	case slices.ContainsFunc(before, func(e statuslog.Entry) bool { return e.Predecessor != nil || e.Successor != nil }):
		return "is linked to another one"
	case len(kept) == 0 && r.expired(before):
		return ""
	case !r.staysValid(before):
		return "is neither valid nor ended at " + r.cutoff.String()
	case !r.equivalent(entries, kept):
		return "would have another status"
	}
	return ""
}

// ended reports whether the subject ended by its own date before the cutoff, and nothing was said of it after that date.
// A date that had passed when it was stated ends nothing: databases write such dates (1900-01-01) for "none", and the
// credential may be good for ever but for the revocation that states it.
func (r *rule) expired(entries []statuslog.Entry) bool {
	end := statuslog.Fold(entries, r.cutoff).Expires
	for i := range entries {
		e := &entries[i]
		stated := max(e.Effective, e.Recorded)
		if stated >= end || !e.Expires.IsZero() && (e.Expires <= stated || e.Expires >= r.cutoff) {
			return false
		}
	}
	return !end.IsZero()
}

// rests reports whether nothing speaks against the subject from the cutoff on.
func (r *rule) staysValid(entries []statuslog.Entry) bool {
	for _, at := range r.moments(entries) {
		if state := statuslog.Fold(entries, at); !validAndUnlinked(&state) {
			return false
		}
	}
	return true
}

// alike reports whether two tellings come to the same at every moment from the cutoff on.
func (r *rule) equivalent(all, kept []statuslog.Entry) bool {
	for _, at := range r.moments(all) {
		a, b := statuslog.Fold(all, at), statuslog.Fold(kept, at)
		if validAndUnlinked(&a) && validAndUnlinked(&b) {
			continue // an absent subject passes like a valid one; no verdict rests on the log's word of when it ends
		}
		if a.Status != b.Status || a.Since != b.Since || a.Final != b.Final || a.Status != 0 && a.Entry.Ref != b.Entry.Ref ||
			!sameLink(a.Successor, b.Successor) || !sameLink(a.Predecessor, b.Predecessor) {
			return false
		}
	}
	return true
}

// crl: what is dropped was replaced by the newest one that is kept and was in force at the cutoff.
func (r *rule) crl(before, kept []statuslog.Entry) string {
	newest := r.newestCRL(kept)
	for i := range before {
		if r.drops(before[i].Ref.Position) && !replaces(newest, &before[i]) {
			return "is a crl that the newest one has not replaced"
		}
	}
	return ""
}

// newestCRL returns the last entry of the compacted part that is effective by the cutoff, or nil.
func (r *rule) newestCRL(entries []statuslog.Entry) *statuslog.Entry {
	for i := range slices.Backward(entries) {
		if e := &entries[i]; e.Ref.Position < r.end && e.Effective <= r.cutoff {
			return e
		}
	}
	return nil
}

// replaces reports whether a CRL stands after another one, was not made before it and does not end before it.
func replaces(newest, e *statuslog.Entry) bool {
	return newest != nil && e.Ref.Before(newest.Ref) && e.Effective <= newest.Effective && e.Expires <= newest.Expires
}

// moments returns the cutoff and every later moment at which the fold may change.
func (r *rule) moments(entries []statuslog.Entry) []trust.Time {
	at := []trust.Time{r.cutoff}
	for i := range entries {
		if e := entries[i].Effective; e > r.cutoff {
			at = append(at, e)
		}
	}
	return at
}

func validAndUnlinked(s *statuslog.State) bool {
	return (s.Status == 0 || s.Status == statuslog.StatusValid) && s.Successor == nil && s.Predecessor == nil
}

func sameLink(a, b *statuslog.Link) bool {
	return a == nil && b == nil || a != nil && b != nil && *a == *b
}
