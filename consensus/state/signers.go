package state

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// NoDifference is above every position.
const NoDifference = math.MaxUint64

// FirstDifference returns the first position at which next treats a signer of old differently, or
// NoDifference. Signers that old lacks are left out: none of their leaves counts under old, so the
// caller finds them among the uncounted ones.
func FirstDifference(old, next *list.Signers) uint64 {
	if old.Province != next.Province {
		return 0
	}

	counter := statuslog.ResumeCounter(next, nil)
	keys := make(map[string][]list.KeySpan, len(next.Authorities))
	for _, a := range next.Authorities {
		keys[a.Code] = a.Keys
	}

	first := firstKeyDifference(old.OperatorKeys, next.OperatorKeys)
	for _, a := range old.Authorities {
		if a.OperatorMaySign && !counter.CanOperatorSign(a.Code) {
			return 0
		}

		first = min(first, firstKeyDifference(a.Keys, keys[a.Code]))
	}

	return first
}

// firstKeyDifference is FirstDifference for the keys of one authority or of the operator.
func firstKeyDifference(old, next []list.KeySpan) uint64 {
	first := uint64(NoDifference)
	after := boundariesOf(next)
	uncompared := boundariesOf(old)
	for _, span := range old {
		id := span.ID
		before := uncompared[id]
		if before == nil {
			continue // an earlier span has the same key
		}

		delete(uncompared, id)
		if after[id] == nil { // even a leaf outside the spans gets another reason
			return 0
		}

		first = min(first, before.firstDifference(after[id]))
	}

	return first
}

// boundaries holds, by position, how many spans of one key begin there minus how many end there.
type boundaries map[uint64]int

func boundariesOf(spans []list.KeySpan) map[trust.KeyID]boundaries {
	byKey := map[trust.KeyID]boundaries{}
	for _, s := range spans {
		if byKey[s.ID] == nil {
			byKey[s.ID] = boundaries{}
		}

		byKey[s.ID][s.From]++
		if s.Until != nil {
			byKey[s.ID][max(s.From, *s.Until)]--
		}
	}

	return byKey
}

// firstDifference returns the first position that lies in a span of only one of b and other.
func (b boundaries) firstDifference(other boundaries) uint64 {
	positions := slices.Concat(slices.Sorted(maps.Keys(b)), slices.Sorted(maps.Keys(other)))
	slices.Sort(positions)

	var open, otherOpen int
	for _, position := range slices.Compact(positions) {
		open += b[position]
		otherOpen += other[position]
		if (open > 0) != (otherOpen > 0) {
			return position
		}
	}

	return NoDifference
}

// differenceFrom is FirstDifference between a stored trust list and next. It returns 0 if that list
// is not stored.
func (s logStore) differenceFrom(r store.Reader, stored trust.Digest, next *list.Signers) (uint64, error) {
	facts, err := StoredFacts(r, s.code)
	if err != nil {
		return 0, err
	}

	if facts != nil && facts.Summary.Digest == stored { // the list in force need not be parsed
		old, err := facts.signers()
		if err != nil {
			return 0, err
		}

		return FirstDifference(old, next), nil
	}

	d, err := loadDocument(r, store.ListKey(s.code, stored), ReadList)
	if err != nil || d == nil {
		return 0, err
	}

	return FirstDifference(d.Signers(), next), nil
}

func (f *Facts) signers() (*list.Signers, error) {
	s := new(list.Signers)
	if err := decode(f.Signers, s); err != nil {
		return nil, fmt.Errorf("reading the status signers of %s: %w", f.Summary.Province, err)
	}

	return s, nil
}
