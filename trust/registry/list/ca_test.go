package list_test

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func newCAAnchor(id string, certificate []byte) list.Anchor {
	a := newAnchor(id, certificate)
	a.Authority = "somebody"
	a.Roles = []list.Role{list.RoleCA}
	a.CredentialTypes = nil
	a.Formats = nil
	a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	return a
}

// An anchor with the role ca only links paths: it can have no grant, signs no statuses, and must be
// a CA. The list starts with three valid anchors, and newCAAnchor uses the authority "somebody".
func TestRoleCAGrantsNothing(t *testing.T) {
	l := newFirstList()
	for name, change := range map[string]func(*list.Anchor){
		"subject":    func(a *list.Anchor) { a.Subjects = []string{"91310000XX"} },
		"type":       func(a *list.Anchor) { a.CredentialTypes = []string{"seal"} },
		"format":     func(a *list.Anchor) { a.Formats = []string{"OFD"} },
		"status key": func(a *list.Anchor) { a.StatusKeys = []list.StatusKey{{Key: testKey(23).Public()}} },
		"operator":   func(a *list.Anchor) { a.StatusSigner = list.SignerOperator },
		"coverage":   func(a *list.Anchor) { a.StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: start} },
		"compromise": func(a *list.Anchor) {
			a.CompromisedSince = start
			a.LastTrustedIndex = new(uint64(0))
		},
		"another role": func(a *list.Anchor) { a.Roles = []list.Role{list.RoleCA, list.RoleIssuer} },
	} {
		l.Anchors[0] = newCAAnchor("ca", testPKI().ca)
		change(&l.Anchors[0])
		if _, err := l.Sign(); err == nil {
			t.Errorf("Sign(a ca with a %s) = nil, want a refusal", name)
		}
	}

	l.Anchors[0] = newCAAnchor("ca", testPKI().ca)
	l.Anchors = append(l.Anchors, newCAAnchor("not-a-ca", testPKI().leaf))
	if signers := l.Signers().Authorities; len(signers) != 1 || signers[0].Code == "somebody" {
		t.Errorf("Signers() = %v, want none for the authority of a ca", signers)
	}

	e := list.Evaluate(unsignedDocument(t, l), newNationalEntry(), []*certs.Certificate{rootCert()})
	if len(e.Anchors) != 3 {
		t.Errorf("len(Anchors) = %d, want 3", len(e.Anchors))
	}

	if len(e.RefusedAnchors) != 1 || e.RefusedAnchors[0].Code != trust.Contradiction {
		t.Errorf("Evaluate() refuses %+v, want only the end entity with the role ca", e.RefusedAnchors)
	}

	if a := e.Anchors[0]; a.Covers(a.Certificate) {
		t.Error("a ca covers its own certificate")
	}
}

// The list loses its first anchor, the provincial CA above the other two, and gains an unknown
// root.
func TestNotChainedNamesTheMissingIssuer(t *testing.T) {
	l := newFirstList()
	l.Anchors = append(l.Anchors[1:], newCAAnchor("stranger", testPKI().stranger))
	want := []string{
		`the issuer "CN=provincial CA,C=CN" is missing`,
		`the issuer "CN=provincial CA,C=CN" is missing`,
		`"CN=another root,C=CN" is not a national root`,
	}
	doc := unsignedDocument(t, l)
	refused := list.Evaluate(doc, newNationalEntry(), []*certs.Certificate{rootCert()}).RefusedAnchors
	for i := range want {
		if i >= len(refused) {
			t.Fatalf("Evaluate() refuses %+v, want %d refusals", refused, len(want))
		}

		if refused[i].Code != trust.NotChained {
			t.Fatalf("refusal %d: Code = %v, want %v", i, refused[i].Code, trust.NotChained)
		}

		if !strings.HasPrefix(refused[i].Detail, want[i]) {
			t.Fatalf("refusal %d: Detail = %q, want the prefix %q", i, refused[i].Detail, want[i])
		}
	}
}

func TestAnchorsToFixOmitWithdrawnAnchorsAndAreCached(t *testing.T) {
	l := newFirstList()
	l.Anchors = l.Anchors[1:] // without their CA
	a := &l.Anchors[0]
	a.History = append(a.History, list.Period{Status: a.Status, Since: a.Since, Reason: a.Reason})
	a.Status = list.Withdrawn
	a.Since = start
	indexed := list.Evaluate(unsignedDocument(t, l), newNationalEntry(), []*certs.Certificate{rootCert()}).ToIndexed()
	n := &national.Document{}
	got := indexed.AnchorsToCorrect(n, start)
	if len(got) != 1 || got[0].ID != l.Anchors[1].ID {
		t.Fatalf("AnchorsToCorrect() = %+v, want only anchor %s", got, l.Anchors[1].ID)
	}

	if again := indexed.AnchorsToCorrect(n, start); &again[0] != &got[0] {
		t.Error("AnchorsToCorrect() examined the list again")
	}
}
