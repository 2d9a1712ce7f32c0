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
		"a first listing":              {nil, listing, oneKey, exempt},
		"a listing without a date":     {nil, listingUntil(noExpiryDate), oneKey, exempt},
		"a permanent listing":          {nil, listingUntil(statuslog.NoExpiry), oneKey, exempt},
		"a listing after a pin":        {entries{{Event: pin}}, listingUntil(noExpiryDate), oneKey, exempt},
		"a listing with several keys":  {nil, listing, twoKeys, exempt},
		"the date of a listed licence": {entries{{Event: listingUntil(noExpiryDate)}}, listing, oneKey, exempt},
		"the date of a reinstated one": {reinstated, listing, oneKey, exempt},
		"a date in seven days":         {nil, listingUntil(later + minExpiryNotice), oneKey, exempt},
		"a nearer date":                {nil, listingUntil(later + minExpiryNotice - 1), oneKey, counted},
		"a repeated listing": {
			entries{{Event: listingUntil(noExpiryDate)}},
			listingUntil(noExpiryDate),
			oneKey,
			counted,
		},
		"a pin":                      {nil, pin, oneKey, counted},
		"a first state from now":     {nil, reinstatement, oneKey, counted},
		"a first date from now":      {nil, dateFromNow, oneKey, counted},
		"the same with several keys": {nil, dateFromNow, twoKeys, approval},
		"a renewal":                  {entries{{Event: listingUntil(later - 1)}}, dateFromNow, oneKey, approval},
		"a date after permanent": {
			entries{{Event: listingUntil(statuslog.NoExpiry)}},
			listing,
			oneKey,
			approval,
		},
		"a date that lifts a suspension": {entries{{Event: suspension}}, dateFromNow, oneKey, approval},
		"a date of a revoked licence":    {entries{{Event: revocation}}, listing, oneKey, approval},
		"a date after a void date": {
			entries{{Event: listingUntil(later), Void: true}},
			listing,
			oneKey,
			approval,
		},
		"a date after a void suspension":  {entries{{Event: suspension, Void: true}}, dateFromNow, oneKey, approval},
		"a listing that corrects another": {reinstated, correction, oneKey, approval},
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
