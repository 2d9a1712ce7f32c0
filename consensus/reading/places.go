package reading

import (
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// A Place locates a credential's status in a Token Status List.
type Place struct {
	Address string // of the list
	List    uint64 // its number, the last element of Address
	Index   uint32
}

// PlaceOf returns the place of an authority's subject in the lists that the province publishes, or nil.
func (d *Reading) PlaceOf(authority string, s trust.Subject) (*Place, error) {
	p, err := state.PlaceOf(d.Store(), authority, s)
	if err != nil || p == nil {
		return nil, err
	}
	l, err := state.PublicListAt(d.Store(), p.List)
	if err != nil {
		return nil, err
	}
	return &Place{Address: l.Address, List: p.List, Index: p.Index}, nil
}

// PublicList returns the list with a number, or nil.
func (d *Reading) PublicList(number uint64) (*state.PublicList, error) {
	return state.PublicListAt(d.Store(), number)
}

// Places calls f for each assigned place of a list, in index order, until f returns an error.
func (d *Reading) Places(number uint64, f func(index uint32, of state.Placed) error) error {
	return state.Places(d.Store(), number, f)
}
