package list

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// FindingsUnderRoots returns the list's findings after a change of the national roots, without
// their index (see Findings.WithoutIndex). They equal those of ComputeFindings, but most end
// entities are not parsed.
//
// The roots affect an end entity only through its CAs, unless it is a root itself. So the accepted
// end entities that share a chain have one representative, as they do in a Comparison. All other
// anchors are evaluated again. If a different release computed the stored findings, its acceptance
// of a represented anchor stays in force.
//
// It reports false if ctx is done or the caller must evaluate the whole list: nationalEntry has
// changed too, a representative has lost its path, the budget might run out, a part of the list
// cannot be read, or this build is known to evaluate the list differently.
func (h *Indexed) FindingsUnderRoots(
	ctx context.Context,
	nationalEntry *national.Province,
	roots []*certs.Certificate,
) (Findings, bool) {
	return h.findingsUnderRoots(ctx, nationalEntry, roots, maxEvaluationWork)
}

func (h *Indexed) findingsUnderRoots(
	ctx context.Context,
	nationalEntry *national.Province,
	roots []*certs.Certificate,
	maxWork budget.Work,
) (Findings, bool) {
	table := h.loadTable()
	if table == nil || h.isEvaluatedDifferently() || InputDigest(nationalEntry, h.roots) != h.InputDigest {
		return Findings{}, false
	}

	comparison, err := h.selectRepresentatives(table, roots)
	if err != nil {
		return Findings{}, false // the full evaluation reports corruption
	}

	comparison.maxWork = maxWork
	evaluated := comparison.evaluateRepresentatives(ctx, nationalEntry, roots)
	if evaluated == nil {
		return Findings{}, false
	}

	anchorOutcomes, certificates := evaluated.buildOutcomes()
	for pos, cert := range certificates {
		if cert != nil && !comparison.represented.has(pos) && !table.hasTerm(uint32(pos), BySerial(cert)) {
			return Findings{}, false // the release that built the index could not parse this certificate
		}
	}

	return Findings{
		Version:         FindingsVersion,
		InputDigest:     InputDigest(nationalEntry, roots),
		ListKeysRevoked: h.ListKeysRevoked, // neither the keys nor the signatures have changed
		AcceptedCount:   uint64(len(evaluated.Anchors)),
		RefusedCount:    uint64(len(evaluated.RefusedAnchors)),
		Outcomes:        anchorOutcomes.encode(),
	}, true
}

// selectRepresentatives compares the list with itself under new roots. The result serves only for
// evaluateRepresentatives, because the represented anchors of its document are empty.
func (h *Indexed) selectRepresentatives(table *findingsTable, roots []*certs.Certificate) (*Comparison, error) {
	payload, err := h.readPayload()
	if err != nil {
		return nil, err
	}

	cas, err := table.readCAs(payload, h.roots)
	if err != nil {
		return nil, err
	}

	mayBeRoot := map[uint32]bool{}
	for _, root := range roots {
		keyID := root.KeyID()
		for _, pos := range table.appendMatches(nil, ByKey(keyID[:])) {
			mayBeRoot[pos] = true
		}
	}

	anchorCount := len(table.ByAnchor)
	c := &Comparison{
		doc:          &Document{List: List{Anchors: make([]Anchor, anchorCount)}},
		knownSigners: make([]trust.KeyID, anchorCount),
		represented:  newRepresentedAnchors(table, anchorCount),
	}
	for pos := range anchorCount {
		c.reuseOutcome(cas, pos, pos, !mayBeRoot[uint32(pos)])
		if c.represented.has(pos) {
			continue
		}

		if err := strictjson.Unmarshal(table.anchorJSON(payload, uint32(pos)), &c.doc.Anchors[pos]); err != nil {
			return nil, fmt.Errorf("reading anchor %d: %w", pos, err)
		}
	}

	return c, nil
}
