package list_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// FuzzEvaluator changes the roots, the grants and the anchors between evaluations. What an Evaluator
// remembers must never change a result.
func FuzzEvaluator(f *testing.F) {
	for seed := range uint64(6) {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, seed uint64) {
		s := newRandomListWithSeed(t, seed)
		evaluator := new(list.Evaluator)
		roots := s.roots
		for step := range 6 {
			doc := &list.Document{List: s.doc.List}
			doc.Anchors = slices.DeleteFunc(slices.Clone(doc.Anchors), func(list.Anchor) bool { return s.IntN(5) == 0 })
			for i := range doc.Anchors {
				doc.Anchors[i].Single = s.IntN(5) == 0
			}

			got, want := evaluator.Evaluate(doc, s.entry, roots), list.Evaluate(doc, s.entry, roots)
			if !reflect.DeepEqual(got, want) {
				t.Errorf("step %d: Evaluator.Evaluate() differs from Evaluate()", step)
			}

			roots = s.changeRoots(roots)
			s.entry.SingleSigners = s.IntN(2) == 0
			s.entry.Types = oneOf(s, []string{"111*"}, someOf(s, sampleTypes...))
			for range 2 { // the same anchors under the new roots and grants, and then again
				if !reflect.DeepEqual(evaluator.Evaluate(doc, s.entry, roots), list.Evaluate(doc, s.entry, roots)) {
					t.Errorf("step %d: Evaluator.Evaluate() differs from Evaluate() for the same anchors", step)
				}
			}
		}
	})
}

func TestEvaluatorEvaluatesEachDraftOnce(t *testing.T) {
	l := newFirstList()
	entry, roots := newNationalEntry(), []*certs.Certificate{rootCert()}
	draft := unsignedDocument(t, l)
	draft.Anchors[0].CredentialTypes = []string{"not granted"}

	for name, test := range map[string]struct {
		change    func(*list.Anchor)
		wantCount int
	}{
		"coverage":    {func(a *list.Anchor) { a.StatusCoverage.PositiveSince++ }, 1},
		"CRLs":        {func(a *list.Anchor) { a.CRLs = []string{"http://ca.example/crl"} }, 1},
		"id":          {func(a *list.Anchor) { a.ID += "x" }, 2},
		"authority":   {func(a *list.Anchor) { a.Authority = "" }, 2},
		"single":      {func(a *list.Anchor) { a.Single = true }, 2},
		"certificate": {func(a *list.Anchor) { a.Certificate = nil }, 2},
		"roles":       {func(a *list.Anchor) { a.Roles = nil }, 2},
		"subjects":    {func(a *list.Anchor) { a.Subjects = []string{"x"} }, 2},
		"types":       {func(a *list.Anchor) { a.CredentialTypes = []string{"x"} }, 2},
	} {
		evaluator := new(list.Evaluator)
		evaluator.Evaluate(draft, entry, roots)
		next := &list.Document{List: draft.List}
		next.Anchors = slices.Clone(draft.Anchors)
		for i := range next.Anchors {
			test.change(&next.Anchors[i])
		}

		if got := evaluator.Evaluate(next, entry, roots); !reflect.DeepEqual(got, list.Evaluate(next, entry, roots)) {
			t.Errorf("after a change of %s, Evaluator.Evaluate() differs from Evaluate()", name)
		}

		if got := evaluator.EvaluationCount(); got != test.wantCount {
			t.Errorf("a change of %s takes %d evaluations, want %d", name, got, test.wantCount)
		}
	}
}

// A certificate with a wrong signature is accepted once the Evaluator believes that it has verified that
// signature, which shows that it does not verify a signature twice.
func TestEvaluatorVerifiesEachSignatureOnce(t *testing.T) {
	forgedLeaf := slices.Clone(testPKI().leaf)
	forgedLeaf[len(forgedLeaf)-1]++
	l := newFirstList()
	l.Anchors = append(l.Anchors, newAnchor("leaf.forged", forgedLeaf))
	doc, entry, roots := unsignedDocument(t, l), newNationalEntry(), []*certs.Certificate{rootCert()}

	evaluator := new(list.Evaluator)
	for range 2 {
		if got := len(evaluator.Evaluate(doc, entry, roots).Anchors); got != 3 || evaluator.SignerCount() != 3 {
			t.Fatalf("accepted %d anchors and remembers %d signers, want 3 and 3", got, evaluator.SignerCount())
		}
	}

	evaluator.AssumeSigner(must(evaluator.ParseCertificate(forgedLeaf)), must(certs.Parse(testPKI().sub)))
	entry.SingleSigners = !entry.SingleSigners // or else the first evaluation would be reused as a whole
	if got := len(evaluator.Evaluate(doc, entry, roots).Anchors); got != 4 {
		t.Errorf("accepted %d anchors, want 4", got)
	}
}
