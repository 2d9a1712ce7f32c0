package list

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Parsing the certificates of a large list takes longer than everything else except their
// signatures, and most of them need not be parsed again. Take the unchanged end entities that had
// the same chain in the accepted list, starting at an SM2 key. No other key verifies their
// signatures, and a path above its first CA does not depend on the end entity. So under the same
// national entry and roots they all get the same chain again, whichever CAs the new list has. The
// first of them is evaluated as the representative of the others, whose index entries are copied.

// representedAnchors holds the anchors of a list that have a representative.
type representedAnchors struct {
	prevTable              *findingsTable
	byPos                  []representedAnchor
	representativesByChain map[int32]uint32 // by the outcome in prevTable
}

func newRepresentedAnchors(prevTable *findingsTable, anchorCount int) *representedAnchors {
	return &representedAnchors{
		prevTable:              prevTable,
		byPos:                  make([]representedAnchor, anchorCount),
		representativesByChain: map[int32]uint32{},
	}
}

type representedAnchor struct {
	isRepresented  bool
	representative uint32 // an earlier position in the new list
	prevPos        uint32
}

// has reports whether the anchor at pos has a representative. r may be nil.
func (r *representedAnchors) has(pos int) bool { return r != nil && r.byPos[pos].isRepresented }

// isEndEntity reports whether an accepted anchor with these flags is an end entity.
func (f Flags) isEndEntity() bool { return f&(FlagDirectSigner|FlagCoveringCA) == FlagDirectSigner }

// evaluateRepresentatives evaluates the anchors that have no representative. It returns nil if ctx
// is done, or if a full evaluation is needed: a representative is refused, or the budget might run
// out.
func (c *Comparison) evaluateRepresentatives(
	ctx context.Context,
	nationalEntry *national.Province,
	roots []*certs.Certificate,
) *Evaluated {
	evaluated := evaluate(c.doc, nationalEntry, roots, evaluationOptions{
		workBudget:   budget.New(c.maxWork, ctx.Done()),
		knownSigners: c.knownSigners,
		represented:  c.represented,
	})
	isTooCostly := func(a RefusedAnchor) bool { return a.Code == trust.TooCostly }
	if evaluated == nil || slices.ContainsFunc(evaluated.RefusedAnchors, isTooCostly) {
		return nil
	}

	return evaluated
}

// chargeWorstCase charges the most that the represented anchors could cost in a full evaluation:
// one signature for each key of their issuer's name.
func (r *representedAnchors) chargeWorstCase(certificates, cas []*certs.Certificate, b *budget.Budget) error {
	keysByName := groupKeysByName(cas)
	for _, a := range r.byPos {
		if !a.isRepresented {
			continue
		}

		representative := certificates[a.representative]
		if representative == nil {
			continue // it will be refused
		}

		keyCount := len(keysByName[representative.Issuer()])
		if err := b.Charge(keyCount, budget.CostPerElement+budget.CostPerSignature); err != nil {
			return err
		}
	}

	return nil
}

// groupKeysByName returns the distinct keys of each CA.
func groupKeysByName(cas []*certs.Certificate) map[certs.Name]map[trust.KeyID]bool {
	keysByName := map[certs.Name]map[trust.KeyID]bool{}
	for _, ca := range cas {
		if keysByName[ca.Subject()] == nil {
			keysByName[ca.Subject()] = map[trust.KeyID]bool{}
		}

		keysByName[ca.Subject()][ca.CanonicalKeyID()] = true
	}

	return keysByName
}

// rowAt returns the index row of the represented anchor at pos in l, without its span.
func (r *representedAnchors) rowAt(pos int, l *List) indexRow {
	row := r.prevTable.rowAt(r.byPos[pos].prevPos)
	row.flags &^= FlagExpiryMonitored
	if l.Anchors[pos].isExpiryMonitored(row.notAfter, l.Issued) {
		row.flags |= FlagExpiryMonitored
	}

	return row
}

// copyTerms returns the terms of the represented anchors at their new positions. It omits those of
// ByCodeType, which depend on the earlier anchors. r may be nil.
func (r *representedAnchors) copyTerms() []Term {
	if r == nil {
		return nil
	}

	newPositions := slices.Repeat([]int32{-1}, len(r.prevTable.ByAnchor))
	for pos, a := range r.byPos {
		if a.isRepresented {
			newPositions[a.prevPos] = int32(pos)
		}
	}

	codeTypeKind := ByCodeType("").kind()
	termCount := len(r.prevTable.terms) / termSize
	terms := make([]Term, 0, termCount)
	for i := range termCount {
		t := r.prevTable.termAt(i)
		if pos := newPositions[t&positionMask]; pos >= 0 && t.kind() != codeTypeKind {
			terms = append(terms, t&^positionMask|Term(pos))
		}
	}

	return terms
}
