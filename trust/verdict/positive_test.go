package verdict_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// positiveFrom gives every authority of Shanghai that the log covers positive coverage.
func positiveFrom(since trust.Time) change {
	return func(w *world) {
		for i := range w.lists[shanghai].Anchors {
			if coverage := &w.lists[shanghai].Anchors[i].StatusCoverage; coverage.Kind == list.CoverageLog {
				coverage.PositiveSince = since
			}
		}
	}
}

func withListing(w *world) { w.state(statuslog.StatusValid, statuslog.MinEffectiveTime) }

func TestRecordUnderPositiveCoverage(t *testing.T) {
	const active, revoked, unknown = query.StatusActive, query.StatusRevoked, query.StatusUnknown
	region := string(must(identifier.MakeUSCC("11", "310000", "00000009"))) // the trust list does not have it
	listing := func(issuer string, expiresAt trust.Time) change {
		return func(w *world) {
			w.say(shanghai, police, 1, statuslog.Event{
				Subject:   one.Subject(identifierOf(issuer)),
				Status:    statuslog.StatusValid,
				Effective: statuslog.MinEffectiveTime,
				Expires:   expiresAt,
			})
		}
	}
	renewal := func(expiresAt trust.Time) change {
		return steps(listing(region, now-day), func(w *world) {
			w.say(shanghai, police, 2, statuslog.Event{
				Subject:   one.Subject(identifierOf(region)),
				Status:    statuslog.StatusValid,
				Effective: now - 2*day,
				Expires:   expiresAt,
			})
		})
	}
	onlyPoliceIsPositive := func(w *world) { w.anchor(shanghai, "second").StatusCoverage.PositiveSince = 0 }
	secondBelongsToPolice := func(w *world) { w.anchor(shanghai, "second").Authority = police }

	for name, c := range map[string]struct {
		issuer      string
		change      change
		store, want string
	}{
		"not listed":                         {police, steps(), active, unknown},
		"not listed, revoked in the store":   {police, steps(), revoked, revoked},
		"before the start":                   {police, positiveFrom(now + 1), active, active},
		"listed":                             {police, listing(police, now+day), active, active},
		"listed, revoked in the store":       {police, listing(police, now+day), revoked, revoked},
		"listed and expired":                 {police, listing(police, now-1), active, query.StatusExpired},
		"unknown issuer, not listed":         {region, steps(), active, unknown},
		"unknown issuer, listed":             {region, listing(region, now+day), active, active},
		"unknown issuer, expired":            {region, listing(region, now-1), active, unknown},
		"unknown issuer, renewed":            {region, renewal(now + day), active, active},
		"unknown issuer, renewed, revoked":   {region, renewal(now + day), revoked, revoked},
		"unknown issuer, renewed, expired":   {region, renewal(now - 1), active, unknown},
		"unknown issuer may not be positive": {region, onlyPoliceIsPositive, active, active},
		"unknown issuer, positive by another anchor": {
			region, steps(onlyPoliceIsPositive, secondBelongsToPolice), active, unknown,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.lists[shanghai].SubjectKeyDigest = one.Digest()
			w.q.SubjectKeys = heldKeys{one}
			steps(positiveFrom(now), c.change)(w)

			view := w.view()
			record := verdict.StoreRecord{Name: must(identifier.ParseName(identifierOf(c.issuer)))}
			status := must(verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.q))
			if got := status.MergeStoreStatus(c.store); got != c.want {
				t.Errorf("the status is %q, want %q", got, c.want)
			}
		})
	}
}
