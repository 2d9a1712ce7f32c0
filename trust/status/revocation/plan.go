package revocation

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Plan lists the events that are still needed to import a CRL.
type Plan struct {
	Events []statuslog.Event
	// Complete is true if Events finish the import. The last one is then the crl event, unless the
	// log already has it.
	Complete bool

	New     int // certificates newly revoked or put on hold
	Changed int // certificates with an earlier date, a hold that became final, or a compromise
	Lifted  int // holds and doubts that were lifted
	Kept    int // certificates that keep a worse status from the log
}

// errFull stops the search when a plan reaches its limit.
var errFull = errors.New("the plan is full")

// Plan compares the CRL with the log and returns up to limit (at least 1) missing events. Apply
// them in order and repeat until the plan is complete. The crl event is last; it completes the
// import and excludes older CRLs. Errors come from log.
//
// A delta CRL only adds. Its removeFromCRL waits for the next complete CRL, which lifts the hold by
// omitting it.
func (in *CheckedCRL) Plan(log Log, limit int) (*Plan, error) {
	p := &Plan{}
	listed := make(map[trust.Subject]bool) // certificates on hold or in doubt that the CRL still lists
	for e := range in.CRL.Entries() {
		// A newer complete CRL has decided whether such a hold still applies.
		isOutdatedHold := e.Reason == certs.CertificateHold && in.outdated
		if in.CRL.IsDelta && (e.Reason == certs.RemoveFromCRL || isOutdatedHold) {
			continue
		}

		subject := statuslog.CertificateSubject(in.CRL.Issuer(), e.SerialDER)
		entries, err := log.Events(statuslog.CRLAuthority, statuslog.KindCertificate, subject)
		if err != nil {
			return nil, err
		}

		if in.liftable(subject, entries) {
			listed[subject] = true
		}

		event, change := in.compare(in.eventFor(subject, &e), entries)
		needsEvent := change != known && change != kept
		if needsEvent && len(p.Events) >= limit {
			return p, nil
		}

		p.add(event, change)
	}

	if !in.CRL.IsDelta {
		err := in.liftOmitted(p, log, listed, limit)
		switch {
		case errors.Is(err, errFull):
			return p, nil
		case err != nil:
			return nil, err
		}
	}

	room := min(limit-len(p.Events), len(in.closing))
	p.Events = append(p.Events, in.closing[:room]...)
	p.Complete = room == len(in.closing)
	return p, nil
}

// liftOmitted adds the events that lift the holds and doubts that are not listed. It returns
// errFull if they exceed limit.
func (in *CheckedCRL) liftOmitted(p *Plan, log Log, listed map[trust.Subject]bool, limit int) error {
	return log.Certificates(func(s trust.Subject, entries []statuslog.Entry) error {
		if listed[s] || !in.liftable(s, entries) {
			return nil
		}

		if len(p.Events) >= limit {
			return errFull
		}

		p.add(in.lift(s), lifted)
		return nil
	})
}

// eventFor converts a CRL entry to an event.
func (in *CheckedCRL) eventFor(subject trust.Subject, e *certs.RevokedEntry) statuslog.Event {
	if e.Reason == certs.RemoveFromCRL {
		return in.lift(subject)
	}

	return statuslog.Event{
		Kind:             statuslog.KindCertificate,
		Subject:          subject,
		Status:           StatusOf(e.Reason),
		Effective:        in.since(e),
		SourceStatusCode: e.Reason.String(),
		Reason:           in.reason(),
	}
}

// since returns the earliest of the revocation date, the invalidity date and the CRL's thisUpdate.
func (in *CheckedCRL) since(e *certs.RevokedEntry) trust.Time {
	since := min(e.RevokedAt, in.CRL.ThisUpdate)
	if !e.InvalidityDate.IsZero() {
		since = min(since, e.InvalidityDate)
	}

	if since.IsZero() { // zero means "absent" in an event
		since = -1
	}

	return since
}

func (in *CheckedCRL) lift(subject trust.Subject) statuslog.Event {
	return statuslog.Event{
		Kind:             statuslog.KindCertificate,
		Subject:          subject,
		Status:           statuslog.StatusValid,
		Effective:        in.CRL.ThisUpdate,
		SourceStatusCode: certs.RemoveFromCRL.String(),
		Reason:           in.tag,
	}
}

// StatusOf maps a CRL reason to a status. A reason that does not rule out key compromise, or a
// missing one, maps to 吊销 (revoked).
func StatusOf(r certs.Reason) statuslog.Status {
	switch r {
	case certs.CertificateHold:
		return statuslog.StatusSuspended
	case certs.RemoveFromCRL:
		return statuslog.StatusValid
	case certs.Superseded:
		return statuslog.StatusSuperseded
	case certs.AffiliationChanged, certs.CessationOfOperation:
		return statuslog.StatusCancelled
	case certs.PrivilegeWithdrawn:
		return statuslog.StatusRescinded
	}

	return statuslog.StatusRevoked
}

// MayBeCompromised reports whether the state of the entries about a CA certificate concerns its
// key, and therefore all certificates of that key: it is revoked with a reason, or in doubt.
func MayBeCompromised(entries []statuslog.Entry, state statuslog.State) bool {
	return state.Status == statuslog.StatusInDoubt ||
		(state.Status == statuslog.StatusRevoked && !WithoutReason(entries))
}

// WithoutReason reports whether the entries about a certificate revoke it, and only through CRL
// entries that have no reason or the reason unspecified (RFC 5280, section 5.3.1). Any other
// revocation, also a void one, may state a theft.
func WithoutReason(entries []statuslog.Entry) bool {
	revoked := false
	for i := range entries {
		e := &entries[i]
		if e.Status != statuslog.StatusRevoked {
			continue
		}

		if e.Authority != statuslog.CRLAuthority || e.SourceStatusCode != certs.Unspecified.String() {
			return false
		}

		revoked = true
	}

	return revoked
}

// A change is the effect of a CRL entry on the log.
type change uint8

const (
	known change = iota // already in the log
	kept                // the log has a worse status
	added
	changed
	lifted
)

func (p *Plan) add(e statuslog.Event, c change) {
	switch c {
	case known:
		return
	case kept:
		p.Kept++
		return
	case added:
		p.New++
	case changed:
		p.Changed++
	case lifted:
		p.Lifted++
	}

	p.Events = append(p.Events, e)
}

// compare returns the event to append and its effect. A final status never improves: the earlier
// date wins, and 吊销 overrides all others.
func (in *CheckedCRL) compare(event statuslog.Event, entries []statuslog.Entry) (statuslog.Event, change) {
	logged := statuslog.Fold(entries, in.at)
	switch {
	case event.Status == statuslog.StatusValid:
		if in.onHold(entries) {
			return event, lifted
		}

		return event, known
	case event.Status == statuslog.StatusSuspended:
		switch {
		case logged.Final:
			return event, kept
		case logged.Status == statuslog.StatusSuspended:
			return event, known
		}

		return event, added
	case !logged.Final:
		if logged.Status == statuslog.StatusSuspended {
			return event, changed
		}

		return event, added
	}

	// Both the CRL and the log have a final status.
	crlRevokes := event.Status == statuslog.StatusRevoked
	logRevokes := logged.Status == statuslog.StatusRevoked
	statesTheft := crlRevokes && event.SourceStatusCode != certs.Unspecified.String()
	isVoid := func(e statuslog.Entry) bool { return e.Void }
	switch {
	case logRevokes && !crlRevokes:
		return event, kept
	case crlRevokes && !logRevokes:
		// Fold uses the earliest final event, so the milder one must be corrected.
		event.Effective = min(event.Effective, logged.Since)
		ref := logged.Entry.Ref
		event.Corrects = &ref
		return event, changed
	case statesTheft && WithoutReason(slices.DeleteFunc(slices.Clone(entries), isVoid)):
		// The status stays, but readers must learn that late affirmations no longer count.
		event.Effective = min(event.Effective, logged.Since)
		return event, changed
	case event.Effective > logged.Since:
		return event, kept
	case event.Effective == logged.Since:
		return event, known
	}

	return event, changed
}

// onHold reports whether a CRL of this series put the certificate on hold, or the series inherits
// the hold.
func (in *CheckedCRL) onHold(entries []statuslog.Entry) bool {
	logged := statuslog.Fold(entries, in.at)
	return logged.Status == statuslog.StatusSuspended && (in.supersedes(logged.Entry) || in.inherits(logged.Entry))
}

// liftable reports whether the CRL makes the certificate valid by omitting it: it is on hold, or in
// doubt and covered by this CRL. A thief of the operator's key chooses the tag, so a CRL also
// settles doubts about the listed certificates that it covers, under any tag.
func (in *CheckedCRL) liftable(s trust.Subject, entries []statuslog.Entry) bool {
	logged := statuslog.Fold(entries, in.at)
	if logged.Status != statuslog.StatusInDoubt {
		return in.onHold(entries)
	}

	if max(logged.Since, logged.Entry.Recorded) >= in.CRL.ThisUpdate {
		return false // the CRL is too old to know of the void event
	}

	return in.supersedes(logged.Entry) || in.covers(s)
}
