package registry

import "github.com/hutong-project/hutong/trust"

// A Holding compares the national list that a province's newest head names with the one in force here. It changes no verdict: a province
// can be fresh and still lack the list that suspends a thief.
type Holding string

// The holdings.
const (
	HoldsSame    Holding = "same"
	HoldsOlder   Holding = "older"
	HoldsNewer   Holding = "newer"
	HoldsRival   Holding = "rival"   // the same number with other content
	HoldsUnknown Holding = "unknown" // there is no head
)

// Holds returns the number of the national list that p's head names, or 0, and how that list compares with v's.
func (v *View) Holds(p *Province) (uint64, Holding) {
	if p.Head == nil || v.National == nil {
		return 0, HoldsUnknown
	}
	switch named := p.Head.NationalList; {
	case named.Sequence < v.National.Sequence:
		return named.Sequence, HoldsOlder
	case named.Sequence > v.National.Sequence:
		return named.Sequence, HoldsNewer
	case named.Digest != v.National.Digest:
		return named.Sequence, HoldsRival
	}
	return v.National.Sequence, HoldsSame
}

// OwnAge returns the age of p's trust list and head at now. Unlike Age, it ignores the national list's age and the state of this cluster,
// for which p is not to blame. v must have a national list, and p an entry in it.
func (v *View) OwnAge(p *Province, now trust.Time) Age { return p.ownAge(v.National.Policy, now) }
