package list

import (
	"cmp"
	"iter"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A Selection is a set of anchors of one list. Creating and narrowing a Selection reads only the
// index. Its iterators load one anchor at a time, in list order. A Selection may contain false
// positives, so callers must check each anchor that it yields.
type Selection struct {
	trustList *Indexed
	positions []uint32 // ascending
}

// Select returns the anchors that have any of the terms. h may be nil.
func (h *Indexed) Select(terms ...Term) Selection {
	s := Selection{trustList: h}
	if t := h.loadTable(); t != nil {
		for _, term := range terms {
			s.positions = t.appendMatches(s.positions, term)
		}
	}

	if len(terms) > 1 {
		slices.Sort(s.positions)
		s.positions = slices.Compact(s.positions)
	}

	return s
}

// CountWithTerm returns how many anchors have a term, whether they count or not, in logarithmic
// time. h may be nil.
func (h *Indexed) CountWithTerm(term Term) int {
	t := h.loadTable()
	if t == nil {
		return 0
	}

	return t.lowerBound(term+positionMask+1) - t.lowerBound(term)
}

// SelectByFlags returns the anchors that have any of the flags. h may be nil.
func (h *Indexed) SelectByFlags(mask Flags) Selection {
	s := Selection{trustList: h}
	if h.HasAnyFlag(mask) {
		for pos, flags := range h.loadTable().flags {
			if flags&mask != 0 {
				s.positions = append(s.positions, uint32(pos))
			}
		}
	}

	return s
}

// HasAnyFlag reports in constant time whether SelectByFlags would find an anchor.
func (h *Indexed) HasAnyFlag(mask Flags) bool {
	t := h.loadTable()
	return t != nil && t.flagUnion&mask != 0
}

// SelectUnderCA returns the anchors whose path may contain a CA that satisfies match. It loads the
// list's CAs.
func (h *Indexed) SelectUnderCA(match func(*certs.Certificate) bool) Selection {
	s := Selection{trustList: h}
	t := h.loadTable()
	cas := h.loadCAs()
	if t == nil || !slices.ContainsFunc(cas.certificates, match) {
		return s
	}

	for pos, outcome := range t.ByAnchor {
		if outcome != outcomeRefused && slices.ContainsFunc(cas.chains[outcome], match) {
			s.positions = append(s.positions, uint32(pos))
		}
	}

	return s
}

func (s Selection) filter(keep func(t *findingsTable, pos uint32) bool) Selection {
	result := Selection{trustList: s.trustList}
	t := s.trustList.loadTable()
	for _, pos := range s.positions {
		if t != nil && keep(t, pos) {
			result.positions = append(result.positions, pos)
		}
	}

	return result
}

// WithFlags keeps the anchors that have any of the flags.
func (s Selection) WithFlags(mask Flags) Selection {
	return s.filter(func(t *findingsTable, pos uint32) bool { return t.flags[pos]&mask != 0 })
}

// ListedAsOf keeps the anchors that already had a status at the time asOf.
func (s Selection) ListedAsOf(asOf trust.Time) Selection {
	return s.filter(func(t *findingsTable, pos uint32) bool { return t.rowAt(pos).listedAt <= asOf })
}

// WithTerms keeps the anchors that have any of the terms. Its cost does not grow with the number of
// other anchors that have them.
func (s Selection) WithTerms(terms ...Term) Selection {
	return s.filter(func(t *findingsTable, pos uint32) bool {
		return slices.ContainsFunc(terms, func(term Term) bool { return t.hasTerm(pos, term) })
	})
}

// Union adds the anchors of other, a selection of the same list.
func (s Selection) Union(other Selection) Selection {
	positions := slices.Concat(s.positions, other.positions)
	slices.Sort(positions)
	return Selection{s.trustList, slices.Compact(positions)}
}

// CountAccepted returns the number of accepted anchors in s. It does not load them.
func (s Selection) CountAccepted() int {
	t := s.trustList.loadTable()
	if t == nil {
		return 0
	}

	count := 0
	for _, pos := range s.positions {
		if t.ByAnchor[pos] != outcomeRefused {
			count++
		}
	}

	return count
}

func isAccepted(outcome int32) bool { return outcome != outcomeRefused }

// Anchors yields the anchors that count, except for UnreadableAnchors. The caller must not modify
// them.
func (s Selection) Anchors() iter.Seq[*AcceptedAnchor] {
	return iterateAnchors(s, isAccepted, func(x *parsedAnchor) *AcceptedAnchor { return x.acceptedAnchor })
}

// UnreadableAnchors yields the anchors that a different release accepted, but whose certificate or
// CAs this build cannot parse. It loads as much as Anchors. The caller must not modify them.
func (s Selection) UnreadableAnchors() iter.Seq[*RefusedAnchor] {
	return iterateAnchors(s, isAccepted, func(x *parsedAnchor) *RefusedAnchor { return x.refusedAnchor })
}

// AcceptedEntries yields the entries of both Anchors and UnreadableAnchors. Use it for questions
// that need no certificate. The caller must not modify the entries.
func (s Selection) AcceptedEntries() iter.Seq[*Anchor] {
	return iterateAnchors(s, isAccepted, func(x *parsedAnchor) *Anchor { return x.entry })
}

// RefusedAnchors yields the anchors that do not count. The caller must not modify them.
func (s Selection) RefusedAnchors() iter.Seq[*RefusedAnchor] {
	return iterateAnchors(
		s,
		func(outcome int32) bool { return outcome < 0 },
		func(x *parsedAnchor) *RefusedAnchor { return x.refusedAnchor },
	)
}

// Entries yields the anchors as they are listed, whether they count or not. The caller must not
// modify them.
func (s Selection) Entries() iter.Seq[*Anchor] {
	return iterateAnchors(s, func(int32) bool { return true }, func(x *parsedAnchor) *Anchor { return x.entry })
}

// iterateAnchors loads each anchor whose outcome satisfies mayMatch, and yields the result of
// extract unless it is nil. It stops if the list is corrupt.
func iterateAnchors[T any](
	s Selection,
	mayMatch func(outcome int32) bool,
	extract func(*parsedAnchor) *T,
) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for _, pos := range s.positions {
			t := s.trustList.loadTable()
			if t == nil {
				return
			}

			if !mayMatch(t.ByAnchor[pos]) {
				continue
			}

			if value := extract(s.trustList.anchorAt(pos)); value != nil && !yield(value) {
				return
			}
		}
	}
}

// FindFirst returns the first value that satisfies match, or nil. It does not load any later value.
func FindFirst[T any](values iter.Seq[*T], match func(*T) bool) *T {
	for x := range values {
		if match(x) {
			return x
		}
	}

	return nil
}

// ExpiringBetween yields the accepted anchors that expire in [startTime, endTime), earliest first.
func (s Selection) ExpiringBetween(startTime, endTime trust.Time) iter.Seq[*AcceptedAnchor] {
	return s.sortedByExpiry(startTime, endTime).Anchors()
}

// sortedByExpiry returns the anchors of ExpiringBetween. Unlike in other selections, their positions
// do not ascend.
func (s Selection) sortedByExpiry(startTime, endTime trust.Time) Selection {
	expiryByPos := map[uint32]trust.Time{}
	selection := s.filter(func(t *findingsTable, pos uint32) bool {
		switch outcome := t.ByAnchor[pos]; {
		case outcome >= 0:
			expiryByPos[pos] = min(t.rowAt(pos).notAfter, t.Chains[outcome].ExpiresAt)
		case outcome == outcomeRefused:
			return false
		default:
			a := s.trustList.anchorAt(pos).acceptedAnchor
			if a == nil {
				return false
			}

			expiryByPos[pos] = a.ExpiresAt()
		}

		return startTime <= expiryByPos[pos] && expiryByPos[pos] < endTime
	})

	slices.SortStableFunc(
		selection.positions,
		func(a, b uint32) int { return cmp.Compare(expiryByPos[a], expiryByPos[b]) },
	)
	return selection
}
