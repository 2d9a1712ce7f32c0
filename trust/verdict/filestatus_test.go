package verdict_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The two ranges of a file that was signed twice.
var (
	firstRange = trust.Digest{1}
	lastRange  = trust.Digest{2}
)

// The subject keys of Shanghai, old and current, and of Zhejiang.
var (
	oldFileKey     = subjectKey(1)
	fileKey        = subjectKey(2)
	harbourFileKey = subjectKey(3)
)

// asFile gives the default credential ranges in place of its handle, and then applies the changes
// in order.
func asFile(changes ...func(*world)) func(*world) {
	return func(w *world) {
		w.c.Handle = nil
		w.c.ExpiresAt = 0
		w.c.File = &credential.File{
			Ranges:            []credential.Range{{Digest: firstRange, End: 1}, {Digest: lastRange, End: 2}},
			IssuerRangeDigest: lastRange,
			Size:              2,
			SealedSize:        2,
		}
		w.lists[shanghai].SubjectKeyDigest = fileKey.Digest()
		w.lists[shanghai].EarlierSubjectKeys = []trust.Digest{oldFileKey.Digest()}
		w.lists[zhejiang].SubjectKeyDigest = harbourFileKey.Digest()
		w.q.SubjectKeys = heldKeys{oldFileKey, fileKey, harbourFileKey}
		for _, change := range changes {
			change(w)
		}
	}
}

// fileEvent logs an event that is later than all before it.
func fileEvent(by string, signedRange trust.Digest, e statuslog.Event) func(*world) {
	return func(w *world) {
		p := shanghai
		key := fileKey
		position := 0
		if by == harbour {
			p = zhejiang
			key = harbourFileKey
		}

		for _, entries := range w.log.entries {
			position += len(entries)
		}

		event := e
		event.Effective = issued + trust.Time(position)
		if event.Subject.IsZero() {
			event.Subject = key.FileSubject(signedRange)
		}

		w.say(p, by, uint64(position), event)
	}
}

func affirms(by string, signedRange trust.Digest) func(*world) {
	return fileEvent(by, signedRange, statuslog.Event{Kind: statuslog.KindAffirmation, Status: statuslog.StatusValid})
}

func affirmedUntil(end trust.Time) func(*world) {
	return fileEvent(police, lastRange, statuslog.Event{
		Kind:    statuslog.KindAffirmation,
		Status:  statuslog.StatusValid,
		Expires: end,
	})
}

func states(by string, signedRange trust.Digest, s statuslog.Status) func(*world) {
	return fileEvent(by, signedRange, statuslog.Event{Kind: statuslog.KindFile, Status: s})
}

var fileStatusRows = func() []row {
	affirmed := affirms(police, lastRange)
	revoked := states(police, lastRange, statuslog.StatusRevoked)
	suspended := states(police, lastRange, statuslog.StatusSuspended)
	lifted := states(police, lastRange, statuslog.StatusValid)
	byNeighbour := states(cityHall, lastRange, statuslog.StatusRevoked)
	byHarbour := states(harbour, lastRange, statuslog.StatusRevoked)
	notStated := codes{verdict.FileStatusNotStated}
	linked := fileEvent(police, lastRange, statuslog.Event{
		Kind:    statuslog.KindAffirmation,
		Status:  statuslog.StatusValid,
		Licence: new(credentialSubject()),
	})
	ofLicence := func(by string, s statuslog.Status) func(*world) {
		return fileEvent(by, lastRange, statuslog.Event{Subject: credentialSubject(), Status: s})
	}

	return []row{
		{"no statement", asFile(), verdict.Indeterminate, notStated},
		{
			"no statement and no coverage",
			asFile(func(w *world) { w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone} }),
			verdict.Indeterminate,
			notStated,
		},
		{"affirmed", asFile(affirmed), verdict.Valid, nil},
		{"only the first revision is affirmed", asFile(affirms(police, firstRange)), verdict.Indeterminate, notStated},
		{
			"affirmed by others",
			asFile(affirms(cityHall, lastRange), affirms(harbour, lastRange)),
			verdict.Indeterminate,
			notStated,
		},
		{
			"affirmed after the requested time",
			asFile(affirms(cityHall, lastRange), affirmed, func(w *world) { w.q.ValidAt = issued }),
			verdict.Indeterminate,
			notStated,
		},
		{"affirmed until yesterday", asFile(affirmedUntil(now - day)), verdict.Invalid, codes{verdict.Expired}},
		{"affirmed again without an end", asFile(affirmedUntil(now-day), affirmed), verdict.Valid, nil},
		{"revoked", asFile(affirmed, revoked), verdict.Invalid, codes{verdict.CredentialRevoked}},
		{"revoked and never affirmed", asFile(revoked), verdict.Invalid, codes{verdict.CredentialRevoked}},
		{
			"the first revision is revoked",
			asFile(states(police, firstRange, statuslog.StatusRevoked), affirmed),
			verdict.Invalid,
			codes{verdict.CredentialRevoked},
		},
		{"revoked under the earlier key", asFile(affirmed, fileEvent(police, lastRange, statuslog.Event{
			Kind:    statuslog.KindFile,
			Status:  statuslog.StatusRevoked,
			Subject: oldFileKey.FileSubject(lastRange),
		})), verdict.Invalid, codes{verdict.CredentialRevoked}},
		{
			"an affirmation lifts nothing",
			asFile(suspended, affirmed),
			verdict.Invalid,
			codes{verdict.CredentialSuspended},
		},
		{"reinstated", asFile(affirmed, suspended, lifted), verdict.Valid, nil},
		{"a reinstatement affirms nothing", asFile(suspended, lifted), verdict.Indeterminate, notStated},
		{"strangers revoke an affirmed file", asFile(affirmed, byNeighbour, byHarbour), verdict.Valid, nil},
		{"a neighbour's revoked range", asFile(byNeighbour), verdict.Indeterminate, notStated},
		{"a stranger revokes it before its issuer affirms it", asFile(byHarbour, affirmed), verdict.Valid, nil},
		{
			"a stranger affirms it first and revokes it later",
			asFile(affirms(harbour, lastRange), affirmed, byHarbour),
			verdict.Valid,
			nil,
		},
		{
			"a stranger has revoked its first revision",
			asFile(states(harbour, firstRange, statuslog.StatusRevoked), affirmed),
			verdict.Valid,
			nil,
		},
		{"its licence has no event", asFile(linked), verdict.Valid, nil},
		{
			"its licence is revoked",
			asFile(linked, ofLicence(police, statuslog.StatusRevoked)),
			verdict.Invalid,
			codes{verdict.CredentialRevoked},
		},
		{
			"its licence is revoked by a neighbour",
			asFile(linked, ofLicence(cityHall, statuslog.StatusRevoked)),
			verdict.Valid,
			nil,
		},
		{
			"affirmed again without its suspended licence",
			asFile(linked, ofLicence(police, statuslog.StatusSuspended), affirmed),
			verdict.Invalid,
			codes{verdict.CredentialSuspended},
		},
		{
			"its licence is reinstated",
			asFile(linked, ofLicence(police, statuslog.StatusSuspended), ofLicence(police, statuslog.StatusValid)),
			verdict.Valid,
			nil,
		},
		{
			"reinstating its licence does not lift its own suspension",
			asFile(linked, suspended, ofLicence(police, statuslog.StatusValid)),
			verdict.Invalid,
			codes{verdict.CredentialSuspended},
		},
		{
			"its licence was suspended before the link was stated",
			asFile(affirmed, ofLicence(police, statuslog.StatusSuspended), linked, func(w *world) {
				w.q.ValidAt = issued + 1
			}),
			verdict.Invalid,
			codes{verdict.CredentialSuspended},
		},
		{
			"its licence has ended",
			asFile(linked, fileEvent(police, lastRange, statuslog.Event{
				Subject: credentialSubject(),
				Status:  statuslog.StatusValid,
				Expires: now - day,
			})),
			verdict.Invalid,
			codes{verdict.Expired},
		},
		{
			"its licence cannot be read",
			asFile(linked, func(w *world) { w.breakLog(shanghai, statuslog.KindCredential, credentialSubject()) }),
			verdict.Indeterminate,
			codes{verdict.StatusUnavailable},
		},
		{
			"a stranger has lifted its suspension",
			asFile(
				states(harbour, lastRange, statuslog.StatusSuspended),
				states(harbour, lastRange, statuslog.StatusValid),
				affirmed,
			),
			verdict.Valid,
			nil,
		},
		{
			"a revoked range with a broken signature",
			asFile(revoked, func(w *world) { w.c.Signature[9]++ }),
			verdict.Invalid,
			codes{verdict.SignatureInvalid},
		},
		{
			"one subject key is missing",
			asFile(affirmed, func(w *world) { w.q.SubjectKeys = heldKeys{fileKey} }),
			verdict.Indeterminate,
			codes{verdict.SubjectKeyMissing},
		},
		{
			"a range cannot be read",
			asFile(
				affirmed,
				func(w *world) { w.breakLog(shanghai, statuslog.KindFile, fileKey.FileSubject(firstRange)) },
			),
			verdict.Indeterminate,
			codes{verdict.StatusUnavailable},
		},
		{
			"the authority is overdue",
			asFile(affirmed, func(w *world) { w.heartbeatAgo(61) }),
			verdict.Indeterminate,
			codes{verdict.HeartbeatOverdue},
		},
	}
}()

func TestLinkThatWasTakenBack(t *testing.T) {
	w := newWorld(t)
	asFile(affirms(police, lastRange))(w)
	subject := fileKey.FileSubject(lastRange)
	w.say(shanghai, police, 8, statuslog.Event{
		Kind:      statuslog.KindAffirmation,
		Subject:   subject,
		Status:    statuslog.StatusValid,
		Effective: now,
		Licence:   new(credentialSubject()),
	})
	entries := w.log.entries[subjectOf{shanghai, statuslog.KindAffirmation, subject}]
	entries[len(entries)-1].Void = true

	if v := w.judge(); v.Result != verdict.Indeterminate || !v.HasFinding(verdict.StatusInDoubt) {
		t.Errorf("Judge = %s %v, want a status in doubt", v.Result, findingsOf(v))
	}
}
