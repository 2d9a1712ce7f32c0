package list

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// ComputeFindingsLazily is like ComputeFindings, but for a verifier without a cluster. It verifies
// only the CAs and one end entity under each of their keys. An Indexed verifies the other anchors
// on first use, with the same results as Evaluate. AcceptedCount includes those unverified anchors.
func ComputeFindingsLazily(d *Document, nationalEntry *national.Province, roots []*certs.Certificate) Findings {
	options := evaluationOptions{workBudget: budget.New(maxEvaluationWork, nil), isLazy: true}
	return evaluate(d, nationalEntry, roots, options).buildFindings(nationalEntry)
}

// NewLazyIndexed returns d as an Indexed whose anchors are verified on first use (see
// ComputeFindingsLazily). It keeps the envelope and nothing else of d.
func NewLazyIndexed(d *Document, nationalEntry *national.Province, roots []*certs.Certificate) *Indexed {
	findings := ComputeFindingsLazily(d, nationalEntry, roots)
	raw := d.transmittedOrCompressed()
	return NewIndexed(Source{Read: func() ([]byte, error) { return raw, nil }}, d.Summary(), &findings, roots)
}

// A deferralTracker decides which signature checks can be deferred. The check of an end entity can
// be deferred if its result affects no other anchor. This is the case if every key that may have
// signed it has already signed an accepted end entity, so that its path adds no CA to the list. The
// zero value defers nothing.
type deferralTracker struct {
	unusedKeysByCA map[certs.Name]map[trust.KeyID]bool // the keys that have not yet signed an accepted end entity
	roots          []*certs.Certificate
}

// newDeferralTracker returns a tracker for one list. The tracker defers nothing if the work budget
// might not suffice for all signatures, because each check would then affect the later anchors.
func newDeferralTracker(
	certificates, roots, intermediates []*certs.Certificate,
	workBudget *budget.Budget,
) deferralTracker {
	tracker := deferralTracker{map[certs.Name]map[trust.KeyID]bool{}, roots}
	cas := slices.Concat(roots, intermediates)
	for _, ca := range cas {
		if tracker.unusedKeysByCA[ca.Subject()] == nil {
			tracker.unusedKeysByCA[ca.Subject()] = map[trust.KeyID]bool{}
		}

		tracker.unusedKeysByCA[ca.Subject()][ca.CanonicalKeyID()] = true
	}

	var worstCaseWork budget.Work
	for _, c := range certificates {
		if c != nil {
			worstCaseWork += budget.Work(
				len(tracker.unusedKeysByCA[c.Issuer()]),
			) * (budget.CostPerElement + budget.CostPerSignature)
		}
	}

	if worstCaseWork >= workBudget.Remaining() {
		return deferralTracker{}
	}

	for _, ca := range cas {
		// One signature can verify under two such keys, in which case their order decides.
		if ca.SM2Key() == nil && len(tracker.unusedKeysByCA[ca.Subject()]) > 1 {
			delete(tracker.unusedKeysByCA, ca.Subject())
		}
	}

	return tracker
}

// recordPath records the path of an anchor that counts.
func (t deferralTracker) recordPath(path []*certs.Certificate) {
	if !path[0].IsCA && len(path) > 1 {
		delete(t.unusedKeysByCA[path[1].Subject()], path[1].CanonicalKeyID())
	}
}

// canDefer reports whether the acceptance of c depends only on its signature, and nothing else
// depends on that signature.
func (t deferralTracker) canDefer(c *certs.Certificate) bool {
	unusedKeys, isKnownCA := t.unusedKeysByCA[c.Issuer()]
	return isKnownCA &&
		len(unusedKeys) == 0 &&
		!c.IsCA &&
		certs.CheckPath([]*certs.Certificate{c}, certs.PathOptions{}) == nil &&
		!slices.ContainsFunc(t.roots, func(root *certs.Certificate) bool { return root.Digest() == c.Digest() })
}

// verifyDeferred verifies the signature that ComputeFindingsLazily deferred. It returns the CAs
// above c.
func (t *findingsTable) verifyDeferred(c *certs.Certificate, cas *caSet) ([]*certs.Certificate, error) {
	for _, chainIndex := range t.IssuingChains {
		if chain := cas.chains[chainIndex]; chain[0].Subject() == c.Issuer() && c.VerifiesUnder(chain[0]) {
			return chain, nil
		}
	}

	return nil, fmt.Errorf("%w: %w", certs.ErrNoPath, c.SignatureError())
}
