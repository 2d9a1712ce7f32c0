package verdict_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// subjectKeySet holds the verifier's subject keys.
type subjectKeySet []*statuslog.SubjectKey

func (h subjectKeySet) SubjectKey(d trust.Digest) *statuslog.SubjectKey {
	for _, k := range h {
		if k.Digest() == d {
			return k
		}
	}

	return nil
}

var _ registry.SubjectKeys = subjectKeySet{}

func newSubjectKey(b byte) *statuslog.SubjectKey {
	return must(statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize)))
}

// withLicenceOFD uses a sealed OFD that has an identifier and is covered by the status log. The
// trust list names listedKeys, the current key first, and the verifier has localKeys.
func withLicenceOFD(listedKeys, localKeys []*statuslog.SubjectKey) func(*world) {
	return func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grantedAt}
		if len(listedKeys) > 0 {
			w.lists[shanghai].SubjectKeyDigest = listedKeys[0].Digest()
			for _, k := range listedKeys[1:] {
				w.lists[shanghai].EarlierSubjectKeys = append(w.lists[shanghai].EarlierSubjectKeys, k.Digest())
			}
		}

		w.input.SubjectKeys = subjectKeySet(localKeys)
	}
}

// withLicenceOFDAnd is withLicenceOFD followed by additional changes.
func withLicenceOFDAnd(listedKeys, localKeys []*statuslog.SubjectKey, changes ...func(*world)) func(*world) {
	return func(w *world) {
		withLicenceOFD(listedKeys, localKeys)(w)
		for _, apply := range changes {
			apply(w)
		}
	}
}

// withStatusUnderKey logs a status for the credential's identifier under the subject key k.
func withStatusUnderKey(k *statuslog.SubjectKey, authority string, position uint64, s statuslog.Status) func(*world) {
	return func(w *world) {
		w.logEvent(shanghai, authority, position, statuslog.Event{
			Subject:   k.Subject(w.cred.Identifier),
			Status:    s,
			Effective: issuedAt + trust.Time(position),
		})
	}
}

// withNumberRevoked uses a document whose identifier is a printed number, and revokes the given
// identifier.
func withNumberRevoked(revoked string) func(*world) {
	return withLicenceOFDAnd(onlyKey1, onlyKey1, func(w *world) {
		w.cred.Identifier = "440300202000082vm3"
		w.logEvent(shanghai, police, 3, statuslog.Event{
			Subject:   subjectKey1.Subject(revoked),
			Status:    statuslog.StatusRevoked,
			Effective: issuedAt + 3,
		})
	})
}

var (
	subjectKey1 = newSubjectKey(1)
	subjectKey2 = newSubjectKey(2)
	bothKeys    = []*statuslog.SubjectKey{subjectKey2, subjectKey1}
	onlyKey1    = []*statuslog.SubjectKey{subjectKey1}
	onlyKey2    = []*statuslog.SubjectKey{subjectKey2}
)

var identifierRows = []verdictCase{
	{"nothing said", withLicenceOFD(onlyKey1, onlyKey1), verdict.Valid, nil},
	{
		"revoked",
		withLicenceOFDAnd(onlyKey1, onlyKey1, withStatusUnderKey(subjectKey1, police, 3, statuslog.StatusRevoked)),
		verdict.Invalid,
		findingList{verdict.CredentialRevoked},
	},
	{
		"revoked, by another authority",
		withLicenceOFDAnd(onlyKey1, onlyKey1, withStatusUnderKey(subjectKey1, cityHall, 3, statuslog.StatusRevoked)),
		verdict.Valid,
		nil,
	},
	{
		"revoked under the number that it carries as its identifier",
		withNumberRevoked("verbatim:440300202000082VM3"),
		verdict.Invalid,
		findingList{verdict.CredentialRevoked},
	},
	{"another number is revoked", withNumberRevoked("verbatim:440300202000082VM4"), verdict.Valid, nil},
	{
		"key not held",
		withLicenceOFDAnd(onlyKey1, nil, withStatusUnderKey(subjectKey1, police, 3, statuslog.StatusRevoked)),
		verdict.Indeterminate,
		findingList{verdict.SubjectKeyMissing},
	},
	{
		"another key held",
		withLicenceOFD(onlyKey1, onlyKey2),
		verdict.Indeterminate,
		findingList{verdict.SubjectKeyMissing},
	},
	{"no key named", withLicenceOFD(nil, onlyKey1), verdict.Indeterminate, findingList{verdict.SubjectKeyMissing}},
	{"no key held and no coverage", func(w *world) {
		withLicenceOFD(onlyKey1, nil)(w)
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		// the log may have a revocation all the same
	}, verdict.Indeterminate, findingList{verdict.SubjectKeyMissing, verdict.StatusNotPublished}},
	{
		"revoked under the key before",
		withLicenceOFDAnd(bothKeys, bothKeys, withStatusUnderKey(subjectKey1, police, 3, statuslog.StatusRevoked)),
		verdict.Invalid,
		findingList{verdict.CredentialRevoked},
	},
	{
		"the key before not held",
		withLicenceOFD(bothKeys, onlyKey2),
		verdict.Indeterminate,
		findingList{verdict.SubjectKeyMissing},
	},
	{
		"the key before not held, revoked under the present one",
		withLicenceOFDAnd(bothKeys, onlyKey2, withStatusUnderKey(subjectKey2, police, 3, statuslog.StatusRevoked)),
		verdict.Invalid,
		findingList{verdict.CredentialRevoked, verdict.SubjectKeyMissing},
	},
	{
		"suspended under the key before, lifted under the present one",
		withLicenceOFDAnd(bothKeys, bothKeys,
			withStatusUnderKey(subjectKey1, police, 3, statuslog.StatusSuspended),
			withStatusUnderKey(subjectKey2, police, 4, statuslog.StatusValid)),
		verdict.Valid,
		nil,
	},
	{
		"suspended under the present key, after a word under the one before",
		withLicenceOFDAnd(bothKeys, bothKeys,
			withStatusUnderKey(subjectKey1, police, 3, statuslog.StatusValid),
			withStatusUnderKey(subjectKey2, police, 4, statuslog.StatusSuspended)),
		verdict.Invalid,
		findingList{verdict.CredentialSuspended},
	},
	{"a handle that is not the identifier's", func(w *world) {
		withLicenceOFD(onlyKey1, onlyKey1)(w)
		w.cred.Handle = make([]byte, statuslog.HandleSize)
	}, verdict.Indeterminate, findingList{verdict.HandleMismatch}},
	{"no identifier", func(w *world) {
		withLicenceOFD(onlyKey1, onlyKey1)(w)
		w.cred.Identifier = ""
	}, verdict.Indeterminate, findingList{verdict.StatusSubjectMissing}},
	{"log that cannot be read under one key", func(w *world) {
		withLicenceOFD(bothKeys, bothKeys)(w)
		w.failLogReads(shanghai, statuslog.KindCredential, subjectKey1.Subject(w.cred.Identifier))
	}, verdict.Indeterminate, findingList{verdict.StatusUnavailable}},
}

// A code that states an identifier shares the status of that licence, or is not valid. The handle
// in the QR code must be derived from the identifier (zzbs) under one of the province's two subject
// keys. localKeys are the keys that the verifier has.
func TestCodeThatStatesAnIdentifier(t *testing.T) {
	id := must(identifier.NewLicence(residence, police, "20260001", 1)).Text()
	for name, test := range map[string]struct {
		handle       [statuslog.HandleSize]byte
		localKeys    subjectKeySet
		revokedUnder *statuslog.SubjectKey
		result       verdict.Result
		reason       verdict.Finding
	}{
		"its own handle": {handle: subjectKey1.Handle(id), localKeys: bothKeys, result: verdict.Valid},
		"revoked under another key": {
			handle:       subjectKey1.Handle(id),
			localKeys:    bothKeys,
			revokedUnder: subjectKey2,
			result:       verdict.Invalid,
			reason:       verdict.CredentialRevoked,
		},
		"revoked, and no key is held": {
			handle:       subjectKey1.Handle(id),
			revokedUnder: subjectKey1,
			result:       verdict.Invalid,
			reason:       verdict.CredentialRevoked,
		},
		"a random handle": {
			handle:    [16]byte{1},
			localKeys: bothKeys,
			result:    verdict.Indeterminate,
			reason:    verdict.HandleMismatch,
		},
		"a random handle, revoked": {
			handle:       [16]byte{1},
			localKeys:    bothKeys,
			revokedUnder: subjectKey1,
			result:       verdict.Invalid,
			reason:       verdict.CredentialRevoked,
		},
		"a random handle, no key": {
			handle:       [16]byte{1},
			revokedUnder: subjectKey1,
			result:       verdict.Indeterminate,
			reason:       verdict.SubjectKeyMissing,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.lists[shanghai].SubjectKeyDigest = subjectKey2.Digest()
			w.lists[shanghai].EarlierSubjectKeys = []trust.Digest{subjectKey1.Digest()}
			w.input.SubjectKeys = test.localKeys
			w.cred = must(qrcode.Decode(must(qrcode.Encode(qrcode.Claims{
				Province:  shanghai,
				Anchor:    w.policeAnchor().ID,
				Type:      residence,
				Authority: police,
				Handle:    test.handle,
				IssuedAt:  issuedAt,
				Fields:    []credential.Claim{{Name: "zzbs", Value: id}},
			}, keys().policeKey, nil))))
			if test.revokedUnder != nil {
				w.logEvent(shanghai, police, 3, statuslog.Event{
					Subject:   test.revokedUnder.Subject(id),
					Status:    statuslog.StatusRevoked,
					Effective: issuedAt,
				})
			}

			if v := w.judge(); v.Result != test.result || (test.reason != "" && !v.HasFinding(test.reason)) {
				t.Errorf("verdict = %s %v, want %s %s", v.Result, v.Reasons, test.result, test.reason)
			}
		})
	}
}

// A verdict without disclosure contains neither the identifier nor its serial number, 20260001.
func TestNoIdentifierInVerdicts(t *testing.T) {
	for name, localKeys := range map[string][]*statuslog.SubjectKey{
		"without the subject key": nil,
		"with the subject key":    onlyKey1,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			revoked := withStatusUnderKey(subjectKey1, police, 3, statuslog.StatusRevoked)
			withLicenceOFDAnd(onlyKey1, localKeys, revoked)(w)
			printedVerdict := fmt.Sprintf("%+v", *w.judge())
			if w.cred.Identifier == "" {
				t.Fatal("the test credential has no identifier")
			}

			if strings.Contains(printedVerdict, w.cred.Identifier) || strings.Contains(printedVerdict, "20260001") {
				t.Errorf("the answer is %s, want nothing of %q in it", printedVerdict, w.cred.Identifier)
			}
		})
	}
}
