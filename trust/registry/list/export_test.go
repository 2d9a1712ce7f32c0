package list

import (
	"context"
	"slices"
	"sort"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// For tests that count the work.
const EvaluateWork = maxEvaluationWork

func EvaluateWithin(d *Document, entry *national.Province, roots []*certs.Certificate, work *budget.Budget) *Evaluated {
	return evaluate(d, entry, roots, evaluationOptions{workBudget: work})
}

// AssumeSigner makes e believe that it has verified the signature of signer on a certificate.
func (e *Evaluator) AssumeSigner(cert, signer *certs.Certificate) {
	e.signersByCert[cert] = signer.CanonicalKeyID()
}

// EvaluationCount counts the lists that e has really evaluated.
func (e *Evaluator) EvaluationCount() int { return len(e.evaluations) }

// SignerCount counts the certificates whose signer e remembers.
func (e *Evaluator) SignerCount() int { return len(e.signersByCert) }

// CachedCount counts the parsed anchors of h.
func (h *Indexed) CachedCount() (n int) {
	for at := range h.loadTable().slots {
		if h.decodedTable.slots[at].Load() != nil {
			n++
		}
	}

	return n
}

// AddCollidingTerm gives the anchor at a position another term, as a collision of the hash would.
func (h *Indexed) AddCollidingTerm(at int, t Term) {
	x := &h.loadTable().index
	t |= Term(at)
	i := sort.Search(len(x.terms)/termSize, func(i int) bool { return x.termAt(i) >= t })
	x.terms = slices.Insert(slices.Clone(x.terms), i*termSize, byteOrder.AppendUint64(nil, uint64(t))...)
}

// SetMaxWork replaces the work budget of a comparison.
func (c *Comparison) SetMaxWork(work budget.Work) { c.maxWork = work }

// UsesRepresentatives reports whether ComputeFindings leaves some certificates unparsed.
func (c *Comparison) UsesRepresentatives(entry *national.Province, roots []*certs.Certificate) bool {
	evaluated := c.evaluateRepresentatives(context.Background(), entry, roots)
	return evaluated != nil && InputDigest(entry, roots) == c.prevInputDigest &&
		slices.ContainsFunc(c.represented.byPos, func(a representedAnchor) bool { return a.isRepresented })
}

// FindingsWithin is ComputeFindings with a different work budget.
func FindingsWithin(d *Document, entry *national.Province, roots []*certs.Certificate, work budget.Work) Findings {
	return EvaluateWithin(d, entry, roots, budget.New(work, nil)).buildFindings(entry)
}

// FindingsUnderRootsWithin is Indexed.FindingsUnderRoots with a different work budget.
var FindingsUnderRootsWithin = (*Indexed).findingsUnderRoots
