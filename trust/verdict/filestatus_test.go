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
	oldFileKey     = newSubjectKey(1)
	fileKey        = newSubjectKey(2)
	harbourFileKey = newSubjectKey(3)
)

// withTwiceSignedFile gives the default credential ranges in place of its handle, and then applies
// the changes in order.
func withTwiceSignedFile(changes ...func(*world)) func(*world) {
	return func(w *world) {
		w.cred.Handle = nil
		w.cred.ExpiresAt = 0
		w.cred.File = &credential.File{
			Ranges:            []credential.Range{{Digest: firstRange, End: 1}, {Digest: lastRange, End: 2}},
			IssuerRangeDigest: lastRange,
			Size:              2,
			SealedSize:        2,
		}
		w.lists[shanghai].SubjectKeyDigest = fileKey.Digest()
		w.lists[shanghai].EarlierSubjectKeys = []trust.Digest{oldFileKey.Digest()}
		w.lists[zhejiang].SubjectKeyDigest = harbourFileKey.Digest()
		w.input.SubjectKeys = subjectKeySet{oldFileKey, fileKey, harbourFileKey}
		for _, change := range changes {
			change(w)
		}
	}
}

// withFileEvent logs an event that is later than all before it.
func withFileEvent(authority string, signedRange trust.Digest, e statuslog.Event) func(*world) {
	return func(w *world) {
		p := shanghai
		key := fileKey
		position := 0
		if authority == harbour {
			p = zhejiang
			key = harbourFileKey
		}

		for _, entries := range w.log.entries {
			position += len(entries)
		}

		event := e
		event.Effective = issuedAt + trust.Time(position)
		if event.Subject.IsZero() {
			event.Subject = key.FileSubject(signedRange)
		}

		w.logEvent(p, authority, uint64(position), event)
	}
}

func withAffirmation(authority string, signedRange trust.Digest) func(*world) {
	return withFileEvent(authority, signedRange, statuslog.Event{
		Kind:   statuslog.KindAffirmation,
		Status: statuslog.StatusValid,
	})
}

func withAffirmationUntil(end trust.Time) func(*world) {
	return withFileEvent(police, lastRange, statuslog.Event{
		Kind:    statuslog.KindAffirmation,
		Status:  statuslog.StatusValid,
		Expires: end,
	})
}

func withFileStatus(authority string, signedRange trust.Digest, s statuslog.Status) func(*world) {
	return withFileEvent(authority, signedRange, statuslog.Event{Kind: statuslog.KindFile, Status: s})
}

var fileStatusRows = func() []verdictCase {
	affirmed := withAffirmation(police, lastRange)
	revoked := withFileStatus(police, lastRange, statuslog.StatusRevoked)
	suspended := withFileStatus(police, lastRange, statuslog.StatusSuspended)
	lifted := withFileStatus(police, lastRange, statuslog.StatusValid)
	revokedByCityHall := withFileStatus(cityHall, lastRange, statuslog.StatusRevoked)
	revokedByHarbour := withFileStatus(harbour, lastRange, statuslog.StatusRevoked)
	notStated := findingList{verdict.FileStatusNotStated}
	linked := withFileEvent(police, lastRange, statuslog.Event{
		Kind:    statuslog.KindAffirmation,
		Status:  statuslog.StatusValid,
		Licence: new(credentialSubject()),
	})
	withLicenceStatus := func(authority string, s statuslog.Status) func(*world) {
		return withFileEvent(authority, lastRange, statuslog.Event{Subject: credentialSubject(), Status: s})
	}

	return []verdictCase{
		{"no statement", withTwiceSignedFile(), verdict.Indeterminate, notStated},
		{
			"no statement and no coverage",
			withTwiceSignedFile(func(w *world) {
				w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
			}),
			verdict.Indeterminate,
			notStated,
		},
		{"affirmed", withTwiceSignedFile(affirmed), verdict.Valid, nil},
		{
			"only the first revision is affirmed",
			withTwiceSignedFile(withAffirmation(police, firstRange)),
			verdict.Indeterminate,
			notStated,
		},
		{
			"affirmed by others",
			withTwiceSignedFile(withAffirmation(cityHall, lastRange), withAffirmation(harbour, lastRange)),
			verdict.Indeterminate,
			notStated,
		},
		{
			"affirmed after the requested time",
			withTwiceSignedFile(withAffirmation(cityHall, lastRange), affirmed, func(w *world) {
				w.input.ValidAt = issuedAt
			}),
			verdict.Indeterminate,
			notStated,
		},
		{
			"affirmed until yesterday",
			withTwiceSignedFile(withAffirmationUntil(now - day)),
			verdict.Invalid,
			findingList{verdict.Expired},
		},
		{
			"affirmed again without an end",
			withTwiceSignedFile(withAffirmationUntil(now-day), affirmed),
			verdict.Valid,
			nil,
		},
		{"revoked", withTwiceSignedFile(affirmed, revoked), verdict.Invalid, findingList{verdict.CredentialRevoked}},
		{
			"revoked and never affirmed",
			withTwiceSignedFile(revoked),
			verdict.Invalid,
			findingList{verdict.CredentialRevoked},
		},
		{
			"the first revision is revoked",
			withTwiceSignedFile(withFileStatus(police, firstRange, statuslog.StatusRevoked), affirmed),
			verdict.Invalid,
			findingList{verdict.CredentialRevoked},
		},
		{"revoked under the earlier key", withTwiceSignedFile(affirmed,
			withFileEvent(police, lastRange, statuslog.Event{
				Kind:    statuslog.KindFile,
				Status:  statuslog.StatusRevoked,
				Subject: oldFileKey.FileSubject(lastRange),
			})), verdict.Invalid, findingList{verdict.CredentialRevoked}},
		{
			"an affirmation lifts nothing",
			withTwiceSignedFile(suspended, affirmed),
			verdict.Invalid,
			findingList{verdict.CredentialSuspended},
		},
		{"reinstated", withTwiceSignedFile(affirmed, suspended, lifted), verdict.Valid, nil},
		{"a reinstatement affirms nothing", withTwiceSignedFile(suspended, lifted), verdict.Indeterminate, notStated},
		{
			"strangers revoke an affirmed file",
			withTwiceSignedFile(affirmed, revokedByCityHall, revokedByHarbour),
			verdict.Valid,
			nil,
		},
		{"a neighbour's revoked range", withTwiceSignedFile(revokedByCityHall), verdict.Indeterminate, notStated},
		{"a stranger revokes it before its issuer affirms it", withTwiceSignedFile(revokedByHarbour, affirmed), verdict.Valid, nil},
		{
			"a stranger affirms it first and revokes it later",
			withTwiceSignedFile(withAffirmation(harbour, lastRange), affirmed, revokedByHarbour),
			verdict.Valid,
			nil,
		},
		{
			"a stranger has revoked its first revision",
			withTwiceSignedFile(withFileStatus(harbour, firstRange, statuslog.StatusRevoked), affirmed),
			verdict.Valid,
			nil,
		},
		{"its licence has no event", withTwiceSignedFile(linked), verdict.Valid, nil},
		{
			"its licence is revoked",
			withTwiceSignedFile(linked, withLicenceStatus(police, statuslog.StatusRevoked)),
			verdict.Invalid,
			findingList{verdict.CredentialRevoked},
		},
		{
			"its licence is revoked by a neighbour",
			withTwiceSignedFile(linked, withLicenceStatus(cityHall, statuslog.StatusRevoked)),
			verdict.Valid,
			nil,
		},
		{
			"affirmed again without its suspended licence",
			withTwiceSignedFile(linked, withLicenceStatus(police, statuslog.StatusSuspended), affirmed),
			verdict.Invalid,
			findingList{verdict.CredentialSuspended},
		},
		{
			"its licence is reinstated",
			withTwiceSignedFile(
				linked,
				withLicenceStatus(police, statuslog.StatusSuspended),
				withLicenceStatus(police, statuslog.StatusValid),
			),
			verdict.Valid,
			nil,
		},
		{
			"reinstating its licence does not lift its own suspension",
			withTwiceSignedFile(linked, suspended, withLicenceStatus(police, statuslog.StatusValid)),
			verdict.Invalid,
			findingList{verdict.CredentialSuspended},
		},
		{
			"its licence was suspended before the link was stated",
			withTwiceSignedFile(affirmed, withLicenceStatus(police, statuslog.StatusSuspended), linked, func(w *world) {
				w.input.ValidAt = issuedAt + 1
			}),
			verdict.Invalid,
			findingList{verdict.CredentialSuspended},
		},
		{
			"its licence has ended",
			withTwiceSignedFile(linked, withFileEvent(police, lastRange, statuslog.Event{
				Subject: credentialSubject(),
				Status:  statuslog.StatusValid,
				Expires: now - day,
			})),
			verdict.Invalid,
			findingList{verdict.Expired},
		},
		{
			"its licence cannot be read",
			withTwiceSignedFile(linked, func(w *world) {
				w.failLogReads(shanghai, statuslog.KindCredential, credentialSubject())
			}),
			verdict.Indeterminate,
			findingList{verdict.StatusUnavailable},
		},
		{
			"a stranger has lifted its suspension",
			withTwiceSignedFile(
				withFileStatus(harbour, lastRange, statuslog.StatusSuspended),
				withFileStatus(harbour, lastRange, statuslog.StatusValid),
				affirmed,
			),
			verdict.Valid,
			nil,
		},
		{
			"a revoked range with a broken signature",
			withTwiceSignedFile(revoked, func(w *world) { w.cred.Signature[9]++ }),
			verdict.Invalid,
			findingList{verdict.SignatureInvalid},
		},
		{
			"one subject key is missing",
			withTwiceSignedFile(affirmed, func(w *world) { w.input.SubjectKeys = subjectKeySet{fileKey} }),
			verdict.Indeterminate,
			findingList{verdict.SubjectKeyMissing},
		},
		{
			"a range cannot be read",
			withTwiceSignedFile(
				affirmed,
				func(w *world) { w.failLogReads(shanghai, statuslog.KindFile, fileKey.FileSubject(firstRange)) },
			),
			verdict.Indeterminate,
			findingList{verdict.StatusUnavailable},
		},
		{
			"the authority is overdue",
			withTwiceSignedFile(affirmed, func(w *world) { w.setHeartbeatAge(61) }),
			verdict.Indeterminate,
			findingList{verdict.HeartbeatOverdue},
		},
	}
}()

// The police affirm a file as valid, and then affirm it again with a link to a licence. If the
// second event is void (retracted, as after the theft of a status key), the file's status is in
// doubt.
func TestVoidLinkLeavesFileStatusInDoubt(t *testing.T) {
	const logPosition = 8
	w := newWorld(t)
	withTwiceSignedFile(withAffirmation(police, lastRange))(w)
	subject := fileKey.FileSubject(lastRange)
	w.logEvent(shanghai, police, logPosition, statuslog.Event{
		Kind:      statuslog.KindAffirmation,
		Subject:   subject,
		Status:    statuslog.StatusValid,
		Effective: now,
		Licence:   new(credentialSubject()),
	})
	entries := w.log.entries[logKey{shanghai, statuslog.KindAffirmation, subject}]
	entries[len(entries)-1].Void = true

	if v := w.judge(); v.Result != verdict.Indeterminate || !v.HasFinding(verdict.StatusInDoubt) {
		t.Errorf("Judge = %s %v, want a status in doubt", v.Result, findingsOf(v))
	}
}
