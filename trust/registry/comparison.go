package registry

import "github.com/hutong-project/hutong/trust"

// A ListComparison compares the national list that a province's newest head names with the one in force
// here. It changes no verdict: a province can be fresh and still lack the list that suspends a thief.
type ListComparison string

// The results of the comparison.
const (
	ListSame    ListComparison = "same"
	ListOlder   ListComparison = "older"
	ListNewer   ListComparison = "newer"
	ListRival   ListComparison = "rival"   // the same number with other content
	ListUnknown ListComparison = "unknown" // there is no head
)

// CompareNationalList returns the number of the national list that p's head names, or 0, and how
// that list compares with v's.
func (v *View) CompareNationalList(p *Province) (uint64, ListComparison) {
	if p.Head == nil || v.National == nil {
		return 0, ListUnknown
	}

	switch named := p.Head.NationalList; {
	case named.Sequence < v.National.Sequence:
		return named.Sequence, ListOlder
	case named.Sequence > v.National.Sequence:
		return named.Sequence, ListNewer
	case named.Digest != v.National.Digest:
		return named.Sequence, ListRival
	}

	return v.National.Sequence, ListSame
}

// OwnAge returns the age of p's trust list and head at now. Unlike Age, it ignores the national
// list's age and the state of this cluster, for which p is not to blame. v must have a national
// list, and p an entry in it.
func (v *View) OwnAge(p *Province, now trust.Time) Age { return p.ownAge(v.National.Policy, now) }
