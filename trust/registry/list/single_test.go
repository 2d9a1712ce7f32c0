package list_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// newSingleSignerList returns a list whose only anchor is marked as single and has no path, and a
// national entry with the grant for it.
func newSingleSignerList() (*list.List, *national.Province) {
	l := newFirstList()
	l.Anchors = []list.Anchor{newAnchor("single", testPKI().leaf)}
	l.Anchors[0].Single = true
	entry := newNationalEntry()
	entry.SingleSigners = true
	return l, entry
}

func TestMarkedAnchor(t *testing.T) {
	type entry = national.Province
	rsaCert := ofdtest.NewRSAIdentity(t, "RSA", 2048).Certificate.Raw
	weakCert := ofdtest.NewRSAIdentity(t, "weak RSA", 1024).Certificate.Raw
	for _, test := range []struct {
		name   string
		change func(*list.Anchor, *entry)
		want   trust.RefusalCode
	}{
		{"with the grant", func(*list.Anchor, *entry) {}, ""},
		{"without the grant", func(_ *list.Anchor, e *entry) { e.SingleSigners = false }, trust.OverClaim},
		{"without the mark", func(a *list.Anchor, _ *entry) { a.Single = false }, trust.NotChained},
		{"a CA", func(a *list.Anchor, _ *entry) { a.Certificate = testPKI().stranger }, trust.Contradiction},
		{
			"another province's authority",
			func(a *list.Anchor, _ *entry) { a.Authority = "11330000MB0000000A" },
			trust.OverClaim,
		},
		{"an ungranted type", func(a *list.Anchor, _ *entry) { a.CredentialTypes = []string{"222"} }, trust.OverClaim},
		{"an ungranted algorithm", func(a *list.Anchor, _ *entry) { a.Certificate = rsaCert }, trust.OverClaim},
		{"a weak key", func(a *list.Anchor, e *entry) {
			a.Certificate = weakCert
			e.Algorithms = []string{"SM2", "RS256"}
		}, trust.OverClaim},
	} {
		l, nationalEntry := newSingleSignerList()
		test.change(&l.Anchors[0], nationalEntry)
		evaluated := list.Evaluate(signWithQuorum(t, l), nationalEntry, []*certs.Certificate{rootCert()})

		var got trust.RefusalCode
		if len(evaluated.RefusedAnchors) > 0 {
			got = evaluated.RefusedAnchors[0].Code
		}

		if got != test.want {
			t.Errorf("%s: Evaluate() refuses the anchor with code %q, want %q", test.name, got, test.want)
		}

		if got == "" && !evaluated.Anchors[0].IsSingleSigner() {
			t.Errorf("%s: IsSingleSigner() = false, want true", test.name)
		}
	}
}

// A node does not evaluate a stored list again unless the digest of its inputs changes, and then takes
// shortcuts. Neither may keep a signer that has lost its root or its grant.
func TestSignersEndWithWhatTheyDependOn(t *testing.T) {
	l, granted := newSingleSignerList()
	l.Anchors = append(newFirstList().Anchors, l.Anchors...)
	doc := signWithQuorum(t, l)
	roots := []*certs.Certificate{rootCert()}
	findings := list.ComputeFindings(doc, granted, roots)
	source := list.Source{Read: func() ([]byte, error) { return doc.Raw, nil }}
	stored := list.NewIndexed(source, doc.Summary(), &findings, roots)
	if got := stored.CountSingleSigners(); got != 1 || stored.AcceptedCount != 4 {
		t.Fatalf("CountSingleSigners() = %d of %d anchors, want 1 of 4", got, stored.AcceptedCount)
	}

	otherRoots := []*certs.Certificate{must(certs.Parse(testPKI().stranger))}
	for _, test := range []struct {
		name                         string
		entry                        *national.Province
		roots                        []*certs.Certificate
		wantCount, wantSingleSigners int
	}{
		{"the grant is withdrawn", newNationalEntry(), roots, 3, 0},
		{"the root is removed", granted, otherRoots, 1, 1},
	} {
		if list.InputDigest(test.entry, test.roots) == findings.InputDigest {
			t.Errorf("%s: InputDigest() is unchanged", test.name)
		}

		updated, isDone := stored.FindingsUnderRoots(t.Context(), test.entry, test.roots)
		if !isDone {
			updated = must(must(doc.CompareWith(stored)).ComputeFindings(t.Context(), test.entry, test.roots))
		}

		updated = updated.WithIndexOf(&findings)
		got := list.NewIndexed(source, doc.Summary(), &updated, test.roots)
		if int(got.AcceptedCount) != test.wantCount || got.CountSingleSigners() != test.wantSingleSigners {
			t.Errorf("%s: %d anchors count, with %d single signers; want %d and %d",
				test.name, got.AcceptedCount, got.CountSingleSigners(), test.wantCount, test.wantSingleSigners)
		}
	}
}

func TestCheckFormat(t *testing.T) {
	marked, _ := newSingleSignerList()
	for _, test := range []struct {
		name           string
		list           *list.List
		versionInForce int
		want           trust.RefusalCode
	}{
		{"no mark under format 1", newFirstList(), 1, ""},
		{"a mark under format 1", marked, 1, trust.Malformed},
		{"a mark under format 2", marked, 2, ""},
	} {
		if err := test.list.CheckFormat(test.versionInForce); refusalCode(err) != test.want {
			t.Errorf("%s: CheckFormat() = %v, want code %q", test.name, err, test.want)
		}
	}
}
