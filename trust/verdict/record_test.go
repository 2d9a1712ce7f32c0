package verdict_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// If the list is missing the issuer in an identifier, the events of all authorities are read together.
// Only the type's one issuer may lift a suspension among them.
func TestOnlyTheSoleIssuerLiftsASuspension(t *testing.T) {
	unlisted := string(must(identifier.MakeUSCC("11", "310000", "00000009")))
	id := must(identifier.NewLicence(residence, unlisted, "20260001", 1)).Text()
	record := verdict.StoreRecord{Name: must(identifier.ParseName(id))}
	subject := one.Subject(id)
	for lifter, want := range map[string]string{police: query.StatusActive, cityHall: query.StatusUnknown} {
		t.Run("lifted by "+lifter, func(t *testing.T) {
			w := newWorld(t)
			w.anchor(shanghai, "second").CredentialTypes = []string{health}
			w.lists[shanghai].SubjectKeyDigest = one.Digest()
			w.q.SubjectKeys = heldKeys{one}
			w.say(shanghai, police, 1, statuslog.Event{
				Subject:   subject,
				Status:    statuslog.StatusSuspended,
				Effective: issued,
			})
			w.say(shanghai, lifter, 2, statuslog.Event{
				Subject:   subject,
				Status:    statuslog.StatusValid,
				Effective: issued + 1,
			})
			view := w.view()
			got := must(
				verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.q),
			).MergeStoreStatus(query.StatusActive)
			if got != want {
				t.Errorf("after a valid event of %s, the status is %q, want %q", lifter, got, want)
			}
		})
	}
}

func TestRecordAboveSuspendedVersion(t *testing.T) {
	w := newWorld(t)
	w.lists[shanghai].SubjectKeyDigest = one.Digest()
	w.q.SubjectKeys = heldKeys{one}
	statedUnder(licenceID, statuslog.StatusSuspended, 0)(w)

	view := w.view()
	record := verdict.StoreRecord{Name: must(identifier.ParseName(secondVersion))}
	got := must(verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.q))
	if got.MergeStoreStatus(query.StatusActive) != query.StatusUnknown || got.Reason != verdict.VersionNotStated {
		t.Errorf("JudgeRecord(version 2) = %+v, want unknown because of version 1", got)
	}
}

// If the list is missing the issuer, no event about the lower version is known to decide, so a penalty
// counts wherever it stands among them.
func TestRecordOfUnlistedIssuerAboveRevokedVersion(t *testing.T) {
	unlisted := string(must(identifier.MakeUSCC("11", "310000", "00000009")))
	first := one.Subject(must(identifier.NewLicence(residence, unlisted, "20260001", 1)).Text())
	second := must(identifier.NewLicence(residence, unlisted, "20260001", 2)).Text()
	record := verdict.StoreRecord{Name: must(identifier.ParseName(second))}
	for later, want := range map[statuslog.Status]string{
		statuslog.StatusRevoked:    query.StatusUnknown,
		statuslog.StatusSuperseded: query.StatusActive,
	} {
		t.Run(later.String(), func(t *testing.T) {
			w := newWorld(t)
			w.lists[shanghai].SubjectKeyDigest = one.Digest()
			w.q.SubjectKeys = heldKeys{one}
			w.say(shanghai, police, 1, statuslog.Event{
				Subject:   first,
				Status:    statuslog.StatusValid,
				Effective: issued,
			})
			w.say(shanghai, police, 2, statuslog.Event{Subject: first, Status: later, Effective: issued + 1})

			view := w.view()
			got := must(
				verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.q),
			).MergeStoreStatus(query.StatusActive)
			if got != want {
				t.Errorf("version 2 after version 1 was valid and then %s = %q, want %q", later, got, want)
			}
		})
	}
}

func TestStatusOfARecord(t *testing.T) {
	unlisted := string(must(identifier.MakeUSCC("11", "310000", "00000009")))
	logged := func(issuer string, s statuslog.Status) change { return statedUnder(identifierOf(issuer), s, 0) }
	policeOverdue := func(w *world) { w.heartbeatAgo(61) }
	nobodyIssues := func(w *world) {
		for i := range w.lists[shanghai].Anchors {
			w.lists[shanghai].Anchors[i].CredentialTypes = []string{health}
		}
	}

	for _, r := range []struct {
		name, issuer string
		unlinked     bool
		change       change
		want         string
	}{
		{"no event", police, false, steps(), ""},
		{"stale data", police, false, stale, query.StatusUnknown},
		{"suspended", police, false, logged(police, statuslog.StatusSuspended), query.StatusSuspended},
		{"lapsed", police, false, logged(police, statuslog.StatusLapsed), query.StatusExpired},
		{
			"cancelled, stale",
			police,
			false,
			steps(stale, logged(police, statuslog.StatusCancelled)),
			query.StatusRevoked,
		},
		{
			"revoked by one of two issuers",
			unlisted,
			false,
			logged(unlisted, statuslog.StatusRevoked),
			query.StatusUnknown,
		},
		{"an issuer of the type is overdue", unlisted, false, policeOverdue, query.StatusUnknown},
		{"an issuer of another type is overdue", unlisted, false, steps(policeOverdue, nobodyIssues), ""},
		{"unlinked", police, true, steps(), query.StatusUnknown},
		{"unlinked, others issue the type", unlisted, true, steps(), query.StatusUnknown},
		{"unlinked, nobody issues the type", unlisted, true, nobodyIssues, ""},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			w.lists[shanghai].SubjectKeyDigest = one.Digest()
			w.q.SubjectKeys = heldKeys{one}
			r.change(w)

			view := w.view()
			record := verdict.StoreRecord{
				Name:             must(identifier.ParseName(identifierOf(r.issuer))),
				MayHaveUnknownID: r.unlinked,
			}
			got, err := verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.q)
			if err != nil || got.Status != r.want {
				t.Errorf("JudgeRecord = %+v, %v, want %q", got, err, r.want)
			}

			w.breakLog(shanghai, statuslog.KindCredential, one.Subject(record.Name.Text()))
			if got, err := verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.q); err == nil {
				t.Errorf("unreadable log: JudgeRecord = %+v, want an error", got)
			}
		})
	}
}
