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

// withPositiveCoverage gives every authority of Shanghai that the log covers positive coverage.
func withPositiveCoverage(since trust.Time) worldChange {
	return func(w *world) {
		for i := range w.lists[shanghai].Anchors {
			if coverage := &w.lists[shanghai].Anchors[i].StatusCoverage; coverage.Kind == list.CoverageLog {
				coverage.PositiveSince = since
			}
		}
	}
}

func logAsListed(w *world) { w.logStatus(statuslog.StatusValid, statuslog.MinEffectiveTime) }

// Positive coverage means that an authority lists every licence in force with a valid event in the
// status log. A record that is active in the licence store is then reported as active only if it
// has such an event that has not expired. Each case has the issuer in the record's identifier, a
// change to the log or the list, the store's status and the expected status.
func TestRecordUnderPositiveCoverage(t *testing.T) {
	const active, revoked, unknown = query.StatusActive, query.StatusRevoked, query.StatusUnknown
	unlisted := string(must(identifier.MakeUSCC("11", "310000", "00000009"))) // the trust list does not have it
	listing := func(issuer string, expiresAt trust.Time) worldChange {
		return func(w *world) {
			w.logEvent(shanghai, police, 1, statuslog.Event{
				Subject:   subjectKey1.Subject(licenceIDOf(issuer)),
				Status:    statuslog.StatusValid,
				Effective: statuslog.MinEffectiveTime,
				Expires:   expiresAt,
			})
		}
	}
	renewal := func(expiresAt trust.Time) worldChange {
		return inOrder(listing(unlisted, now-day), func(w *world) {
			w.logEvent(shanghai, police, 2, statuslog.Event{
				Subject:   subjectKey1.Subject(licenceIDOf(unlisted)),
				Status:    statuslog.StatusValid,
				Effective: now - 2*day,
				Expires:   expiresAt,
			})
		})
	}
	renewalByOther := inOrder(listing(unlisted, now-day), func(w *world) {
		w.logEvent(shanghai, cityHall, 2, statuslog.Event{
			Subject:   subjectKey1.Subject(licenceIDOf(unlisted)),
			Status:    statuslog.StatusValid,
			Effective: now - 2*day,
			Expires:   now + day,
		})
	})
	onlyPoliceIsPositive := func(w *world) { w.anchor(shanghai, "second").StatusCoverage.PositiveSince = 0 }
	secondBelongsToPolice := func(w *world) { w.anchor(shanghai, "second").Authority = police }

	for name, c := range map[string]struct {
		issuer      string
		change      worldChange
		store, want string
	}{
		"not listed":                         {police, noChange, active, unknown},
		"not listed, revoked in the store":   {police, noChange, revoked, revoked},
		"before the start":                   {police, withPositiveCoverage(now + 1), active, active},
		"listed":                             {police, listing(police, now+day), active, active},
		"listed, revoked in the store":       {police, listing(police, now+day), revoked, revoked},
		"listed and expired":                 {police, listing(police, now-1), active, query.StatusExpired},
		"unknown issuer, not listed":         {unlisted, noChange, active, unknown},
		"unknown issuer, listed":             {unlisted, listing(unlisted, now+day), active, active},
		"unknown issuer, expired":            {unlisted, listing(unlisted, now-1), active, unknown},
		"unknown issuer, renewed":            {unlisted, renewal(now + day), active, active},
		"unknown issuer, renewed, revoked":   {unlisted, renewal(now + day), revoked, revoked},
		"unknown issuer, renewed, expired":   {unlisted, renewal(now - 1), active, unknown},
		"unknown issuer, renewed by another": {unlisted, renewalByOther, active, unknown},
		"unknown issuer may not be positive": {unlisted, onlyPoliceIsPositive, active, active},
		"unknown issuer, positive by another anchor": {
			unlisted, inOrder(onlyPoliceIsPositive, secondBelongsToPolice), active, unknown,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.lists[shanghai].SubjectKeyDigest = subjectKey1.Digest()
			w.input.SubjectKeys = subjectKeySet{subjectKey1}
			inOrder(withPositiveCoverage(now), c.change)(w)

			view := w.view()
			record := verdict.StoreRecord{Name: must(identifier.ParseName(licenceIDOf(c.issuer)))}
			status := must(verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.input))
			if got := status.MergeStoreStatus(c.store); got != c.want {
				t.Errorf("the status is %q, want %q", got, c.want)
			}
		})
	}
}
