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
	// IsComplete is true if Events finish the import. The last event is then the crl event, unless
	// the log already has it.
	IsComplete bool

	NewCount       int // certificates newly revoked or put on hold
	ChangedCount   int // certificates with an earlier date, a hold that became final, or a compromise
	LiftedCount    int // holds and doubts that were lifted
	KeptWorseCount int // certificates that keep a worse status from the log
}

// errPlanFull stops the search when a plan reaches its limit.
var errPlanFull = errors.New("the plan is full")

// Plan compares the CRL with the log and returns up to limit (at least 1) missing events. Apply
// them in order and repeat until the plan is complete. The crl event is last; it completes the
// import and excludes older CRLs. Errors come from log.
//
// A delta CRL only adds entries. A removeFromCRL entry in a delta has to wait for the next complete
// CRL, which lifts the hold by omitting it.
func (c *CheckedCRL) Plan(log Log, limit int) (*Plan, error) {
	plan := &Plan{}
	stillListed := make(map[trust.Subject]bool) // certificates on hold or in doubt that the CRL still lists
	for crlEntry := range c.CRL.Entries() {
		// A newer complete CRL has decided whether such a hold still applies.
		isOutdatedHold := crlEntry.Reason == certs.CertificateHold && c.isOutdatedDelta
		if c.CRL.IsDelta && (crlEntry.Reason == certs.RemoveFromCRL || isOutdatedHold) {
			continue
		}

		subject := statuslog.CertificateSubject(c.CRL.Issuer(), crlEntry.SerialDER)
		entries, err := log.Events(statuslog.CRLAuthority, statuslog.KindCertificate, subject)
		if err != nil {
			return nil, err
		}

		if c.canLift(subject, entries) {
			stillListed[subject] = true
		}

		event, change := c.compareWithLog(c.eventFor(subject, &crlEntry), entries)
		needsEvent := change != changeNone && change != changeKeptWorse
		if needsEvent && len(plan.Events) >= limit {
			return plan, nil
		}

		plan.add(event, change)
	}

	if !c.CRL.IsDelta {
		err := c.liftOmittedHolds(plan, log, stillListed, limit)
		switch {
		case errors.Is(err, errPlanFull):
			return plan, nil
		case err != nil:
			return nil, err
		}
	}

	closingCount := min(limit-len(plan.Events), len(c.closingEvents))
	plan.Events = append(plan.Events, c.closingEvents[:closingCount]...)
	plan.IsComplete = closingCount == len(c.closingEvents)
	return plan, nil
}

// liftOmittedHolds adds the events that lift the holds and doubts that the CRL no longer lists. It
// returns errPlanFull if the events exceed limit.
func (c *CheckedCRL) liftOmittedHolds(plan *Plan, log Log, stillListed map[trust.Subject]bool, limit int) error {
	return log.ForEachCertificate(func(s trust.Subject, entries []statuslog.Entry) error {
		if stillListed[s] || !c.canLift(s, entries) {
			return nil
		}

		if len(plan.Events) >= limit {
			return errPlanFull
		}

		plan.add(c.newLiftEvent(s), changeLifted)
		return nil
	})
}

// eventFor converts a CRL entry to an event.
func (c *CheckedCRL) eventFor(subject trust.Subject, crlEntry *certs.RevokedEntry) statuslog.Event {
	if crlEntry.Reason == certs.RemoveFromCRL {
		return c.newLiftEvent(subject)
	}

	return statuslog.Event{
		Kind:             statuslog.KindCertificate,
		Subject:          subject,
		Status:           StatusOf(crlEntry.Reason),
		Effective:        c.effectiveTime(crlEntry),
		SourceStatusCode: crlEntry.Reason.String(),
		Reason:           c.reasonText(),
	}
}

// effectiveTime returns the earliest of the revocation date, the invalidity date and the CRL's
// thisUpdate.
func (c *CheckedCRL) effectiveTime(crlEntry *certs.RevokedEntry) trust.Time {
	effectiveAt := min(crlEntry.RevokedAt, c.CRL.ThisUpdate)
	if !crlEntry.InvalidityDate.IsZero() {
		effectiveAt = min(effectiveAt, crlEntry.InvalidityDate)
	}

	if effectiveAt.IsZero() { // zero means "absent" in an event
		effectiveAt = -1
	}

	return effectiveAt
}

func (c *CheckedCRL) newLiftEvent(subject trust.Subject) statuslog.Event {
	return statuslog.Event{
		Kind:             statuslog.KindCertificate,
		Subject:          subject,
		Status:           statuslog.StatusValid,
		Effective:        c.CRL.ThisUpdate,
		SourceStatusCode: certs.RemoveFromCRL.String(),
		Reason:           c.seriesTag,
	}
}

// StatusOf maps a CRL reason to a status. A reason that does not rule out key compromise, or a
// missing reason, maps to 吊销 (revoked).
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

// MayBeCompromised reports whether a CA certificate is revoked with a reason or is in doubt, given
// its entries and their state. Such a state concerns the CA's key, and therefore all certificates
// for that key.
func MayBeCompromised(entries []statuslog.Entry, state statuslog.State) bool {
	return state.Status == statuslog.StatusInDoubt ||
		(state.Status == statuslog.StatusRevoked && !IsRevokedWithoutReason(entries))
}

// IsRevokedWithoutReason reports whether the entries about a certificate revoke it, and only
// through CRL entries that have no reason or the reason unspecified (RFC 5280, section 5.3.1). Any
// other revocation, even a void one, may indicate key compromise.
func IsRevokedWithoutReason(entries []statuslog.Entry) bool {
	isRevoked := false
	for i := range entries {
		e := &entries[i]
		if e.Status != statuslog.StatusRevoked {
			continue
		}

		if e.Authority != statuslog.CRLAuthority || e.SourceStatusCode != certs.Unspecified.String() {
			return false
		}

		isRevoked = true
	}

	return isRevoked
}

// A change is the effect of a CRL entry on the log.
type change uint8

const (
	changeNone      change = iota // already in the log
	changeKeptWorse               // the log has a worse status
	changeAdded
	changeUpdated
	changeLifted
)

func (p *Plan) add(event statuslog.Event, c change) {
	switch c {
	case changeNone:
		return
	case changeKeptWorse:
		p.KeptWorseCount++
		return
	case changeAdded:
		p.NewCount++
	case changeUpdated:
		p.ChangedCount++
	case changeLifted:
		p.LiftedCount++
	}

	p.Events = append(p.Events, event)
}

// compareWithLog returns the event to append and its effect. A final status never improves: the
// earlier date wins, and 吊销 overrides all others.
func (c *CheckedCRL) compareWithLog(event statuslog.Event, entries []statuslog.Entry) (statuslog.Event, change) {
	loggedState := statuslog.Fold(entries, c.evaluationTime)
	switch {
	case event.Status == statuslog.StatusValid:
		if c.isOnHold(entries) {
			return event, changeLifted
		}

		return event, changeNone
	case event.Status == statuslog.StatusSuspended:
		switch {
		case loggedState.IsFinal:
			return event, changeKeptWorse
		case loggedState.Status == statuslog.StatusSuspended:
			return event, changeNone
		}

		return event, changeAdded
	case !loggedState.IsFinal:
		if loggedState.Status == statuslog.StatusSuspended {
			return event, changeUpdated
		}

		return event, changeAdded
	}

	// Both the CRL and the log have a final status.
	crlRevokes := event.Status == statuslog.StatusRevoked
	logRevokes := loggedState.Status == statuslog.StatusRevoked
	indicatesCompromise := crlRevokes && event.SourceStatusCode != certs.Unspecified.String()
	isVoid := func(e statuslog.Entry) bool { return e.Void }
	switch {
	case logRevokes && !crlRevokes:
		return event, changeKeptWorse
	case crlRevokes && !logRevokes:
		// Fold uses the earliest final event, so the less severe event must be corrected.
		event.Effective = min(event.Effective, loggedState.Since)
		ref := loggedState.Entry.Ref
		event.Corrects = &ref
		return event, changeUpdated
	case indicatesCompromise && IsRevokedWithoutReason(slices.DeleteFunc(slices.Clone(entries), isVoid)):
		// The status stays, but readers must learn that late affirmations no longer count.
		event.Effective = min(event.Effective, loggedState.Since)
		return event, changeUpdated
	case event.Effective > loggedState.Since:
		return event, changeKeptWorse
	case event.Effective == loggedState.Since:
		return event, changeNone
	}

	return event, changeUpdated
}

// isOnHold reports whether a CRL of this series put the certificate on hold, or the series inherits
// the hold.
func (c *CheckedCRL) isOnHold(entries []statuslog.Entry) bool {
	loggedState := statuslog.Fold(entries, c.evaluationTime)
	return loggedState.Status == statuslog.StatusSuspended &&
		(c.supersedes(loggedState.Entry) || c.inheritsHold(loggedState.Entry))
}

// canLift reports whether the CRL would make the certificate valid by omitting it. That is so if
// the certificate is on hold, or is in doubt and covered by this CRL. An attacker with the
// operator's key can choose the tag, so a CRL also settles doubts about the listed certificates
// that it covers, under any tag.
func (c *CheckedCRL) canLift(subject trust.Subject, entries []statuslog.Entry) bool {
	loggedState := statuslog.Fold(entries, c.evaluationTime)
	if loggedState.Status != statuslog.StatusInDoubt {
		return c.isOnHold(entries)
	}

	if max(loggedState.Since, loggedState.Entry.Recorded) >= c.CRL.ThisUpdate {
		return false // the CRL is too old to know of the void event
	}

	return c.supersedes(loggedState.Entry) || c.covers(subject)
}
