package list

import (
	"cmp"
	"iter"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A Selection is a set of anchors of one list. Making and narrowing it reads only the index. Its
// iterators load one anchor at a time, in list order. A Selection may have anchors that were not
// asked for, so callers check each one that they get.
type Selection struct {
	of *Indexed
	at []uint32 // ascending positions
}

// Select returns the anchors that have any of the terms. h may be nil.
func (h *Indexed) Select(terms ...Term) Selection {
	s := Selection{of: h}
	if t := h.table(); t != nil {
		for _, term := range terms {
			s.at = t.appendFound(s.at, term)
		}
	}

	if len(terms) > 1 {
		slices.Sort(s.at)
		s.at = slices.Compact(s.at)
	}

	return s
}

// Frequency returns how many anchors have a term, whether they count or not, in logarithmic time.
// h may be nil.
func (h *Indexed) Frequency(term Term) int {
	t := h.table()
	if t == nil {
		return 0
	}

	return t.first(term+positionMask+1) - t.first(term)
}

// Flagged returns the anchors that have any of the flags. h may be nil.
func (h *Indexed) Flagged(m Flags) Selection {
	s := Selection{of: h}
	if h.HasFlagged(m) {
		for at, flags := range h.table().flags {
			if flags&m != 0 {
				s.at = append(s.at, uint32(at))
			}
		}
	}

	return s
}

// HasFlagged reports in constant time whether Flagged would find an anchor.
func (h *Indexed) HasFlagged(m Flags) bool {
	t := h.table()
	return t != nil && t.anyFlags&m != 0
}

// Below returns the anchors that may have a CA in their path for which is holds. It loads the
// list's CAs.
func (h *Indexed) Below(is func(*certs.Certificate) bool) Selection {
	s := Selection{of: h}
	t := h.table()
	cas := h.authorities()
	if t == nil || !slices.ContainsFunc(cas.all, is) {
		return s
	}

	for at, n := range t.Of {
		if n == unverified || (n >= 0 && slices.ContainsFunc(cas.chains[n], is)) {
			s.at = append(s.at, uint32(at))
		}
	}

	return s
}

func (s Selection) keep(wanted func(t *table, at uint32) bool) Selection {
	kept := Selection{of: s.of}
	t := s.of.table()
	for _, at := range s.at {
		if t != nil && wanted(t, at) {
			kept.at = append(kept.at, at)
		}
	}

	return kept
}

// Flagged keeps the anchors that have any of the flags.
func (s Selection) Flagged(m Flags) Selection {
	return s.keep(func(t *table, at uint32) bool { return t.flags[at]&m != 0 })
}

// ListedBy keeps the anchors that had a status at a time.
func (s Selection) ListedBy(when trust.Time) Selection {
	return s.keep(func(t *table, at uint32) bool { return t.row(at).since <= when })
}

// With keeps the anchors that have any of the terms. Its cost does not grow with the number of
// other anchors that have them.
func (s Selection) With(terms ...Term) Selection {
	return s.keep(func(t *table, at uint32) bool {
		return slices.ContainsFunc(terms, func(term Term) bool { return t.has(at, term) })
	})
}

// Or adds the anchors of other, a selection of the same list.
func (s Selection) Or(other Selection) Selection {
	all := slices.Concat(s.at, other.at)
	slices.Sort(all)
	return Selection{s.of, slices.Compact(all)}
}

// Count returns how many of the anchors count. It loads only those whose signature FindLazily has
// left open, and only until it has found more than enough. It takes the remaining ones to count.
func (s Selection) Count(enough int) int {
	t := s.of.table()
	sure := 0
	open := 0
	for _, at := range s.at {
		switch {
		case t == nil || t.Of[at] == refused:
		case t.Of[at] != unverified:
			sure++
		case sure > enough:
			open++
		case s.of.item(at).anchored != nil:
			sure++
		}
	}

	return sure + open
}

// Anchors yields the anchors that count. The caller must not modify them.
func (s Selection) Anchors() iter.Seq[*Anchored] {
	return pick(s, func(n int32) bool { return n != refused }, func(x *item) *Anchored { return x.anchored })
}

// Refused yields the anchors that do not count. The caller must not modify them.
func (s Selection) Refused() iter.Seq[*RefusedAnchor] {
	return pick(s, func(n int32) bool { return n < 0 }, func(x *item) *RefusedAnchor { return x.refused })
}

// Entries yields the anchors as they are listed, whether they count or not. The caller must not
// modify them.
func (s Selection) Entries() iter.Seq[*Anchor] {
	return pick(s, func(int32) bool { return true }, func(x *item) *Anchor { return x.entry })
}

// pick loads the anchors whose outcome may fit, and yields their parts that are not nil. It ends if
// the list is damaged.
func pick[T any](s Selection, mayFit func(outcome int32) bool, part func(*item) *T) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for _, at := range s.at {
			t := s.of.table()
			if t == nil {
				return
			}

			if !mayFit(t.Of[at]) {
				continue
			}

			if found := part(s.of.item(at)); found != nil && !yield(found) {
				return
			}
		}
	}
}

// First returns the first value for which wanted holds, or nil. It loads no later one.
func First[T any](all iter.Seq[*T], wanted func(*T) bool) *T {
	for x := range all {
		if wanted(x) {
			return x
		}
	}

	return nil
}

// Ending yields the anchors that count and whose End is in [from, before), the earliest first.
func (s Selection) Ending(from, before trust.Time) iter.Seq[*Anchored] {
	ends := map[uint32]trust.Time{}
	sorted := s.keep(func(t *table, at uint32) bool {
		switch n := t.Of[at]; {
		case n >= 0:
			ends[at] = min(t.row(at).notAfter, t.Chains[n].End)
		case n == refused:
			return false
		default:
			a := s.of.item(at).anchored
			if a == nil {
				return false
			}

			ends[at] = a.End()
		}

		return from <= ends[at] && ends[at] < before
	})

	slices.SortStableFunc(sorted.at, func(a, b uint32) int { return cmp.Compare(ends[a], ends[b]) })
	return sorted.Anchors()
}
