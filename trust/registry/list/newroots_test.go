package list_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// changeRoots returns roots with one root removed, or with one added at a random position. Any
// certificate may become a root, including a listed CA or end entity.
func (s *randomList) changeRoots(roots []*certs.Certificate) []*certs.Certificate {
	roots = slices.Clone(roots)
	pos := s.IntN(len(roots))
	if len(roots) > 1 && s.IntN(3) == 0 {
		return slices.Delete(roots, pos, pos+1)
	}

	newRoot := oneOf(s, oneOf(s, s.certificates...), oneOf(s, s.cas...).Certificate, rootCert())
	return slices.Insert(roots, pos, newRoot)
}

// FuzzNewRoots takes a random list through several national lists. At each step, both shortcuts
// must give the findings of a full evaluation.
func FuzzNewRoots(f *testing.F) {
	for seed := range uint64(6) {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, seed uint64) {
		s := newRandomListWithSeed(t, seed)
		roots := s.roots
		findings := list.ComputeFindings(s.doc, s.entry, roots)
		for step := range 6 {
			stored := list.NewIndexed(sourceOf(s.doc.Raw), s.doc.Summary(), &findings, roots)
			roots = s.changeRoots(roots)
			if s.IntN(8) == 0 {
				s.entry.Types = someOf(s, sampleTypes...)
			}

			work := oneOf(s, list.EvaluateWork, list.EvaluateWork, budget.Work(s.IntN(80))*budget.CostPerSignature)
			findings = list.FindingsWithin(s.doc, s.entry, roots, work)

			got, ok := list.FindingsUnderRootsWithin(stored, t.Context(), s.entry, roots, work)
			if ok && !reflect.DeepEqual(got.WithIndexOf(&stored.Findings), findings) {
				t.Errorf("step %d: FindingsUnderRoots() differs from a full evaluation", step)
			}

			comparison := must(s.doc.CompareWith(stored))
			comparison.SetMaxWork(work)
			got = must(comparison.ComputeFindings(t.Context(), s.entry, roots))
			if !reflect.DeepEqual(got, findings) {
				t.Errorf("step %d: Comparison.ComputeFindings() differs from a full evaluation", step)
			}
		}
	})
}

// A fourth anchor repeats the certificate of the third, and is corrupted after the list was
// evaluated. When an unrelated root is added, all four anchors must stay accepted, which shows that
// the fourth was not parsed again.
func TestNewRootDoesNotParseRepresentedAnchors(t *testing.T) {
	roots := []*certs.Certificate{rootCert()}
	l := newFirstList()
	l.Anchors = append(l.Anchors, newAnchor("leaf2", slices.Clone(testPKI().leaf)))
	findings := list.ComputeFindings(signWithQuorum(t, l), newNationalEntry(), roots)
	l.Anchors[3].Certificate[0]++
	doc := signWithQuorum(t, l)
	stored := list.NewIndexed(sourceOf(doc.Raw), doc.Summary(), &findings, roots)

	newRoots := append(roots, must(certs.Parse(testPKI().stranger)))
	got, ok := stored.FindingsUnderRoots(t.Context(), newNationalEntry(), newRoots)
	if !ok {
		t.Fatal("FindingsUnderRoots() requires a full evaluation for an unrelated root")
	}

	if got.AcceptedCount != 4 {
		t.Errorf("%d anchors count, want 4", got.AcceptedCount)
	}
}

func TestCanceledEvaluationHasNoFindings(t *testing.T) {
	roots := []*certs.Certificate{rootCert()}
	doc := signWithQuorum(t, newFirstList())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	if _, err := list.ComputeFindingsContext(ctx, doc, newNationalEntry(), roots); !errors.Is(err, context.Canceled) {
		t.Errorf("ComputeFindingsContext() = %v, want %v", err, context.Canceled)
	}

	findings := list.ComputeFindings(doc, newNationalEntry(), roots)
	stored := list.NewIndexed(sourceOf(doc.Raw), doc.Summary(), &findings, roots)
	if _, ok := stored.FindingsUnderRoots(ctx, newNationalEntry(), roots); ok {
		t.Error("FindingsUnderRoots() returned findings")
	}
}
