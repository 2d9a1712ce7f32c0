package certs_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A path uses the renewal of a CA that was in force at the given time. It fails only if there is none.
func TestPathAtAMoment(t *testing.T) {
	key := newKey(t)
	caKey := newKey(t)
	from := func(template certs.Template, years ...int) certs.Template {
		template.NotBefore = begin.Add(time365(years[0]))
		template.NotAfter = begin.Add(time365(years[1]))
		return template
	}

	oldRoot := rootWithKey(t, from(caTemplate("Root", -1), 0, 10), key)
	newRoot := rootWithKey(t, from(caTemplate("Root", -1), 8, 20), key)
	oldCA := oldRoot.issueFor(t, from(caTemplate("CA", -1), 0, 5), caKey)
	newCA := newRoot.issueFor(t, from(caTemplate("CA", -1), 6, 20), caKey)
	leaf := oldCA.issue(t, from(leafTemplate("Leaf"), 1, 12))
	pool := certs.NewPool(list(oldRoot, newRoot), list(oldCA, newCA))
	for _, c := range []struct {
		year int
		want []*certs.Certificate
	}{
		{2, list(leaf, oldCA, oldRoot)},
		{7, list(leaf, newCA, oldRoot)},
		{11, list(leaf, newCA, newRoot)},
		{13, nil}, // the leaf has expired
	} {
		got, err := pool.FindPath(leaf.Certificate, certs.PathOptions{InForceAt: begin.Add(time365(c.year))}, nil)
		if !slices.Equal(got, c.want) || (c.want == nil && !errors.Is(err, certs.ErrNotInForce)) {
			t.Errorf("after %d years Path = %d certificates, %v, want %d", c.year, len(got), err, len(c.want))
		}
	}

	between := begin.Add(time365(5) + 100*day) // neither of the CA's certificates
	_, err := pool.FindPath(leaf.Certificate, certs.PathOptions{InForceAt: between}, nil)
	if !errors.Is(err, certs.ErrNotInForce) {
		t.Errorf("between two certificates of the CA Path = %v, want ErrNotInForce", err)
	}
}

// Path lengths count the CAs below, including a leaf that acts as an issuer, but not self-issued
// certificates.
func TestPathLength(t *testing.T) {
	root := newRoot(t, caTemplate("Root", 1))
	sub := root.issue(t, caTemplate("Sub", 0))
	under := sub.issueCAAnyway(t, "Under")
	renewed := sub.issueFor(t, leafTemplate("Sub"), newKey(t)) // to itself, with a new key
	own := craftedFrom(sub, renewed.key)
	own.subject = sub.RawSubject
	own.extensions = []extension{basicConstraintsCA}
	selfIssued := authority{parse(t, own.sign(t, sub.key)), renewed.key}
	pool := certs.NewPool(list(root), list(sub, under, selfIssued))
	for _, c := range []struct {
		name  string
		of    *certs.Certificate
		ask   certs.PathOptions
		wants bool
	}{
		{"a CA below length 0", under.Certificate, certs.PathOptions{}, true}, // the leaf does not count
		{"a CA below length 0, to issue", under.Certificate, certs.PathOptions{FirstIsCertificateIssuer: true}, false},
		{"an end entity below that", under.issue(t, leafTemplate("Leaf")).Certificate, certs.PathOptions{}, false},
		{
			"an end entity, to issue",
			sub.issue(t, leafTemplate("Leaf")).Certificate,
			certs.PathOptions{FirstIsCertificateIssuer: true},
			true,
		},
		{"the CA's new key", selfIssued.Certificate, certs.PathOptions{FirstIsCertificateIssuer: true}, true},
		{
			"an end entity under the CA's new key",
			selfIssued.issue(t, leafTemplate("Leaf")).Certificate,
			certs.PathOptions{},
			true,
		},
	} {
		path, err := pool.FindPath(c.of, c.ask, nil)
		if c.wants != (err == nil) || (!c.wants && !errors.Is(err, certs.ErrPathLength)) {
			t.Errorf("%s: Path = %d certificates, %v, want one: %v", c.name, len(path), err, c.wants)
		}

		if c.wants && certs.CheckPath(path, c.ask) != nil {
			t.Errorf("%s: CheckPath = %v", c.name, certs.CheckPath(path, c.ask))
		}
	}

	for name, path := range map[string][]*certs.Certificate{
		"a CA too many":        list(under.issue(t, leafTemplate("Leaf")), under, sub, root),
		"end entity as issuer": list(sub, renewed),
		"seven certificates":   slices.Repeat(list(selfIssued), 7),
	} {
		if err := certs.CheckPath(path, certs.PathOptions{}); !errors.Is(err, certs.ErrNoPath) {
			t.Errorf("%s: CheckPath = %v, want ErrNoPath", name, err)
		}
	}
}

// Links added from another pool cost no signature checks, and a frozen pool verifies nothing.
func TestLinks(t *testing.T) {
	root := newRoot(t, caTemplate("Root", -1))
	sub := root.issue(t, caTemplate("Sub", -1))
	leaf := sub.issue(t, leafTemplate("Leaf"))
	other := sub.issue(t, leafTemplate("Other"))
	first := certs.NewPool(list(root), list(sub))
	cost := budget.New(budget.Second, nil)
	for range 3 {
		if _, err := first.FindPath(leaf.Certificate, certs.PathOptions{}, cost); err != nil {
			t.Fatal(err)
		}
	}

	if spent := budget.Second - cost.Remaining(); spent != 2*(budget.CostPerSignature+budget.CostPerElement) {
		t.Errorf("three searches cost %d, want two signatures", spent)
	}

	links := first.Links()
	if len(links) != 2 || !slices.Contains(links, certs.IssuerLink{Certificate: leaf.Digest(), Issuer: sub.KeyID()}) {
		t.Errorf("Links = %v, want those of the leaf and its CA", links)
	}

	second := certs.NewPool(list(root), list(sub))
	second.AddLinks(links)
	path, err := second.FindPath(leaf.Certificate, certs.PathOptions{}, budget.New(0, nil))
	if err != nil || len(path) != 3 {
		t.Errorf("with links Path = %d certificates, %v, want 3 for nothing", len(path), err)
	}

	_, err = second.FindPath(other.Certificate, certs.PathOptions{}, budget.New(0, nil))
	if !errors.Is(err, budget.ErrExhausted) {
		t.Errorf("without a link Path = %v, want ErrExhausted", err)
	}

	second.Freeze()
	if _, err := second.FindPath(other.Certificate, certs.PathOptions{}, nil); !errors.Is(err, certs.ErrNoPath) {
		t.Errorf("settled, Path = %v, want ErrNoPath", err)
	}
}

// Many renewals form one issuer, so the work stays bounded.
func TestManyRenewals(t *testing.T) {
	key := newKey(t)
	sample := rootWithKey(t, caTemplate("Same", -1), key)
	tbs := craftedFrom(sample, key)
	tbs.subject = sample.RawSubject
	tbs.extensions = []extension{basicConstraintsCA}
	var many []*certs.Certificate
	for i := range 300 {
		tbs.serial = []byte{1, byte(i >> 8), byte(i)}
		many = append(many, parse(t, tbs.sign(t, key)))
	}

	pool := certs.NewPool(list(newRoot(t, caTemplate("Same", -1))), many)
	work := budget.New(2*300*(budget.CostPerSignature+budget.CostPerElement), nil)
	for _, c := range many {
		_, err := pool.FindPath(c, certs.PathOptions{FirstIsCertificateIssuer: true}, work)
		if !errors.Is(err, certs.ErrNoPath) {
			t.Fatalf("FindPath = %v, want ErrNoPath within two signatures a certificate", err)
		}
	}

	if got := pool.Renewals(many[0]); len(got) != 300 {
		t.Errorf("Renewals = %d, want 300", len(got))
	}
}

func time365(years int) time.Duration { return time.Duration(years) * 365 * day }
