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
		}
	})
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
	if got := len(evaluator.Evaluate(doc, entry, roots).Anchors); got != 4 {
		t.Errorf("accepted %d anchors, want 4", got)
	}
}
