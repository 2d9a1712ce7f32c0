package compaction

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A rule contains the parameters of one compaction.
type rule struct {
	cutoff trust.Time // historyFrom
	end    uint64     // positions below end belong to the compacted part
	drops  func(position uint64) bool
}

// maxSubjectEvents limits the events per authority of a subject that can be dropped. The cost of checking a credential is quadratic in
// its events. The limit keeps the whole check, which every cluster runs, linear in the log.
var maxSubjectEvents = map[statuslog.Kind]int{
	statuslog.KindCredential: 1 << 6, statuslog.KindIssuance: 1 << 6, statuslog.KindDispute: 1 << 6, statuslog.KindCRL: 1 << 16,
}

// objection returns the reason why r.drops is not allowed for a subject, or "". entries are one authority's counting events about the
// subject in log order, including those beyond the compacted part. Events may be dropped in four cases:
//   - The credential never had a final status, is valid or has no status from the cutoff on, and the kept events give the same result.
//   - The credential or issuance expired before the cutoff, and no event about it is kept.
//   - The subject is a CRL that the newest kept CRL replaced before the cutoff.
//   - The subject is a dispute that is settled from the cutoff on, with and without the dropped events.
//
// Certificates and seals are kept because old signatures depend on them. Links are kept because other provinces' transfers depend on
// them. Events about files are kept because a file has no dates of its own.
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
	case kind == statuslog.KindDispute:
		return r.dispute(before, kept[:len(kept)-len(entries[end:])])
	case kind == statuslog.KindIssuance:
		if len(kept) > 0 || !r.expired(before) {
			return "proves the age of a credential that has not expired"
		}
	case kind != statuslog.KindCredential:
		return "is a " + kind.String() + ", which is kept forever"
	case slices.ContainsFunc(before, func(e statuslog.Entry) bool { return e.Predecessor != nil || e.Successor != nil }):
		return "is linked to another one"
	case slices.ContainsFunc(entries, func(e statuslog.Entry) bool { return e.Void }): // dropping the event that settles it would revive the doubt
		return "has an event that no longer counts"
	case len(kept) == 0 && r.expired(before):
		return ""
	case slices.ContainsFunc(before, func(e statuslog.Entry) bool { return e.Status.Final() }):
		return "has had a final status and has not expired" // a correction stops counting if its key turns out to be stolen
	case !r.staysValid(before):
		return "is neither valid nor expired at " + r.cutoff.String()
	case !r.equivalent(entries, kept):
		return "would have another status"
	}
	return ""
}

// expired reports whether the subject expired before the cutoff and has no event after its expiry. An expiry that had already passed
// when it was stated does not qualify. Databases write such dates (1900-01-01) for "none", so dropping the revocation could revive the
// credential. Each final event must state the expiry itself. A suspension never expires, because sources state its own last day.
func (r *rule) expired(entries []statuslog.Entry) bool {
	state := statuslog.Fold(entries, r.cutoff)
	if state.Status != statuslog.StatusValid && !state.Final {
		return false
	}
	end := state.Expires
	for i := range entries {
		e := &entries[i]
		stated := max(e.Effective, e.Recorded)
		if stated >= end || e.Status.Final() && e.Expires.IsZero() || !e.Expires.IsZero() && (e.Expires <= stated || e.Expires >= r.cutoff) {
			return false
		}
	}
	return !end.IsZero()
}

// staysValid reports whether the subject is valid and unlinked at all times from the cutoff on.
func (r *rule) staysValid(entries []statuslog.Entry) bool {
	for _, at := range r.moments(entries) {
		if state := statuslog.Fold(entries, at); !validAndUnlinked(&state) {
			return false
		}
	}
	return true
}

// equivalent reports whether two event sequences give the same state at all times from the cutoff on.
func (r *rule) equivalent(all, kept []statuslog.Entry) bool {
	for _, at := range r.moments(all) {
		a, b := statuslog.Fold(all, at), statuslog.Fold(kept, at)
		if b.Status != 0 && a.Expires != b.Expires {
			return false // questions and the feed report it
		}
		if validAndUnlinked(&a) && validAndUnlinked(&b) {
			continue // verdicts treat an absent subject as valid
		}
		if a.Status != b.Status || a.Since != b.Since || a.Final != b.Final || a.Status != 0 && a.Entry.Ref != b.Entry.Ref ||
			!sameLink(a.Successor, b.Successor) || !sameLink(a.Predecessor, b.Predecessor) {
			return false
		}
	}
	return true
}

// dispute requires that both the compacted part and its kept events leave no dispute open from the cutoff on.
func (r *rule) dispute(before, kept []statuslog.Entry) string {
	for _, at := range r.moments(before) {
		if !statuslog.DisputedSince(before, at).IsZero() || !statuslog.DisputedSince(kept, at).IsZero() {
			return "is or would be disputed at " + at.String()
		}
	}
	return ""
}

// crl requires that each dropped CRL is replaced by the newest kept CRL that was effective at the cutoff.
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

// replaces reports whether newest follows e in the log, with an issue time and an expiry at least as late.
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
