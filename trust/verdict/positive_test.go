package verdict_test

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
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

// A licence store's live answer needs no listing, but the log's dates still apply to it. Each case has
// the issuer in the record's identifier, a change to the log or the list, the store's status and the
// expected status.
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

	for name, c := range map[string]struct {
		issuer      string
		change      worldChange
		store, want string
	}{
		"not listed":                         {police, noChange, active, active},
		"not listed, revoked in the store":   {police, noChange, revoked, revoked},
		"before the start":                   {police, withPositiveCoverage(now + 1), active, active},
		"listed":                             {police, listing(police, now+day), active, active},
		"listed, revoked in the store":       {police, listing(police, now+day), revoked, revoked},
		"listed and expired":                 {police, listing(police, now-1), active, query.StatusExpired},
		"unknown issuer, not listed":         {unlisted, noChange, active, active},
		"unknown issuer, listed":             {unlisted, listing(unlisted, now+day), active, active},
		"unknown issuer, expired":            {unlisted, listing(unlisted, now-1), active, unknown},
		"unknown issuer, renewed":            {unlisted, renewal(now + day), active, active},
		"unknown issuer, renewed, revoked":   {unlisted, renewal(now + day), revoked, revoked},
		"unknown issuer, renewed, expired":   {unlisted, renewal(now - 1), active, unknown},
		"unknown issuer, renewed by another": {unlisted, renewalByOther, active, unknown},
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

			if want := strings.HasPrefix(name, "not listed"); status.IsNotListed != want {
				t.Errorf("IsNotListed = %t, want %t", status.IsNotListed, want)
			}
		})
	}
}

// showLicenceOFD shows an OFD file of the police that has an identifier, names no authority, and has
// the given metadata as names and values.
func showLicenceOFD(metadata ...string) worldChange {
	return func(w *world) {
		w.allowPDFs()
		w.policeAnchor().Formats = []string{ofd.Format}
		document := ofdtest.Document(append([]string{"证照标识", "SH-0001", "证照类型代码", residence}, metadata...)...)
		value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeSigner(), Time: issuedAt}
		w.file = document.Sign(w.t, ofdtest.SignOptions{Value: value}).Zip(w.t)
		w.cred = must(formats.Read(string(w.file), nil))
	}
}

// listLicenceOFD lists the licence of showLicenceOFD. expiresAt may be zero.
func listLicenceOFD(authority string, expiresAt trust.Time) worldChange {
	return func(w *world) {
		w.logEvent(shanghai, authority, 1, statuslog.Event{
			Subject:   fileKey.Subject("SH-0001"),
			Status:    statuslog.StatusValid,
			Effective: statuslog.MinEffectiveTime,
			Expires:   expiresAt,
		})
	}
}

func listingRows() []verdictCase {
	positive := withPositiveCoverage(now)
	undatedFile := showLicenceOFD()
	datedFile := showLicenceOFD("有效期至", "2044年02月01日")
	sharedKey := func(w *world) { listPoliceCertAgain(w, "shared", library).Formats = []string{ofd.Format} }
	revokedByLibrary := func(w *world) {
		revocation := statuslog.Event{Subject: fileKey.Subject("SH-0001"), Status: statuslog.StatusRevoked}
		revocation.Effective = now
		w.logEvent(shanghai, library, 2, revocation)
	}

	marked := func(code string) func(*world) {
		return func(w *world) {
			mark := statuslog.Event{Subject: fileKey.Subject("SH-0001"), Status: statuslog.StatusOther, Effective: now}
			mark.SourceStatusCode = code
			w.logEvent(shanghai, police, 2, mark)
		}
	}

	return []verdictCase{
		{
			"the row's date is unreadable",
			inOrder(datedFile, positive, marked("sync:bad-time")),
			verdict.Indeterminate,
			findingList{verdict.ExpiryUnknown},
		},
		{
			"the row's change is held",
			inOrder(datedFile, positive, marked("sync:unconfirmed")),
			verdict.Indeterminate,
			findingList{verdict.CredentialStatusOther},
		},
		{
			"neither the file nor its listing has a date",
			inOrder(undatedFile, positive, listLicenceOFD(police, 0)),
			verdict.Indeterminate,
			findingList{verdict.ExpiryUnknown},
		},
		{
			"an affirmation has no date",
			inOrder(showUndatedPDF, positive),
			verdict.Indeterminate,
			findingList{verdict.ExpiryUnknown, verdict.IssueTimeAbsent},
		},
		{
			"no date, and positive coverage starts later",
			inOrder(undatedFile, withPositiveCoverage(now+1), listLicenceOFD(police, 0)),
			verdict.Valid,
			nil,
		},
		{
			"no date and no listing",
			inOrder(undatedFile, positive),
			verdict.Indeterminate,
			findingList{verdict.LicenceNotListed},
		},
		{"the file has a date", inOrder(datedFile, positive, listLicenceOFD(police, 0)), verdict.Valid, nil},
		{"the listing has a date", inOrder(undatedFile, positive, listLicenceOFD(police, now+day)), verdict.Valid, nil},
		{
			"the listing says permanent",
			inOrder(undatedFile, positive, listLicenceOFD(police, statuslog.NoExpiry)),
			verdict.Valid,
			nil,
		},
		{
			"a shared key, listed by the first authority",
			inOrder(datedFile, sharedKey, positive, listLicenceOFD(police, 0)),
			verdict.Valid,
			nil,
		},
		{
			"a shared key, listed by the second authority",
			inOrder(datedFile, sharedKey, positive, listLicenceOFD(library, 0)),
			verdict.Valid,
			nil,
		},
		{
			"a shared key, listed by neither",
			inOrder(datedFile, sharedKey, positive),
			verdict.Indeterminate,
			findingList{verdict.LicenceNotListed, verdict.SeveralIssuers},
		},
		{
			"a shared key, listed by neither, and only one has positive coverage",
			inOrder(datedFile, positive, sharedKey),
			verdict.Indeterminate,
			findingList{verdict.IssuersDisagree},
		},
		{
			"a shared key, listed by one and revoked by the other",
			inOrder(datedFile, sharedKey, positive, listLicenceOFD(police, 0), revokedByLibrary),
			verdict.Indeterminate,
			findingList{verdict.IssuersDisagree},
		},
	}
}
