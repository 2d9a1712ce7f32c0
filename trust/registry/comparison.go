package registry

import "github.com/hutong-project/hutong/trust"

// A ListComparison compares the national list that a province's newest head names with the one in
// force here. It does not affect verdicts: a province can be fresh and still be missing the list
// that suspends a compromised province.
type ListComparison string

// The results of the comparison.
const (
	ListSame    ListComparison = "same"
	ListOlder   ListComparison = "older"
	ListNewer   ListComparison = "newer"
	ListRival   ListComparison = "rival"   // the same number with different content
	ListUnknown ListComparison = "unknown" // there is no head
)

// CompareNationalList returns the number of the national list that p's head names, or 0, and how
// that list compares with v's.
func (v *View) CompareNationalList(p *Province) (uint64, ListComparison) {
	if p.Head == nil || v.National == nil {
		return 0, ListUnknown
	}

	switch listRef := p.Head.NationalList; {
	case listRef.Sequence < v.National.Sequence:
		return listRef.Sequence, ListOlder
	case listRef.Sequence > v.National.Sequence:
		return listRef.Sequence, ListNewer
	case listRef.Digest != v.National.Digest:
		return listRef.Sequence, ListRival
	}

	return v.National.Sequence, ListSame
}

// ProvinceDataAge returns the age of p's trust list and head at now. Unlike Age, it ignores the
// national list's age and the state of this cluster, for which p is not to blame. v must have a
// national list, and p an entry in it.
func (v *View) ProvinceDataAge(p *Province, now trust.Time) Age {
	return p.dataAge(v.National.Policy, now)
}
