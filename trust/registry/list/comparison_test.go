package list_test

import (
	"crypto/rand"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// randomSuccessor returns the sample's next list, in which random anchors are added, removed or
// changed.
func (s *randomList) randomSuccessor(t testing.TB) *list.Document {
	l := newSuccessor(s.doc)
	l.Issued += oneOf[trust.Time](s, 0, 45) * day // some certificates are then no longer monitored
	l.NextUpdate = l.Issued + day
	l.Anchors = slices.Clone(s.doc.Anchors)
	for range s.IntN(4) {
		pos := s.IntN(len(l.Anchors))
		switch s.IntN(5) {
		case 0:
			l.Anchors = slices.Delete(l.Anchors, pos, pos+1)
		case 1:
			l.Anchors[pos].Name = "renamed"
		case 2:
			l.Anchors[pos] = s.randomAnchor(l.Anchors[pos].ID, oneOf(s, s.certificates...))
		default:
			id := fmt.Sprintf("%s-%d", l.Anchors[pos].ID, s.Uint32())
			l.Anchors = append(l.Anchors, s.randomAnchor(id, oneOf(s, s.certificates...)))
		}
	}

	slices.SortFunc(l.Anchors, func(a, b list.Anchor) int { return strings.Compare(a.ID, b.ID) })
	return signWithQuorum(t, l)
}

// A random trust list gets successors with a few changed anchors. Evaluating a successor by
// comparison with the stored list must give the same findings, under random roots and budgets, as
// evaluating it from scratch. Reading and the history check must agree too. At least one comparison
// must skip parsing some certificates, which it calls using representatives.
func TestComparisonGivesTheSameResults(t *testing.T) {
	shortcutCount := 0
	for seed := range uint64(8) {
		s := newRandomListWithSeed(t, seed)
		prev := s.newIndexed(list.ComputeFindings(s.doc, s.entry, s.roots), nil)
		for range 4 {
			doc := s.randomSuccessor(t)
			roots := oneOf(s, s.roots, s.roots, s.roots[1:], s.roots[:2])
			comparison := must(doc.CompareWith(prev))
			work := oneOf(s, list.EvaluateWork, list.EvaluateWork, budget.Work(s.IntN(60))*budget.CostPerSignature)
			comparison.SetMaxWork(work)
			if comparison.UsesRepresentatives(s.entry, roots) {
				shortcutCount++
			}

			got := must(comparison.ComputeFindings(t.Context(), s.entry, roots))
			if want := list.FindingsWithin(doc, s.entry, roots, work); !reflect.DeepEqual(got, want) {
				t.Errorf("seed %d: the findings differ: %v", seed, got.CheckEqual(&want))
			}

			if l := must(doc.ReadSimilar(s.doc.Compressed())); !reflect.DeepEqual(l, &s.doc.List) {
				t.Errorf("seed %d: ReadSimilar() differs from Read()", seed)
			}

			gotErr := comparison.CheckKeepsHistory()
			if wantErr := doc.CheckKeepsHistory(s.doc); !reflect.DeepEqual(gotErr, wantErr) {
				t.Errorf("seed %d: CheckKeepsHistory() = %v, want %v", seed, gotErr, wantErr)
			}
		}
	}

	if shortcutCount == 0 {
		t.Error("no comparison used representatives")
	}
}

// The test plants a forged certificate under findings that accept it. Only a comparison that does
// not verify the signature again can keep accepting it, and only for exactly that certificate.
func TestComparisonVerifiesOnlyNewCertificates(t *testing.T) {
	roots := []*certs.Certificate{rootCert()}
	genuine := list.Evaluate(signWithQuorum(t, newFirstList()), newNationalEntry(), roots)
	endEntity := list.FindFirst(slices.Values(genuine.Anchors), func(a *list.AcceptedAnchor) bool {
		return !a.Certificate.IsCA
	})
	forge := func(change byte) *list.Document {
		l := newFirstList()
		a := &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == endEntity.ID })]
		a.Certificate = slices.Clone(a.Certificate)
		a.Certificate[len(a.Certificate)-1] += change
		return signWithQuorum(t, l)
	}

	findings := list.ComputeFindings(genuine.Document, newNationalEntry(), roots)
	planted := forge(1)
	prev := list.NewIndexed(sourceOf(planted.Raw), planted.Summary(), &findings, roots)
	for change, want := range map[byte]uint64{1: findings.AcceptedCount, 2: findings.AcceptedCount - 1} {
		got := must(must(forge(change).CompareWith(prev)).ComputeFindings(t.Context(), newNationalEntry(), roots))
		if got.AcceptedCount != want {
			t.Errorf("forgery %d: %d anchors count, want %d", change, got.AcceptedCount, want)
		}
	}
}

// SignatureChecks estimates one verification for each anchor. If a CA is listed with a second key,
// the end entity below it needs one more, because both keys may be tried.
func TestSignatureChecksCountEachKeyOfACA(t *testing.T) {
	roots := []*certs.Certificate{rootCert()}
	checksOf := func(l *list.List) int {
		return list.Evaluate(signWithQuorum(t, l), newNationalEntry(), roots).ToIndexed().SignatureChecks()
	}

	l := newFirstList()
	if got := checksOf(l); got != len(l.Anchors) {
		t.Errorf("SignatureChecks() = %d, want one for each of %d anchors", got, len(l.Anchors))
	}

	// The issuer of the anchor "leaf" gets a second key.
	template := certs.Template{CommonName: "CA below", IsCA: true, PathLen: -1, NotBefore: start, NotAfter: start + day}
	ca := must(certs.Parse(testPKI().ca))
	rekeyedCA := must(certs.Issue(rand.Reader, template, testKey(15).Public(), ca, testKey(11)))
	l.Anchors = append(l.Anchors, newAnchor("rekeyed", rekeyedCA))
	if got, want := checksOf(l), len(l.Anchors)+1; got != want {
		t.Errorf("SignatureChecks() with a second key = %d, want %d", got, want)
	}
}

// CompareWith fails if the stored bytes of the previous list belong to a different list than its
// summary and findings do.
func TestComparisonWithCorruptList(t *testing.T) {
	s := newRandomListWithSeed(t, 0)
	findings := list.ComputeFindings(s.doc, s.entry, s.roots)
	prev := list.NewIndexed(sourceOf(signWithQuorum(t, newFirstList()).Raw), s.doc.Summary(), &findings, s.roots)
	if _, err := s.doc.CompareWith(prev); err == nil {
		t.Error("CompareWith(a list with the wrong payload) succeeded")
	}
}
