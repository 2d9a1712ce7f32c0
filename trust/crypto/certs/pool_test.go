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
	validInYears := func(template certs.Template, years ...int) certs.Template {
		template.NotBefore = validFrom.Add(yearsToDuration(years[0]))
		template.NotAfter = validFrom.Add(yearsToDuration(years[1]))
		return template
	}

	oldRoot := newRootWithKey(t, validInYears(caTemplate("Root", anyPathLen), 0, 10), key)
	newRoot := newRootWithKey(t, validInYears(caTemplate("Root", anyPathLen), 8, 20), key)
	oldCA := oldRoot.issueForKey(t, validInYears(caTemplate("CA", anyPathLen), 0, 5), caKey)
	newCA := newRoot.issueForKey(t, validInYears(caTemplate("CA", anyPathLen), 6, 20), caKey)
	leaf := oldCA.issue(t, validInYears(leafTemplate("Leaf"), 1, 12))
	pool := certs.NewPool(certsOf(oldRoot, newRoot), certsOf(oldCA, newCA))
	for _, c := range []struct {
		year int
		want []*certs.Certificate
	}{
		{2, certsOf(leaf, oldCA, oldRoot)},
		{7, certsOf(leaf, newCA, oldRoot)},
		{11, certsOf(leaf, newCA, newRoot)},
		{13, nil}, // the leaf has expired
	} {
		at := validFrom.Add(yearsToDuration(c.year))
		got, err := pool.FindPath(leaf.Certificate, certs.PathOptions{InForceAt: at}, nil)
		if !slices.Equal(got, c.want) || (c.want == nil && !errors.Is(err, certs.ErrNotInForce)) {
			t.Errorf("after %d years FindPath = %d certificates, %v, want %d", c.year, len(got), err, len(c.want))
		}
	}

	between := validFrom.Add(yearsToDuration(5) + 100*day) // neither of the CA's certificates
	_, err := pool.FindPath(leaf.Certificate, certs.PathOptions{InForceAt: between}, nil)
	if !errors.Is(err, certs.ErrNotInForce) {
		t.Errorf("between two certificates of the CA FindPath = %v, want ErrNotInForce", err)
	}
}

// Path lengths count the CAs below, including a leaf that acts as an issuer, but not self-issued
// certificates.
func TestPathLength(t *testing.T) {
	root := newRoot(t, caTemplate("Root", pathLenOne))
	sub := root.issue(t, caTemplate("Sub", pathLenZero))
	under := sub.issueCAUnchecked(t, "Under")
	renewed := sub.issueForKey(t, leafTemplate("Sub"), newKey(t)) // to itself, with a new key
	draft := newCertDraft(sub, renewed.key)
	draft.subject = sub.RawSubject
	draft.extensions = []extension{basicConstraintsCA}
	selfIssued := authority{mustParse(t, draft.sign(t, sub.key)), renewed.key}
	pool := certs.NewPool(certsOf(root), certsOf(sub, under, selfIssued))
	for _, c := range []struct {
		name     string
		cert     *certs.Certificate
		options  certs.PathOptions
		wantPath bool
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
		path, err := pool.FindPath(c.cert, c.options, nil)
		if c.wantPath != (err == nil) || (!c.wantPath && !errors.Is(err, certs.ErrPathLength)) {
			t.Errorf("%s: FindPath = %d certificates, %v, want one: %v", c.name, len(path), err, c.wantPath)
		}

		if c.wantPath && certs.CheckPath(path, c.options) != nil {
			t.Errorf("%s: CheckPath = %v", c.name, certs.CheckPath(path, c.options))
		}
	}

	for name, path := range map[string][]*certs.Certificate{
		"a CA too many":        certsOf(under.issue(t, leafTemplate("Leaf")), under, sub, root),
		"end entity as issuer": certsOf(sub, renewed),
		"seven certificates":   slices.Repeat(certsOf(selfIssued), 7),
	} {
		if err := certs.CheckPath(path, certs.PathOptions{}); !errors.Is(err, certs.ErrNoPath) {
			t.Errorf("%s: CheckPath = %v, want ErrNoPath", name, err)
		}
	}
}

// A link records that a certificate's signature was verified under an issuer's key. A pool verifies
// each link once, and links added from a different pool cost nothing. A frozen pool verifies no new
// links.
func TestVerifiedLinksAreReused(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	sub := root.issue(t, caTemplate("Sub", anyPathLen))
	leaf := sub.issue(t, leafTemplate("Leaf"))
	other := sub.issue(t, leafTemplate("Other"))
	first := certs.NewPool(certsOf(root), certsOf(sub))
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

	second := certs.NewPool(certsOf(root), certsOf(sub))
	second.AddLinks(links)
	path, err := second.FindPath(leaf.Certificate, certs.PathOptions{}, budget.New(0, nil))
	if err != nil || len(path) != 3 {
		t.Errorf("with links FindPath = %d certificates, %v, want 3 for nothing", len(path), err)
	}

	_, err = second.FindPath(other.Certificate, certs.PathOptions{}, budget.New(0, nil))
	if !errors.Is(err, budget.ErrExhausted) {
		t.Errorf("without a link FindPath = %v, want ErrExhausted", err)
	}

	second.Freeze()
	if _, err := second.FindPath(other.Certificate, certs.PathOptions{}, nil); !errors.Is(err, certs.ErrNoPath) {
		t.Errorf("after Freeze, FindPath = %v, want ErrNoPath", err)
	}
}

// 300 CA certificates share one name and key, and none chains to the root. Searching a path for all
// of them fails with ErrNoPath within two signature checks each, because they count as renewals of
// one issuer.
func TestManyRenewals(t *testing.T) {
	key := newKey(t)
	sample := newRootWithKey(t, caTemplate("Same", anyPathLen), key)
	tbs := newCertDraft(sample, key)
	tbs.subject = sample.RawSubject
	tbs.extensions = []extension{basicConstraintsCA}
	var many []*certs.Certificate
	for i := range 300 {
		tbs.serial = []byte{1, byte(i >> 8), byte(i)}
		many = append(many, mustParse(t, tbs.sign(t, key)))
	}

	pool := certs.NewPool(certsOf(newRoot(t, caTemplate("Same", anyPathLen))), many)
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

func yearsToDuration(years int) time.Duration { return time.Duration(years) * 365 * day }
