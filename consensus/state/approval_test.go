package state

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const farAhead = later + 2*minExpiryNotice

func licenceEvent(status statuslog.Status, effectiveAt, expiresAt trust.Time) statuslog.Event {
	return statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   numberedSubject(1),
		Status:    status,
		Effective: effectiveAt,
		Expires:   expiresAt,
	}
}

func listingUntil(expiresAt trust.Time) statuslog.Event {
	return licenceEvent(statuslog.StatusValid, statuslog.MinEffectiveTime, expiresAt)
}

// Depending on a licence's history, an event is exempt from the daily allowance, counts towards it,
// or needs a second officer. A listing says that the licence has always been valid, and may give
// its expiry date. The current time is later.
func TestExemptionFromApproval(t *testing.T) {
	const oneKey, twoKeys = 1, 2 // subject keys of the province
	const (
		exempt   = "outside the allowance"
		counted  = "within the allowance"
		approval = "needs approval"
	)
	type entries = []statuslog.Entry
	pin := *statement.PinEvent(numberedSubject(1), statuslog.State{})
	suspension := licenceEvent(statuslog.StatusSuspended, later-2, noExpiryDate)
	reinstatement := licenceEvent(statuslog.StatusValid, later-1, noExpiryDate)
	revocation := licenceEvent(statuslog.StatusRevoked, later-1, noExpiryDate)
	dateFromNow := licenceEvent(statuslog.StatusValid, later, farAhead)
	listing := listingUntil(farAhead)
	correction := listing
	correction.Corrects = &statuslog.EventRef{}
	reinstated := entries{{Event: suspension}, {Event: reinstatement}}

	for name, c := range map[string]struct {
		history  entries
		event    statuslog.Event
		keyCount int
		want     string
	}{
		"a first listing":          {event: listing, keyCount: oneKey, want: exempt},
		"a listing without a date": {event: listingUntil(noExpiryDate), keyCount: oneKey, want: exempt},
		"a permanent listing": {
			event:    listingUntil(statuslog.NoExpiry),
			keyCount: oneKey,
			want:     exempt,
		},
		"a listing after a pin": {
			history:  entries{{Event: pin}},
			event:    listingUntil(noExpiryDate),
			keyCount: oneKey,
			want:     exempt,
		},
		"a listing with several keys": {event: listing, keyCount: twoKeys, want: exempt},
		"the date of a listed licence": {
			history:  entries{{Event: listingUntil(noExpiryDate)}},
			event:    listing,
			keyCount: oneKey,
			want:     exempt,
		},
		"the date of a reinstated one": {history: reinstated, event: listing, keyCount: oneKey, want: exempt},
		"a date in seven days": {
			event:    listingUntil(later + minExpiryNotice),
			keyCount: oneKey,
			want:     exempt,
		},
		"a nearer date": {
			event:    listingUntil(later + minExpiryNotice - 1),
			keyCount: oneKey,
			want:     counted,
		},
		"a repeated listing": {
			history:  entries{{Event: listingUntil(noExpiryDate)}},
			event:    listingUntil(noExpiryDate),
			keyCount: oneKey,
			want:     counted,
		},
		"a pin":                      {event: pin, keyCount: oneKey, want: counted},
		"a first state from now":     {event: reinstatement, keyCount: oneKey, want: counted},
		"a first date from now":      {event: dateFromNow, keyCount: oneKey, want: counted},
		"the same with several keys": {event: dateFromNow, keyCount: twoKeys, want: approval},
		"a renewal": {
			history:  entries{{Event: listingUntil(later - 1)}},
			event:    dateFromNow,
			keyCount: oneKey,
			want:     approval,
		},
		"a date after permanent": {
			history:  entries{{Event: listingUntil(statuslog.NoExpiry)}},
			event:    listing,
			keyCount: oneKey,
			want:     approval,
		},
		"a date that lifts a suspension": {
			history:  entries{{Event: suspension}},
			event:    dateFromNow,
			keyCount: oneKey,
			want:     approval,
		},
		"a date of a revoked licence": {
			history:  entries{{Event: revocation}},
			event:    listing,
			keyCount: oneKey,
			want:     approval,
		},
		"a date after a void date": {
			history:  entries{{Event: listingUntil(later), Void: true}},
			event:    listing,
			keyCount: oneKey,
			want:     approval,
		},
		"a date after a void suspension": {
			history:  entries{{Event: suspension, Void: true}},
			event:    dateFromNow,
			keyCount: oneKey,
			want:     approval,
		},
		"a listing that corrects another": {
			history:  reinstated,
			event:    correction,
			keyCount: oneKey,
			want:     approval,
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := counted
			if NeedsApproval(c.event, c.history, c.keyCount) {
				got = approval
			} else if IsExemptFromAllowance(c.event, c.history, later) {
				got = exempt
			}

			if got != c.want {
				t.Errorf("the event is %q, want %q", got, c.want)
			}
		})
	}
}

// The daily allowance is one change. Listing a new licence with a distant expiry date does not use
// it, but a suspension or an imminent expiry does. A renewal always needs approval.
func TestListingsLeaveTheAllowanceToSuspensions(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	r.publishList(func(l *list.List) { l.ApprovalAbove = 1 }, later)
	appendCommand := func(number uint64, events ...statuslog.Event) any {
		signed := r.world.Provinces[consensustest.LocalProvince].SignBatch(number, events...)
		return &AppendEvents{Now: later, SignedBatch: signed, Parts: []BatchPart{{EventCount: uint32(len(events))}}}
	}
	withSubject := func(n uint64, e statuslog.Event) statuslog.Event {
		e.Subject = numberedSubject(n)
		return e
	}

	listing := listingUntil(farAhead)
	suspension := licenceEvent(statuslog.StatusSuspended, consensustest.StartTime, noExpiryDate)
	renewal := licenceEvent(statuslog.StatusValid, consensustest.StartTime, farAhead+1)
	r.assertOutcomes([]commandStep{
		{"a date and its renewal in one batch", appendCommand(2, listing, renewal), ApprovalRequired},
		{
			"three listings",
			appendCommand(2, withSubject(1, listing), withSubject(2, listing), withSubject(3, listing)),
			notRefused,
		},
		{"a renewal", appendCommand(3, renewal), ApprovalRequired},
		{"a suspension", appendCommand(3, withSubject(1, suspension)), notRefused},
		{"a suspension beyond the allowance", appendCommand(4, withSubject(2, suspension)), ApprovalRequired},
		{
			"an imminent expiry beyond the allowance",
			appendCommand(4, withSubject(4, listingUntil(later))),
			ApprovalRequired,
		},
		{"a listing beyond the allowance", appendCommand(4, withSubject(4, listing)), notRefused},
	})
}
