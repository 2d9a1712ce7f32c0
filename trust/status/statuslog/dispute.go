package statuslog

import (
	"cmp"

	"github.com/hutong-project/hutong/trust"
)

// DisputeAuthority is the authority of all batches of disputes. The province's operator signs them,
// even if the issuer signs its own batches. The leading space keeps the name out of trust lists.
const DisputeAuthority = " disputes"

// DisputeEvent returns an event that flags a credential as disputed or removes the flag. The signer
// sets its effective time.
func DisputeEvent(credential trust.Subject, isDisputed bool) Event {
	if isDisputed {
		return Event{Kind: KindDispute, Subject: credential, Status: StatusDisputed}
	}

	return Event{Kind: KindDispute, Subject: credential, Status: StatusSettled}
}

// DisputedSince returns the start of the dispute that is open at asOf, or zero. The entries are the
// counting events of kind dispute about one credential, in log order. Repeated events have no
// effect.
func DisputedSince(entries []Entry, asOf trust.Time) (openedAt trust.Time) {
	for i := range entries {
		switch e := &entries[i]; {
		case e.Effective > asOf:
		case e.Status == StatusDisputed:
			openedAt = cmp.Or(openedAt, e.Effective)
		case e.Status == StatusSettled:
			openedAt = 0
		}
	}

	return openedAt
}

func (s Status) isDisputeStatus() bool { return s == StatusDisputed || s == StatusSettled }

// checkDispute keeps disputes and status changes apart (rule B3). It validates the event with
// index i.
func (b *Batch) checkDispute(i int) error {
	e := &b.Events[i]
	isDispute := e.Kind == KindDispute
	inDisputeBatch := b.Authority == DisputeAuthority
	switch {
	case e.Status.isDisputeStatus() != isDispute:
		return trust.Refuse(trust.Malformed, "status %d of event %d does not apply to kind %s", e.Status, i, e.Kind)
	case inDisputeBatch != isDispute, inDisputeBatch && !b.Operator:
		return trust.Refuse(trust.Malformed,
			"invalid kind %d or signer for event %d: disputes, and no other events, must be signed by the operator as %q",
			e.Kind, i, DisputeAuthority)
	case isDispute && *e != Event{Kind: e.Kind, Subject: e.Subject, Status: e.Status, Effective: e.Effective}:
		return trust.Refuse(trust.Malformed, "event %d of kind dispute must not have optional fields", i)
	}

	return nil
}
