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

// heldKeys are the verifier's subject keys.
type heldKeys []*statuslog.SubjectKey

func (h heldKeys) SubjectKey(d trust.Digest) *statuslog.SubjectKey {
	for _, k := range h {
		if k.Digest() == d {
			return k
		}
	}

	return nil
}

var _ registry.SubjectKeys = heldKeys{}

func subjectKey(b byte) *statuslog.SubjectKey {
	return must(statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize)))
}

// identified makes the credential a sealed document covered by the log. The list names the keys
// named, current first; the verifier has held.
func identified(named, held []*statuslog.SubjectKey) func(*world) {
	return func(w *world) {
		w.sealed(plain)
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grant}
		if len(named) > 0 {
			w.lists[shanghai].SubjectKeyDigest = named[0].Digest()
			for _, k := range named[1:] {
				w.lists[shanghai].EarlierSubjectKeys = append(w.lists[shanghai].EarlierSubjectKeys, k.Digest())
			}
		}

		w.q.SubjectKeys = heldKeys(held)
	}
}

// saying is identified, plus events about the document.
func saying(named, held []*statuslog.SubjectKey, words ...func(*world)) func(*world) {
	return func(w *world) {
		identified(named, held)(w)
		for _, say := range words {
			say(w)
		}
	}
}

func under(k *statuslog.SubjectKey, authority string, position uint64, s statuslog.Status) func(*world) {
	return func(w *world) {
		w.say(shanghai, authority, position, statuslog.Event{
			Subject:   k.Subject(w.c.Identifier),
			Status:    s,
			Effective: issued + trust.Time(position),
		})
	}
}

// numbered gives the document a printed number in place of its identifier, and revokes a name.
func numbered(revoked string) func(*world) {
	return saying(onlyOne, onlyOne, func(w *world) {
		w.c.Identifier = "440300202000082vm3"
		w.say(shanghai, police, 3, statuslog.Event{
			Subject:   one.Subject(revoked),
			Status:    statuslog.StatusRevoked,
			Effective: issued + 3,
		})
	})
}

var (
	one     = subjectKey(1)
	two     = subjectKey(2)
	both    = []*statuslog.SubjectKey{two, one}
	onlyOne = []*statuslog.SubjectKey{one}
	onlyTwo = []*statuslog.SubjectKey{two}
)

var identifierRows = []row{
	{"nothing said", identified(onlyOne, onlyOne), verdict.Valid, nil},
	{
		"revoked",
		saying(onlyOne, onlyOne, under(one, police, 3, statuslog.StatusRevoked)),
		verdict.Invalid,
		codes{verdict.CredentialRevoked},
	},
	{
		"revoked, by another authority",
		saying(onlyOne, onlyOne, under(one, cityHall, 3, statuslog.StatusRevoked)),
		verdict.Valid,
		nil,
	},
	{
		"revoked under the number that it carries as its identifier",
		numbered("verbatim:440300202000082VM3"),
		verdict.Invalid,
		codes{verdict.CredentialRevoked},
	},
	{"another number is revoked", numbered("verbatim:440300202000082VM4"), verdict.Valid, nil},
	{
		"key not held",
		saying(onlyOne, nil, under(one, police, 3, statuslog.StatusRevoked)),
		verdict.Indeterminate,
		codes{verdict.SubjectKeyMissing},
	},
	{"another key held", identified(onlyOne, onlyTwo), verdict.Indeterminate, codes{verdict.SubjectKeyMissing}},
	{"no key named", identified(nil, onlyOne), verdict.Indeterminate, codes{verdict.SubjectKeyMissing}},
	{"no key held and no coverage", func(w *world) {
		identified(onlyOne, nil)(w)
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		// the log may have a revocation all the same
	}, verdict.Indeterminate, codes{verdict.SubjectKeyMissing, verdict.StatusNotPublished}},
	{
		"revoked under the key before",
		saying(both, both, under(one, police, 3, statuslog.StatusRevoked)),
		verdict.Invalid,
		codes{verdict.CredentialRevoked},
	},
	{"the key before not held", identified(both, onlyTwo), verdict.Indeterminate, codes{verdict.SubjectKeyMissing}},
	{
		"the key before not held, revoked under the present one",
		saying(both, onlyTwo, under(two, police, 3, statuslog.StatusRevoked)),
		verdict.Invalid,
		codes{verdict.CredentialRevoked, verdict.SubjectKeyMissing},
	},
	{
		"suspended under the key before, lifted under the present one",
		saying(both, both,
			under(one, police, 3, statuslog.StatusSuspended), under(two, police, 4, statuslog.StatusValid)),
		verdict.Valid,
		nil,
	},
	{
		"suspended under the present key, after a word under the one before",
		saying(both, both,
			under(one, police, 3, statuslog.StatusValid), under(two, police, 4, statuslog.StatusSuspended)),
		verdict.Invalid,
		codes{verdict.CredentialSuspended},
	},
	{"a handle that is not the identifier's", func(w *world) {
		identified(onlyOne, onlyOne)(w)
		w.c.Handle = make([]byte, statuslog.HandleSize)
	}, verdict.Indeterminate, codes{verdict.HandleMismatch}},
	{"no identifier", func(w *world) {
		identified(onlyOne, onlyOne)(w)
		w.c.Identifier = ""
	}, verdict.Indeterminate, codes{verdict.StatusSubjectMissing}},
	{"log that cannot be read under one key", func(w *world) {
		identified(both, both)(w)
		w.breakLog(shanghai, statuslog.KindCredential, one.Subject(w.c.Identifier))
	}, verdict.Indeterminate, codes{verdict.StatusUnavailable}},
}

// A code that states an identifier shares the status of that licence, or is not valid.
func TestCodeThatStatesAnIdentifier(t *testing.T) {
	id := must(identifier.NewLicence(residence, police, "20260001", 1)).Text()
	for name, test := range map[string]struct {
		handle  [statuslog.HandleSize]byte
		held    heldKeys
		revoked *statuslog.SubjectKey
		result  verdict.Result
		reason  verdict.Finding
	}{
		"its own handle":              {one.Handle(id), both, nil, verdict.Valid, ""},
		"revoked under another key":   {one.Handle(id), both, two, verdict.Invalid, verdict.CredentialRevoked},
		"revoked, and no key is held": {one.Handle(id), nil, one, verdict.Invalid, verdict.CredentialRevoked},
		"a random handle":             {[16]byte{1}, both, nil, verdict.Indeterminate, verdict.HandleMismatch},
		"a random handle, revoked":    {[16]byte{1}, both, one, verdict.Invalid, verdict.CredentialRevoked},
		"a random handle, no key":     {[16]byte{1}, nil, one, verdict.Indeterminate, verdict.SubjectKeyMissing},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.lists[shanghai].SubjectKeyDigest = two.Digest()
			w.lists[shanghai].EarlierSubjectKeys = []trust.Digest{one.Digest()}
			w.q.SubjectKeys = test.held
			w.c = must(qrcode.Decode(must(qrcode.Encode(qrcode.Claims{
				Province:  shanghai,
				Anchor:    w.police().ID,
				Type:      residence,
				Authority: police,
				Handle:    test.handle,
				IssuedAt:  issued,
				Fields:    []credential.Claim{{Name: "zzbs", Value: id}},
			}, keys().policeKey, nil))))
			if test.revoked != nil {
				w.say(shanghai, police, 3, statuslog.Event{
					Subject:   test.revoked.Subject(id),
					Status:    statuslog.StatusRevoked,
					Effective: issued,
				})
			}

			if v := w.judge(); v.Result != test.result || (test.reason != "" && !v.HasFinding(test.reason)) {
				t.Errorf("verdict = %s %v, want %s %s", v.Result, v.Reasons, test.result, test.reason)
			}
		})
	}
}

// TestNoIdentifierInVerdicts checks that a verdict without disclose contains neither the identifier
// nor a key.
func TestNoIdentifierInVerdicts(t *testing.T) {
	for name, held := range map[string][]*statuslog.SubjectKey{
		"without the subject key": nil,
		"with the subject key":    onlyOne,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			saying(onlyOne, held, under(one, police, 3, statuslog.StatusRevoked))(w)
			said := fmt.Sprintf("%+v", *w.judge())
			if w.c.Identifier == "" {
				t.Fatal("the test credential has no identifier")
			}

			if strings.Contains(said, w.c.Identifier) || strings.Contains(said, "20260001") {
				t.Errorf("the answer is %s, want nothing of %q in it", said, w.c.Identifier)
			}
		})
	}
}
