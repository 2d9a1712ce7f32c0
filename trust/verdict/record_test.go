package verdict_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A licence's identifier names an authority that is not in the trust list, and the police, the only
// issuer of its type, suspend it. A later valid event makes it active if it is from the police, and
// unknown if it is from anybody else.
func TestOnlyTheSoleIssuerLiftsASuspension(t *testing.T) {
	unlisted := string(must(identifier.MakeUSCC("11", "310000", "00000009")))
	id := must(identifier.NewLicence(residence, unlisted, "20260001", 1)).Text()
	record := verdict.StoreRecord{Name: must(identifier.ParseName(id))}
	subject := subjectKey1.Subject(id)
	for lifter, want := range map[string]string{police: query.StatusActive, cityHall: query.StatusUnknown} {
		t.Run("lifted by "+lifter, func(t *testing.T) {
			w := newWorld(t)
			w.anchor(shanghai, "second").CredentialTypes = []string{health} // leaves the police as the sole issuer
			w.lists[shanghai].SubjectKeyDigest = subjectKey1.Digest()
			w.input.SubjectKeys = subjectKeySet{subjectKey1}
			w.logEvent(shanghai, police, 1, statuslog.Event{
				Subject:   subject,
				Status:    statuslog.StatusSuspended,
				Effective: issuedAt,
			})
			w.logEvent(shanghai, lifter, 2, statuslog.Event{
				Subject:   subject,
				Status:    statuslog.StatusValid,
				Effective: issuedAt + 1,
			})
			view := w.view()
			got := must(
				verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.input),
			).MergeStoreStatus(query.StatusActive)
			if got != want {
				t.Errorf("after a valid event of %s, the status is %q, want %q", lifter, got, want)
			}
		})
	}
}

// Version 1 of a licence is suspended, so the status of version 2 is unknown even if the store says
// that it is active.
func TestRecordAboveSuspendedVersion(t *testing.T) {
	const undated = 0

	w := newWorld(t)
	w.lists[shanghai].SubjectKeyDigest = subjectKey1.Digest()
	w.input.SubjectKeys = subjectKeySet{subjectKey1}
	withStatusOf(licenceID, statuslog.StatusSuspended, undated)(w)

	view := w.view()
	record := verdict.StoreRecord{Name: must(identifier.ParseName(secondVersionID))}
	got := must(verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.input))
	if got.MergeStoreStatus(query.StatusActive) != query.StatusUnknown || got.Reason != verdict.VersionNotStated {
		t.Errorf("JudgeRecord(version 2) = %+v, want unknown because of version 1", got)
	}
}

// If the issuer is not listed, it is unknown which event about version 1 decides. Any revocation of
// version 1 therefore makes the status of version 2 unknown.
func TestRecordOfUnlistedIssuerAboveRevokedVersion(t *testing.T) {
	unlisted := string(must(identifier.MakeUSCC("11", "310000", "00000009")))
	first := subjectKey1.Subject(must(identifier.NewLicence(residence, unlisted, "20260001", 1)).Text())
	second := must(identifier.NewLicence(residence, unlisted, "20260001", 2)).Text()
	record := verdict.StoreRecord{Name: must(identifier.ParseName(second))}
	for later, want := range map[statuslog.Status]string{
		statuslog.StatusRevoked:    query.StatusUnknown,
		statuslog.StatusSuperseded: query.StatusActive,
	} {
		t.Run(later.String(), func(t *testing.T) {
			w := newWorld(t)
			w.lists[shanghai].SubjectKeyDigest = subjectKey1.Digest()
			w.input.SubjectKeys = subjectKeySet{subjectKey1}
			w.logEvent(shanghai, police, 1, statuslog.Event{
				Subject:   first,
				Status:    statuslog.StatusValid,
				Effective: issuedAt,
			})
			w.logEvent(shanghai, police, 2, statuslog.Event{Subject: first, Status: later, Effective: issuedAt + 1})

			view := w.view()
			got := must(
				verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.input),
			).MergeStoreStatus(query.StatusActive)
			if got != want {
				t.Errorf("version 2 after version 1 was valid and then %s = %q, want %q", later, got, want)
			}
		})
	}
}

// JudgeRecord returns what the log says about a record of the licence store, or "" if it says
// nothing. By default, the police and the city hall both issue the record's type.
func TestStatusOfARecord(t *testing.T) {
	const heartbeatInterval = 60 // seconds, as set by setHeartbeatAge

	unlisted := string(must(identifier.MakeUSCC("11", "310000", "00000009")))
	logged := func(issuer string, s statuslog.Status) worldChange { return withStatusOf(licenceIDOf(issuer), s, 0) }
	policeOverdue := func(w *world) { w.setHeartbeatAge(heartbeatInterval + 1) }
	nobodyIssues := func(w *world) {
		for i := range w.lists[shanghai].Anchors {
			w.lists[shanghai].Anchors[i].CredentialTypes = []string{health}
		}
	}

	for _, r := range []struct {
		name, issuer string
		unlinked     bool
		change       worldChange
		want         string
	}{
		{name: "no event", issuer: police, change: noChange, want: ""},
		{name: "stale data", issuer: police, change: makeHeadStale, want: query.StatusUnknown},
		{
			name:   "suspended",
			issuer: police,
			change: logged(police, statuslog.StatusSuspended),
			want:   query.StatusSuspended,
		},
		{name: "lapsed", issuer: police, change: logged(police, statuslog.StatusLapsed), want: query.StatusExpired},
		{
			name:   "cancelled, stale",
			issuer: police,
			change: inOrder(makeHeadStale, logged(police, statuslog.StatusCancelled)),
			want:   query.StatusRevoked,
		},
		{
			name:   "revoked by one of two issuers",
			issuer: unlisted,
			change: logged(unlisted, statuslog.StatusRevoked),
			want:   query.StatusUnknown,
		},
		{
			name:   "an issuer of the type is overdue",
			issuer: unlisted,
			change: policeOverdue,
			want:   query.StatusUnknown,
		},
		{
			name:   "an issuer of another type is overdue",
			issuer: unlisted,
			change: inOrder(policeOverdue, nobodyIssues),
			want:   "",
		},
		{name: "unlinked", issuer: police, unlinked: true, change: noChange, want: query.StatusUnknown},
		{
			name:     "unlinked, others issue the type",
			issuer:   unlisted,
			unlinked: true,
			change:   noChange,
			want:     query.StatusUnknown,
		},
		{name: "unlinked, nobody issues the type", issuer: unlisted, unlinked: true, change: nobodyIssues, want: ""},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			w.lists[shanghai].SubjectKeyDigest = subjectKey1.Digest()
			w.input.SubjectKeys = subjectKeySet{subjectKey1}
			r.change(w)

			view := w.view()
			record := verdict.StoreRecord{
				Name:             must(identifier.ParseName(licenceIDOf(r.issuer))),
				MayHaveUnknownID: r.unlinked,
			}
			got, err := verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.input)
			if err != nil || got.Status != r.want {
				t.Errorf("JudgeRecord = %+v, %v, want %q", got, err, r.want)
			}

			w.failLogReads(shanghai, statuslog.KindCredential, subjectKey1.Subject(record.Name.Text()))
			if got, err := verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], record, w.input); err == nil {
				t.Errorf("unreadable log: JudgeRecord = %+v, want an error", got)
			}
		})
	}
}
