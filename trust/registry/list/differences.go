package list

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A cluster may have committed findings that a different release computed, and releases may read
// certificates differently. This file tells such findings from corrupt ones. See decision 0012.

// certificateFlags are the flags that indexFlags sets only if it has a parsed certificate.
const certificateFlags = FlagDirectSigner | FlagCoveringCA | FlagHasCRLs | FlagNoStatusCoverage |
	FlagExpiryMonitored | FlagCompromised

// dependsOnCertificate reports whether the index has terms of this kind only for anchors whose
// certificate was parsed.
func (t Term) dependsOnCertificate() bool {
	switch t.kind() {
	case ByID("").kind(), ByAuthority("").kind(), ByCertificate([32]byte{}).kind(), ByType("").kind(),
		ByCodeType("").kind():
		return false
	}

	return true
}

// DifferingAnchors compares stored findings about d with those that this build has computed from
// the same inputs. It returns the IDs of the anchors whose certificates were evaluated differently,
// in list order. An error means that the stored findings are corrupt: they cannot be decoded, or
// differ in something that does not depend on certificates.
func (d *Document) DifferingAnchors(stored, recomputed *Findings) (ids []string, _ error) {
	mismatchErr := stored.CheckEqual(recomputed)
	if mismatchErr == nil {
		return nil, nil
	}

	storedTable, err := stored.decodeTable()
	if err != nil {
		return nil, err
	}

	recomputedTable, err := recomputed.decodeTable()
	if err != nil {
		return nil, err
	}

	if stored.ListKeysRevoked != recomputed.ListKeysRevoked {
		return nil, mismatchErr
	}

	differs, err := storedTable.index.compare(&recomputedTable.index)
	if err != nil {
		return nil, err
	}

	storedTable.markDifferentOutcomes(&recomputedTable.outcomes, differs)
	for pos := range differs {
		if differs[pos] {
			ids = append(ids, strings.Clone(d.Anchors[pos].ID))
		}
	}

	if len(ids) == 0 {
		return nil, mismatchErr
	}

	return ids, nil
}

// compare reports for each anchor whether two indexes describe its certificate differently. Any
// other difference is an error.
func (x *index) compare(other *index) (differs []bool, _ error) {
	if len(x.rows) != len(other.rows) || !bytes.Equal(x.headerJSON, other.headerJSON) {
		return nil, errors.New("the index does not match the list")
	}

	differs = make([]bool, len(x.rows)/rowSize)
	for pos := range uint32(len(differs)) {
		row := x.rowAt(pos)
		otherRow := other.rowAt(pos)
		if row.withoutCertificate() != otherRow.withoutCertificate() {
			return nil, fmt.Errorf("the index does not match anchor %d", pos)
		}

		differs[pos] = row != otherRow
	}

	for _, term := range slices.Concat(x.termsNotIn(other), other.termsNotIn(x)) {
		if !term.dependsOnCertificate() {
			return nil, fmt.Errorf("the index does not match anchor %d", term&positionMask)
		}

		differs[term&positionMask] = true
	}

	return differs, nil
}

func (r indexRow) withoutCertificate() indexRow {
	r.flags &^= certificateFlags
	r.notAfter = 0
	return r
}

// termsNotIn returns the terms of x, with their positions, that other does not have.
func (x *index) termsNotIn(other *index) (terms []Term) {
	for i := range len(x.terms) / termSize {
		if term := x.termAt(i); !other.hasTerm(uint32(term&positionMask), term) {
			terms = append(terms, term)
		}
	}

	return terms
}

// markDifferentOutcomes sets differs for each anchor that has a different outcome in other.
func (o *outcomes) markDifferentOutcomes(other *outcomes, differs []bool) {
	refusedCABalance := map[uint32]int{}
	for _, pos := range o.RefusedCAs {
		refusedCABalance[pos]++
	}

	for _, pos := range other.RefusedCAs {
		refusedCABalance[pos]--
	}

	for pos := range uint32(len(differs)) {
		if refusedCABalance[pos] != 0 || !o.hasSameOutcome(other, pos) {
			differs[pos] = true
		}
	}
}

func (o *outcomes) hasSameOutcome(other *outcomes, pos uint32) bool {
	outcome := o.ByAnchor[pos]
	otherOutcome := other.ByAnchor[pos]
	if outcome == outcomeRefused || otherOutcome == outcomeRefused {
		return outcome == otherOutcome && o.refusalAt(pos).Code == other.refusalAt(pos).Code
	}

	chain := o.Chains[outcome]
	otherChain := other.Chains[otherOutcome]
	return chain.ExpiresAt == otherChain.ExpiresAt && slices.Equal(chain.Certificates, otherChain.Certificates)
}

// SetDifferingAnchors records the result of Document.DifferingAnchors for h's findings, which stay
// in use. A later evaluation then reuses nothing from those findings.
func (h *Indexed) SetDifferingAnchors(ids []string) { h.differingAnchors.Store(&ids) }

// DifferingAnchors returns the argument of SetDifferingAnchors, or nil if the findings have not been
// compared yet. The caller must not modify the result. h may be nil.
func (h *Indexed) DifferingAnchors() []string {
	if h == nil {
		return nil
	}

	if ids := h.differingAnchors.Load(); ids != nil {
		return *ids
	}

	return nil
}

// HasUnreadableAnchors reports whether any anchor that was loaded so far is unreadable. See
// Selection.UnreadableAnchors. h may be nil.
func (h *Indexed) HasUnreadableAnchors() bool { return h != nil && h.hasUnreadableAnchors.Load() }

// isEvaluatedDifferently reports whether this build is known to disagree with h's findings.
func (h *Indexed) isEvaluatedDifferently() bool {
	return len(h.DifferingAnchors()) > 0 || h.HasUnreadableAnchors()
}
