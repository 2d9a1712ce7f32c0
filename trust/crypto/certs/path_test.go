package certs_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

var noIntermediates []*certs.Certificate

func certsOf(authorities ...authority) (all []*certs.Certificate) {
	for _, a := range authorities {
		all = append(all, a.Certificate)
	}

	return all
}

// findPath searches a new pool within a budget of 512 signature checks, and ignores dates.
func findPath(leaf *certs.Certificate, others, roots []*certs.Certificate) ([]*certs.Certificate, error) {
	return certs.NewPool(roots, others).
		FindPath(leaf, certs.PathOptions{}, budget.New(512*budget.CostPerSignature, nil))
}

func TestFindPath(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	otherRoot := newRoot(t, caTemplate("Root", anyPathLen)) // the same name, another key
	sub := root.issue(t, caTemplate("Sub", anyPathLen))
	subZero := root.issue(t, caTemplate("Sub Zero", pathLenZero))
	deep := sub.issue(t, caTemplate("Deep", anyPathLen))
	underZero := subZero.issueCAUnchecked(t, "Under Zero")
	leaf := sub.issue(t, leafTemplate("Leaf"))
	zeroLeaf := subZero.issue(t, leafTemplate("Leaf"))
	deepLeaf := deep.issue(t, leafTemplate("Leaf"))
	pinned := newRoot(t, leafTemplate("Pinned"))
	leafAsCA := authority{leaf.Certificate, leaf.key}.issueLeafUnchecked(t, "Under Leaf")

	for name, c := range map[string]struct {
		leaf                 authority
		intermediates, roots []*certs.Certificate
		want                 []*certs.Certificate // nil: no path
		wantCause            error
	}{
		"one CA": {
			leaf:          leaf,
			intermediates: certsOf(deep, sub),
			roots:         certsOf(root),
			want:          certsOf(leaf, sub, root),
		},
		"two CAs": {
			leaf:          deepLeaf,
			intermediates: certsOf(sub, deep),
			roots:         certsOf(root),
			want:          certsOf(deepLeaf, deep, sub, root),
		},
		"root repeated in intermediates": {
			leaf:          leaf,
			intermediates: certsOf(root, sub, leaf),
			roots:         certsOf(root),
			want:          certsOf(leaf, sub, root),
		},
		"right one of two roots": {
			leaf:          leaf,
			intermediates: certsOf(sub),
			roots:         certsOf(otherRoot, root),
			want:          certsOf(leaf, sub, root),
		},
		"intermediate is the root": {
			leaf:          leaf,
			intermediates: certsOf(sub),
			roots:         certsOf(sub),
			want:          certsOf(leaf, sub),
		},
		"path length 0 with a leaf": {
			leaf:          zeroLeaf,
			intermediates: certsOf(subZero),
			roots:         certsOf(root),
			want:          certsOf(zeroLeaf, subZero, root),
		},
		"leaf is a CA":     {leaf: sub, roots: certsOf(root), want: certsOf(sub, root)},
		"leaf is the root": {leaf: root, roots: certsOf(root), want: certsOf(root)},
		"leaf is pinned": {
			leaf:          pinned,
			intermediates: certsOf(sub),
			roots:         certsOf(pinned, root),
			want:          certsOf(pinned),
		},
		"no intermediate": {
			leaf:      leaf,
			roots:     certsOf(root),
			want:      nil,
			wantCause: certs.ErrIssuerName,
		},
		"no roots": {leaf: leaf, intermediates: certsOf(sub, root), want: nil},
		"other key under the same name": {
			leaf:      sub,
			roots:     certsOf(otherRoot),
			want:      nil,
			wantCause: certs.ErrSignature,
		},
		"self-signed, not a root": {
			leaf:          pinned,
			intermediates: certsOf(pinned),
			roots:         certsOf(root),
			want:          nil,
			wantCause:     certs.ErrNotCA,
		},
		"path length 0 with a CA below": {
			leaf:          underZero.issue(t, leafTemplate("Leaf")),
			intermediates: certsOf(underZero, subZero),
			roots:         certsOf(root),
			want:          nil,
		},
		"end entity as issuer": {
			leaf:          leafAsCA,
			intermediates: certsOf(leaf, sub),
			roots:         certsOf(root),
			want:          nil,
			wantCause:     certs.ErrNotCA,
		},
	} {
		got, err := findPath(c.leaf.Certificate, c.intermediates, c.roots)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: FindPath = %d certificates, %v, want %d", name, len(got), err, len(c.want))
		}

		pool := certs.NewPoolFor(c.roots, append(certsOf(c.leaf), c.intermediates...))
		if got, err := pool.FindPath(c.leaf.Certificate, certs.PathOptions{}, nil); !slices.Equal(got, c.want) {
			t.Errorf("%s: FindPath with NewPoolFor = %d certificates, %v, want %d", name, len(got), err, len(c.want))
		}

		if (c.want == nil) != errors.Is(err, certs.ErrNoPath) || (c.wantCause != nil && !errors.Is(err, c.wantCause)) {
			t.Errorf("%s: FindPath = %v, want ErrNoPath with %v", name, err, c.wantCause)
		}
	}
}

// issueCAUnchecked issues a CA certificate, ignoring a's path length.
func (a authority) issueCAUnchecked(t *testing.T, name string) authority {
	t.Helper()
	key := newKey(t)
	tbs := newCertDraft(a, key)
	tbs.subject = commonName(name)
	tbs.extensions = []extension{basicConstraintsCA, keyUsage(certs.KeyCertSign)}
	return authority{mustParse(t, tbs.sign(t, a.key)), key}
}

// issueLeafUnchecked issues an end-entity certificate even if a is not a CA.
func (a authority) issueLeafUnchecked(t *testing.T, name string) authority {
	t.Helper()
	key := newKey(t)
	tbs := newCertDraft(a, key)
	tbs.subject = commonName(name)
	return authority{mustParse(t, tbs.sign(t, a.key)), key}
}

func TestPathLengthIsBounded(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	chain := []authority{root}
	for i := range certs.MaxPathLength {
		chain = append(chain, chain[i].issue(t, caTemplate(fmt.Sprintf("CA %d", i), anyPathLen)))
	}

	for i, c := range chain {
		path, err := findPath(c.Certificate, certsOf(chain...), certsOf(root))
		if wantPath := i+1 <= certs.MaxPathLength; wantPath != (err == nil) || (wantPath && len(path) != i+1) {
			t.Errorf("FindPath of %d certificates: got %d, %v", i+1, len(path), err)
		}
	}
}

func TestPathThroughCrossCertificates(t *testing.T) {
	a := newRoot(t, caTemplate("A", anyPathLen))
	b := newRoot(t, caTemplate("B", anyPathLen))
	aByB := b.issueForKey(t, caTemplate("A", anyPathLen), a.key)
	bByA := a.issueForKey(t, caTemplate("B", anyPathLen), b.key)
	leaf := a.issue(t, leafTemplate("Leaf"))
	other := newRoot(t, caTemplate("Other", anyPathLen))
	if path, err := findPath(leaf.Certificate, certsOf(aByB, bByA, a), certsOf(b)); err != nil || len(path) != 3 {
		t.Errorf("FindPath over a cross certificate = %d certificates, %v, want 3", len(path), err)
	}

	_, err := findPath(leaf.Certificate, certsOf(aByB, bByA, a, b), certsOf(other))
	if !errors.Is(err, certs.ErrNoPath) {
		t.Errorf("FindPath in a ring = %v, want ErrNoPath", err)
	}
}

// FindPath succeeds among a hundred CAs with the same name, at one signature check each at most.
func TestPathAmongNamesakes(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	var namesakes []*certs.Certificate
	var last authority
	for range 100 {
		last = root.issue(t, caTemplate("Same", anyPathLen))
		namesakes = append(namesakes, last.Certificate)
	}

	leaf := last.issueLeafUnchecked(t, "Leaf without key identifiers")
	path, err := findPath(leaf.Certificate, namesakes, certsOf(root))
	if err != nil || !slices.Equal(path, certsOf(leaf, last, root)) {
		t.Errorf("FindPath among 100 namesakes = %d certificates, %v", len(path), err)
	}

	stranger := newRoot(t, caTemplate("Root", anyPathLen))
	if _, err := findPath(leaf.Certificate, namesakes, certsOf(stranger)); !errors.Is(err, certs.ErrNoPath) {
		t.Errorf("FindPath among 100 namesakes to a stranger = %v, want ErrNoPath", err)
	}
}

// A hundred certificates of one name and one key all sign each other; the work is still bounded.
func TestPathAmongRenewals(t *testing.T) {
	key := newKey(t)
	var renewals []*certs.Certificate
	for range 100 {
		renewals = append(renewals, newRootWithKey(t, caTemplate("Same", anyPathLen), key).Certificate)
	}

	leaf := authority{renewals[0], key}.issue(t, leafTemplate("Leaf"))
	other := newRoot(t, caTemplate("Same", anyPathLen))
	if _, err := findPath(leaf.Certificate, renewals, certsOf(other)); !errors.Is(err, certs.ErrNoPath) {
		t.Errorf("FindPath = %v, want ErrNoPath", err)
	}

	if path, err := findPath(leaf.Certificate, renewals, renewals[99:]); err != nil || len(path) != 2 {
		t.Errorf("FindPath = %d certificates, %v, want 2", len(path), err)
	}
}

// findPath has a budget of 512 signature checks, which 600 CAs with the name of the leaf's issuer
// exhaust.
func TestPathGivesUpOnTooManyCandidates(t *testing.T) {
	key := newKey(t)
	signer := newKey(t)
	sample := newRootWithKey(t, caTemplate("Same", anyPathLen), key)
	tbs := newCertDraft(sample, key)
	tbs.subject = sample.RawSubject
	tbs.extensions = []extension{basicConstraintsCA}
	var many []*certs.Certificate
	for range 600 { // each has its own unrelated key
		tbs.spki = newKey(t).Public().Bytes()
		many = append(many, mustParse(t, tbs.sign(t, signer)))
	}

	leaf := sample.issueLeafUnchecked(t, "Leaf")
	if _, err := findPath(leaf.Certificate, many, many[:1]); !errors.Is(err, budget.ErrExhausted) {
		t.Errorf("FindPath among 600 namesakes = %v, want ErrExhausted", err)
	}
}

// AllInForce returns the first certificate of a path that is not in force. Both ends of a validity
// period count as in force.
func TestAllInForce(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	leaf := root.issue(t, leafTemplate("Leaf"))
	path := certsOf(leaf, root)
	for _, c := range []struct {
		at  trust.Time
		bad *certs.Certificate
	}{
		{leaf.NotBefore - 1, leaf.Certificate},
		{leaf.NotBefore, nil},
		{leaf.NotAfter, nil},
		{leaf.NotAfter + 1, leaf.Certificate},
	} {
		if bad, ok := certs.AllInForce(path, c.at); bad != c.bad || ok != (c.bad == nil) {
			t.Errorf("AllInForce at %v = %v, %v", c.at, bad, ok)
		}
	}

	if bad, ok := certs.AllInForce(path[1:], root.NotAfter+1); ok || bad != root.Certificate {
		t.Error("AllInForce takes an expired root")
	}
}
