package revocation

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A Plan is what is still to be said for a CRL to have been taken in.
type Plan struct {
	Events []statuslog.Event
	// Complete: with these events nothing is left. The last one is then the crl event, unless the log has it.
	Complete bool

	New     int // certificates that were not revoked or held before
	Changed int // certificates of which more is said than before: an earlier date, a hold that became final, a compromise
	Lifted  int // holds that are no more
	Kept    int // certificates of which the log says worse than the CRL: that stands
}

// errFull ends the search when a plan has as many events as were asked for.
var errFull = errors.New("the plan is full")

// Plan compares the CRL with the log and returns the first events that are missing, at most limit (1 or more). Apply them,
// in order, and ask again until the plan is complete. The crl event comes last: while it is missing the import is not
// done, and the floor has not risen.
//
// An error is one of reading the log.
func (in *Intake) Plan(log Log, limit int) (*Plan, error) {
	p := &Plan{}
	listed := make(map[trust.Subject]bool) // of those on hold by the log: the CRL has a word about them
	for e := range in.CRL.Entries() {
		subject := statuslog.CertificateSubject(in.CRL.Issuer(), e.SerialDER)
		entries, err := log.Events(statuslog.KindCertificate, subject)
		if err != nil {
			return nil, err
		}
		if in.onHold(entries) {
			listed[subject] = true
		}
		event, change := in.compare(in.eventFor(subject, &e), entries)
		if change > kept && len(p.Events) >= limit {
			return p, nil
		}
		p.add(event, change)
	}
	err := log.Certificates(func(s trust.Subject, entries []statuslog.Entry) error {
		if listed[s] || !in.onHold(entries) {
			return nil
		}
		if len(p.Events) >= limit {
			return errFull
		}
		p.add(in.lift(s), lifted)
		return nil
	})
	switch {
	case errors.Is(err, errFull), err == nil && len(p.Events) >= limit && !in.Again:
		return p, nil
	case err != nil:
		return nil, err
	}
	if !in.Again {
		p.Events = append(p.Events, in.Event())
	}
	p.Complete = true
	return p, nil
}

// said returns what an entry of the CRL says about a certificate.
func (in *Intake) eventFor(subject trust.Subject, e *certs.RevokedEntry) statuslog.Event {
	if e.Reason == certs.RemoveFromCRL {
		return in.lift(subject)
	}
	return statuslog.Event{
		Kind: statuslog.KindCertificate, Subject: subject, Status: StatusOf(e.Reason),
		Effective: in.since(e), SourceCode: e.Reason.String(), Reason: in.tag,
	}
}

// since is from when on a certificate is not to be relied on: its revocation date, or where that is earlier the date
// since when the key may have been another's. Who stands in a CRL is revoked by the time of the CRL at the latest.
func (in *Intake) since(e *certs.RevokedEntry) trust.Time {
	since := min(e.Revoked, in.CRL.ThisUpdate)
	if !e.Invalid.IsZero() {
		since = min(since, e.Invalid)
	}
	if since.IsZero() { // the one moment that an event cannot name
		since = -1
	}
	return since
}

func (in *Intake) lift(subject trust.Subject) statuslog.Event {
	return statuslog.Event{
		Kind: statuslog.KindCertificate, Subject: subject, Status: statuslog.StatusValid,
		Effective: in.CRL.ThisUpdate, SourceCode: certs.RemoveFromCRL.String(), Reason: in.tag,
	}
}

// StatusOf returns the status of a certificate that stands in a CRL for this reason. A reason that leaves open whether the
// key is another's by now, none at all among them, is 吊销; those that exclude it have words of their own.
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

// A change is what an entry of the CRL is to the log.
type change uint8

const (
	known change = iota // the log says so already
	kept                // the log says worse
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

// compare returns what said changes, and the event to say it with. Nothing final gets better: of two final words the
// earlier date stands, and 吊销 before every other.
func (in *Intake) compare(event statuslog.Event, entries []statuslog.Entry) (statuslog.Event, change) {
	have := statuslog.Fold(entries, in.at)
	switch {
	case event.Status == statuslog.StatusValid:
		if in.onHold(entries) {
			return event, lifted
		}
		return event, known
	case event.Status == statuslog.StatusSuspended:
		switch {
		case have.Final:
			return event, kept
		case have.Status == statuslog.StatusSuspended:
			return event, known
		}
		return event, added
	case !have.Final:
		if have.Status == statuslog.StatusSuspended {
			return event, changed
		}
		return event, added
	}
	revokes, revoked := event.Status == statuslog.StatusRevoked, have.Status == statuslog.StatusRevoked
	switch {
	case revoked && !revokes:
		return event, kept
	case revokes && !revoked:
		// The fold takes the earliest final word, so the milder one is taken back.
		event.Effective = min(event.Effective, have.Since)
		ref := have.Entry.Ref
		event.Corrects = &ref
		return event, changed
	case event.Effective > have.Since:
		return event, kept
	case event.Effective == have.Since:
		return event, known
	}
	return event, changed
}

// held reports whether a certificate is on hold because of a CRL of this CA.
func (in *Intake) onHold(entries []statuslog.Entry) bool {
	have := statuslog.Fold(entries, in.at)
	return have.Status == statuslog.StatusSuspended && have.Entry.Event.Reason == in.tag
}
