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

func TestExemptionFromApproval(t *testing.T) {
	const (
		exempt   = "outside the allowance"
		counted  = "within the allowance"
		approval = "needs approval"
	)
	type entries = []statuslog.Entry
	pin := *statement.PinEvent(numberedSubject(1), statuslog.State{})
	suspension := licenceEvent(statuslog.StatusSuspended, later-2, 0)
	reinstatement := licenceEvent(statuslog.StatusValid, later-1, 0)
	revocation := licenceEvent(statuslog.StatusRevoked, later-1, 0)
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
		"a first listing":                 {nil, listing, 1, exempt},
		"a listing without a date":        {nil, listingUntil(0), 1, exempt},
		"a permanent listing":             {nil, listingUntil(statuslog.NoExpiry), 1, exempt},
		"a listing after a pin":           {entries{{Event: pin}}, listingUntil(0), 1, exempt},
		"a listing with several keys":     {nil, listing, 2, exempt},
		"the date of a listed licence":    {entries{{Event: listingUntil(0)}}, listing, 1, exempt},
		"the date of a reinstated one":    {reinstated, listing, 1, exempt},
		"a date in seven days":            {nil, listingUntil(later + minExpiryNotice), 1, exempt},
		"a nearer date":                   {nil, listingUntil(later + minExpiryNotice - 1), 1, counted},
		"a repeated listing":              {entries{{Event: listingUntil(0)}}, listingUntil(0), 1, counted},
		"a pin":                           {nil, pin, 1, counted},
		"a first state from now":          {nil, reinstatement, 1, counted},
		"a first date from now":           {nil, dateFromNow, 1, counted},
		"the same with several keys":      {nil, dateFromNow, 2, approval},
		"a renewal":                       {entries{{Event: listingUntil(later - 1)}}, dateFromNow, 1, approval},
		"a date after permanent":          {entries{{Event: listingUntil(statuslog.NoExpiry)}}, listing, 1, approval},
		"a date that lifts a suspension":  {entries{{Event: suspension}}, dateFromNow, 1, approval},
		"a date of a revoked licence":     {entries{{Event: revocation}}, listing, 1, approval},
		"a date after a void date":        {entries{{Event: listingUntil(later), Void: true}}, listing, 1, approval},
		"a date after a void suspension":  {entries{{Event: suspension, Void: true}}, dateFromNow, 1, approval},
		"a listing that corrects another": {reinstated, correction, 1, approval},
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
	suspension := licenceEvent(statuslog.StatusSuspended, consensustest.StartTime, 0)
	renewal := licenceEvent(statuslog.StatusValid, consensustest.StartTime, farAhead+1)
	r.assertOutcomes([]commandStep{
		{"a date and its renewal in one batch", appendCommand(2, listing, renewal), ApprovalRequired},
		{
			"three listings",
			appendCommand(2, withSubject(1, listing), withSubject(2, listing), withSubject(3, listing)),
			"",
		},
		{"a renewal", appendCommand(3, renewal), ApprovalRequired},
		{"a suspension", appendCommand(3, withSubject(1, suspension)), ""},
		{"a suspension beyond the allowance", appendCommand(4, withSubject(2, suspension)), ApprovalRequired},
		{
			"an imminent expiry beyond the allowance",
			appendCommand(4, withSubject(4, listingUntil(later))),
			ApprovalRequired,
		},
		{"a listing beyond the allowance", appendCommand(4, withSubject(4, listing)), ""},
	})
}
