package statement_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Dates for listings. The tests run at the time start.
const (
	lastYear  = start - 365*24*3600
	nextYear  = start + 365*24*3600
	yearAfter = nextYear + 365*24*3600
	permanent = statuslog.NoExpiry
)

func listed(expiresAt trust.Time, code string) statuslog.Event {
	return statuslog.Event{
		Status:           statuslog.StatusValid,
		Effective:        statuslog.MinEffectiveTime,
		Expires:          expiresAt,
		SourceStatusCode: code,
	}
}

func changedTo(status statuslog.Status, code string) statuslog.Event {
	return statuslog.Event{Status: status, Effective: start - 10, SourceStatusCode: code}
}

// appendEvents logs events about the version with a label, as a cluster would at the time start.
func (l *fakeLog) appendEvents(label string, events ...statuslog.Event) {
	for _, e := range events {
		e.Kind = statuslog.KindCredential
		if e.Subject.IsZero() {
			e.Subject = subjectOf(label)
		}

		if e.Effective.IsZero() {
			e.Effective = start
		}

		l.batches++
		l.entries = append(l.entries, statuslog.Entry{Ref: statuslog.EventRef{Position: l.batches}, Event: e})
	}
}

// licence returns the version with a label, as an archived file shows it.
func (l *fakeLog) licence(label string) statement.Licence {
	issuance := statement.Statement{Identifier: identifiersByLabel[label], IssuedEarlier: true}
	issuance.Kind = statuslog.KindIssuance
	issuance.Status = statuslog.StatusValid
	isOtherVersion := func(e statuslog.Entry) bool { return e.Subject != subjectOf(label) }
	return statement.Licence{
		Issuance: issuance,
		Subject:  subjectOf(label),
		History:  slices.DeleteFunc(slices.Clone(l.entries), isOtherVersion),
	}
}

// describe returns a version's status at the time start, and the expiry date in the log.
func (l *fakeLog) describe(label string) string {
	state := l.fold(statuslog.KindCredential, subjectOf(label)).ApplyExpiry(start)
	if statement.IsUnstated(state) {
		return "not listed"
	}

	if state.Status != statuslog.StatusValid {
		return state.Status.String()
	}

	names := map[trust.Time]string{0: "", nextYear: "next year", yearAfter: "the year after", permanent: "for ever"}
	return strings.TrimSpace(fmt.Sprint("valid ", names[state.StatedExpiry()]))
}

func TestList(t *testing.T) {
	type (
		given   = statement.Affirmation
		history = []statuslog.Event
	)
	suspension := changedTo(statuslog.StatusSuspended, "")
	missing := changedTo(statuslog.StatusOther, "sync:missing")
	renewal := statuslog.Event{Status: statuslog.StatusValid, Effective: start - 10, Expires: yearAfter}
	for _, test := range []struct {
		name    string
		history history
		given   given
		want    string
		wantErr error
	}{
		{"a file's own date stays out of the log", nil, given{FileExpiresAt: nextYear}, "valid", nil},
		{"a file without a date", nil, given{}, "", statement.ErrExpiryRequired},
		{"a file without a date in a folder", nil, given{InBulk: true}, "", statement.ErrExpiryRequired},
		{"the officer gives the date", nil, given{ExpiresAt: nextYear}, "valid next year", nil},
		{"the date has passed", nil, given{ExpiresAt: lastYear}, "expired", nil},
		{"the date of a folder has passed", nil, given{ExpiresAt: lastYear, InBulk: true}, "expired", nil},
		{
			"a folder's date and a dated file",
			nil,
			given{ExpiresAt: lastYear, FileExpiresAt: nextYear, InBulk: true},
			"valid",
			nil,
		},
		{
			"an earlier date than the file's",
			nil,
			given{ExpiresAt: nextYear, FileExpiresAt: permanent},
			"valid next year",
			nil,
		},
		{"a later date than the file's", nil, given{ExpiresAt: permanent, FileExpiresAt: nextYear}, "valid", nil},

		{"the log has the date", history{listed(nextYear, "")}, given{}, "valid next year", nil},
		{"a renewal", history{listed(lastYear, "")}, given{ExpiresAt: nextYear}, "valid next year", nil},
		{
			"a renewed file",
			history{listed(lastYear, "")},
			given{ExpiresAt: nextYear, FileExpiresAt: nextYear},
			"valid next year",
			nil,
		},
		{"a renewal is shortened", history{renewal}, given{ExpiresAt: nextYear}, "valid next year", nil},
		{"a renewal is ended", history{renewal}, given{ExpiresAt: lastYear}, "expired", nil},
		{
			"a folder extends no date",
			history{listed(lastYear, "")},
			given{ExpiresAt: nextYear, InBulk: true},
			"expired",
			nil,
		},
		{
			"a folder shortens no renewal",
			history{renewal},
			given{ExpiresAt: lastYear, InBulk: true},
			"valid the year after",
			nil,
		},
		{
			"an old file shortens no renewal",
			history{renewal},
			given{ExpiresAt: permanent, FileExpiresAt: lastYear},
			"valid the year after",
			nil,
		},
		{
			"a folder and a renewal that states its date",
			history{listed(0, "")},
			given{ExpiresAt: lastYear, InBulk: true},
			"",
			statement.ErrDatedCopyInBulk,
		},

		{"a suspended licence", history{suspension}, given{ExpiresAt: nextYear, InBulk: true}, "suspended", nil},
		{
			"a suspended licence is renewed",
			history{listed(lastYear, ""), suspension},
			given{ExpiresAt: nextYear, IsAbsentFromTables: true},
			"",
			statement.ErrExpiryWhileStopped,
		},
		{"a revoked licence", history{changedTo(statuslog.StatusRevoked, "")}, given{InBulk: true}, "revoked", nil},

		{"a connector has no row yet", nil, given{FileExpiresAt: nextYear, HasSource: true}, "not listed", nil},
		{
			"no table has the licence",
			nil,
			given{FileExpiresAt: nextYear, HasSource: true, IsAbsentFromTables: true},
			"valid",
			nil,
		},
		{
			"a row without a date",
			history{listed(0, "sync")},
			given{ExpiresAt: nextYear, HasSource: true, InBulk: true},
			"valid next year",
			nil,
		},
		{
			"a row with a date",
			history{listed(nextYear, "sync")},
			given{ExpiresAt: yearAfter},
			"",
			statement.ErrExpiryInTable,
		},
		{"a missing row", history{listed(nextYear, ""), missing}, given{}, "", statement.ErrMissingFromTable},
		{
			"a folder is freed",
			history{listed(nextYear, ""), missing},
			given{IsAbsentFromTables: true, InBulk: true},
			"valid next year",
			nil,
		},
		{
			"a dropped row in a folder",
			history{listed(nextYear, "sync"), missing},
			given{IsAbsentFromTables: true, InBulk: true},
			"",
			statement.ErrUnlistedInBulk,
		},
		{
			"a dropped row is freed",
			history{listed(0, "sync"), missing},
			given{IsAbsentFromTables: true, ExpiresAt: nextYear},
			"valid next year",
			nil,
		},
		{
			"a dropped row is renewed",
			history{listed(lastYear, "sync"), missing},
			given{IsAbsentFromTables: true, ExpiresAt: nextYear},
			"valid next year",
			nil,
		},
		{
			"a report hides a suspension",
			history{suspension, missing},
			given{IsAbsentFromTables: true, FileExpiresAt: nextYear},
			"other",
			nil,
		},
		{
			"a row that was dropped before its listing, in a folder",
			history{missing},
			given{IsAbsentFromTables: true, FileExpiresAt: nextYear, InBulk: true},
			"",
			statement.ErrUnlistedInBulk,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			log := new(fakeLog)
			log.appendEvents("1", test.history...)
			listing, err := test.given.List(log.licence("1"), log, start)
			if !errors.Is(err, test.wantErr) {
				t.Fatalf("List() = %v, want %v", err, test.wantErr)
			}

			if err != nil {
				return
			}

			for _, e := range listing.Events {
				isMarked := e.SourceStatusCode == statement.UnlistedStatusCode
				if isMarked != test.given.IsAbsentFromTables {
					t.Errorf("List() gives an event the source status code %q", e.SourceStatusCode)
				}
			}

			log.appendEvents("1", listing.Events...)
			if got := log.describe("1"); got != test.want {
				t.Errorf("the licence is %q, want %q", got, test.want)
			}

			if repeated, err := test.given.List(log.licence("1"), log, start); err != nil || len(repeated.Events) > 0 {
				t.Errorf("List() again = %v, %v; want no events", repeated.Events, err)
			}
		})
	}
}

func TestListANewVersion(t *testing.T) {
	for _, test := range []struct {
		name               string
		firstVersion       statuslog.Event
		startsAt           trust.Time
		isNew              bool // issued now, and not taken from an archive
		want, wantObstacle string
	}{
		{"a replacement", listed(0, ""), 0, false, "superseded, valid", ""},
		{
			"after a revocation",
			changedTo(statuslog.StatusRevoked, ""),
			0,
			false,
			"revoked, not listed",
			statement.WarnDoubtRemains,
		},
		{
			"during a suspension",
			changedTo(statuslog.StatusSuspended, ""),
			0,
			false,
			"suspended, not listed",
			statement.WarnDoubtRemains,
		},
		{"issued during a suspension", changedTo(statuslog.StatusSuspended, ""), 0, true, "superseded, valid", ""},
		{"before it takes effect", listed(0, ""), nextYear, false, "valid, not listed", statement.WarnNotStarted},
	} {
		log := new(fakeLog)
		log.appendEvents("1", test.firstVersion)
		licence := log.licence("2")
		licence.Issuance.StartsAt = test.startsAt
		licence.Issuance.IssuedEarlier = !test.isNew
		listing, err := statement.Affirmation{FileExpiresAt: yearAfter}.List(licence, log, start)
		if err != nil {
			t.Fatalf("%s: List() = %v", test.name, err)
		}

		log.appendEvents("2", listing.Events...)
		if got := log.describe("1") + ", " + log.describe("2"); got != test.want {
			t.Errorf("%s: the versions are %q, want %q", test.name, got, test.want)
		}

		if listing.Obstacle != test.wantObstacle {
			t.Errorf("%s: Obstacle = %q, want %q", test.name, listing.Obstacle, test.wantObstacle)
		}
	}
}

func TestAMissingRowHidesNoDoubt(t *testing.T) {
	log := new(fakeLog)
	log.appendEvents("1", changedTo(statuslog.StatusRevoked, ""))
	log.appendEvents("2", changedTo(statuslog.StatusOther, "sync:missing"))
	terms := statement.Affirmation{FileExpiresAt: nextYear, IsAbsentFromTables: true}
	listing, err := terms.List(log.licence("2"), log, start)
	if err != nil || listing.Obstacle != statement.WarnDoubtRemains || len(listing.Events) > 0 {
		t.Errorf("List() = %+v, %v; want no events, and a warning about the doubt", listing, err)
	}
}

// A suspension may reach the log between the officer's lookup and the listing.
func TestListingLiftsNoConcurrentSuspension(t *testing.T) {
	log := new(fakeLog)
	listing, err := statement.Affirmation{ExpiresAt: nextYear}.List(log.licence("1"), log, start)
	if err != nil {
		t.Fatal(err)
	}

	log.appendEvents("1", changedTo(statuslog.StatusSuspended, ""))
	log.appendEvents("1", listing.Events...)
	if got := log.describe("1"); got != "suspended" {
		t.Errorf("the licence is %q, want suspended", got)
	}
}

func TestOwnExpiryOfACode(t *testing.T) {
	for name, test := range map[string]struct {
		code credential.Credential
		want trust.Time
	}{
		"a date":              {credential.Credential{ExpiresAt: nextYear}, nextYear},
		"no date":             {credential.Credential{}, permanent},
		"a presentation code": {credential.Credential{ExpiresAt: start + 300, IsPresentation: true}, permanent},
	} {
		if got := statement.OwnExpiry(&test.code); got != test.want {
			t.Errorf("OwnExpiry(%s) = %s, want %s", name, got, test.want)
		}
	}
}
