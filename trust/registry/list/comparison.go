package list

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Comparison relates a list to an accepted list of the same province, so that the work for the
// anchors that they share is not repeated. A new list usually changes a few of many thousand.
type Comparison struct {
	doc     *Document
	maxWork budget.Work // maxEvaluationWork, except in tests
	// changedPart is the accepted list with only those anchors that doc has changed or removed.
	changedPart *Document
	// knownSigners has, for each anchor of doc, the key that signed the same end entity in the
	// accepted list, or zero.
	knownSigners []trust.KeyID

	prevInputDigest trust.Digest
	represented     *representedAnchors // valid only under prevInputDigest
}

// CompareWith compares d with prev, byte by byte. It parses only the anchors of prev that differ,
// and its CAs. An error means that prev is corrupt.
func (d *Document) CompareWith(prev *Indexed) (*Comparison, error) {
	table := prev.loadTable()
	if table == nil {
		return nil, prev.CorruptionErr()
	}

	comparison, err := d.compareWith(prev, table)
	prev.recordLoadErr(err)
	return comparison, prev.CorruptionErr()
}

func (d *Document) compareWith(prev *Indexed, table *findingsTable) (*Comparison, error) {
	payload, err := prev.readPayload()
	if err != nil {
		return nil, err
	}

	cas, err := table.readCAs(payload, prev.roots)
	if err != nil {
		return nil, err
	}

	c := &Comparison{
		doc:             d,
		maxWork:         maxEvaluationWork,
		changedPart:     &Document{List: *prev.WithoutAnchors(), Digest: prev.Digest},
		knownSigners:    make([]trust.KeyID, len(d.Anchors)),
		prevInputDigest: prev.InputDigest,
		represented:     newRepresentedAnchors(table, len(d.Anchors)),
	}
	c.changedPart.Anchors = nil

	mayReuseOutcomes := !prev.isEvaluatedDifferently()
	matcher := anchorMatcher{doc: d}
	for oldPos := range table.ByAnchor {
		old, newPos, err := matcher.match(table.anchorJSON(payload, uint32(oldPos)))
		if err != nil {
			return nil, fmt.Errorf("reading anchor %d: %w", oldPos, err)
		}

		isUnchanged := newPos >= 0 && old == &d.Anchors[newPos]
		if !isUnchanged {
			c.changedPart.Anchors = append(c.changedPart.Anchors, *old)
		}

		if mayReuseOutcomes && newPos >= 0 && bytes.Equal(old.Certificate, d.Anchors[newPos].Certificate) {
			c.reuseOutcome(cas, oldPos, newPos, isUnchanged)
		}
	}

	return c, nil
}

// reuseOutcome records what the accepted list, whose CAs are cas, shows about a certificate that
// both lists have. If mayShareChain is false, the anchor neither has nor is a representative.
func (c *Comparison) reuseOutcome(cas *caSet, oldPos, newPos int, mayShareChain bool) {
	table := c.represented.prevTable
	outcome := table.ByAnchor[oldPos]
	if outcome < 0 || !table.flags[oldPos].isEndEntity() || len(cas.chains[outcome]) == 0 {
		return
	}

	issuer := cas.chains[outcome][0]
	c.knownSigners[newPos] = issuer.CanonicalKeyID()
	if !mayShareChain || issuer.SM2Key() == nil {
		return
	}

	if representative, ok := c.represented.representativesByChain[outcome]; ok {
		c.represented.byPos[newPos] = representedAnchor{true, representative, uint32(oldPos)}
	} else {
		c.represented.representativesByChain[outcome] = uint32(newPos)
	}
}

// anchorJSON returns the part of the list's payload that holds the anchor at pos.
func (t *findingsTable) anchorJSON(payload []byte, pos uint32) []byte {
	row := t.rowAt(pos)
	return payload[min(row.Start, len(payload)):min(row.End, len(payload))]
}

// readCAs is resolveCAs for a caller that has the list's payload.
func (t *findingsTable) readCAs(payload []byte, roots []*certs.Certificate) (*caSet, error) {
	return t.resolveCAs(roots, func(pos uint32) (*certs.Certificate, error) {
		var a Anchor
		if err := strictjson.Unmarshal(t.anchorJSON(payload, pos), &a); err != nil {
			return nil, fmt.Errorf("reading anchor %d: %w", pos, err)
		}

		return a.parseCertificateOrNil(), nil
	})
}

// An anchorMatcher finds the anchors of another list in doc. Both lists ascend by ID, so an
// unchanged anchor is usually the one after the last match.
type anchorMatcher struct {
	doc     *Document
	nextPos int
}

// match returns the anchor that anchorJSON encodes, and the position of its ID in doc, or -1. If doc
// has the same bytes at the expected position, it returns doc's anchor and parses nothing.
func (m *anchorMatcher) match(anchorJSON []byte) (_ *Anchor, pos int, _ error) {
	anchors := m.doc.Anchors
	if pos = m.nextPos; pos < len(anchors) && bytes.Equal(anchorJSON, m.doc.anchorJSON(pos)) {
		m.nextPos++
		return &anchors[pos], pos, nil
	}

	anchor := new(Anchor)
	if err := strictjson.Unmarshal(anchorJSON, anchor); err != nil {
		return nil, 0, err
	}

	pos, isListed := slices.BinarySearchFunc(anchors, anchor.ID, func(a Anchor, id string) int {
		return cmp.Compare(a.ID, id)
	})
	if !isListed {
		m.nextPos = pos
		return anchor, -1, nil
	}

	m.nextPos = pos + 1
	return anchor, pos, nil
}

// ReadSimilar parses a compressed list that a cluster has accepted, and does not validate it again.
// It parses only the anchors that d does not have; the others share their memory with d.
func (d *Document) ReadSimilar(compressed []byte) (*List, error) {
	envelope, err := Decompress(compressed)
	if err != nil {
		return nil, err
	}

	payload := envelope.Payload
	spans, err := strictjson.ItemSpans(payload, "anchors")
	if err != nil {
		return nil, err
	}

	headerJSON := payload
	if len(spans) > 0 {
		headerJSON = slices.Concat(payload[:spans[0].Start], payload[spans[len(spans)-1].End:])
	}

	l := new(List)
	if err := strictjson.Unmarshal(headerJSON, l); err != nil {
		return nil, err
	}

	l.Anchors = make([]Anchor, len(spans))
	matcher := anchorMatcher{doc: d}
	for pos, span := range spans {
		anchor, _, err := matcher.match(payload[span.Start:span.End])
		if err != nil {
			return nil, fmt.Errorf("reading anchor %d: %w", pos, err)
		}

		l.Anchors[pos] = *anchor
	}

	return l, nil
}

// CheckKeepsHistory is Document.CheckKeepsHistory for the two lists.
func (c *Comparison) CheckKeepsHistory() error { return c.doc.CheckKeepsHistory(c.changedPart) }

// ComputeFindings returns the same bytes as the function ComputeFindings, but does not verify the
// signatures of end entities that were verified for the accepted list. Whether a key signed a
// certificate does not depend on the national list, so that may have changed too.
// It fails only when ctx is done, and then returns the cause.
func (c *Comparison) ComputeFindings(
	ctx context.Context,
	nationalEntry *national.Province,
	roots []*certs.Certificate,
) (Findings, error) {
	var evaluated *Evaluated
	if InputDigest(nationalEntry, roots) == c.prevInputDigest {
		evaluated = c.evaluateRepresentatives(ctx, nationalEntry, roots)
	}

	if evaluated == nil {
		options := evaluationOptions{workBudget: budget.New(c.maxWork, ctx.Done()), knownSigners: c.knownSigners}
		evaluated = evaluate(c.doc, nationalEntry, roots, options)
	}

	if err := context.Cause(ctx); err != nil {
		return Findings{}, err
	}

	return evaluated.buildFindings(nationalEntry), nil
}
