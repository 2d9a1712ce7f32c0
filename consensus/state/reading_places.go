package state

import (
	"github.com/hutong-project/hutong/trust"
)

// A PublicPlace locates a credential's status in a Token Status List.
type PublicPlace struct {
	Address string // of the list
	List    uint64 // its number, the last element of Address
	Index   uint32
}

// PlaceOf returns the place of an authority's subject in the lists that the province publishes, or nil.
func (d *Reading) PlaceOf(authority string, s trust.Subject) (*PublicPlace, error) {
	p, err := PlaceOf(d.Store(), authority, s)
	if err != nil || p == nil {
		return nil, err
	}
	l, err := publicListAt(d.Store(), p.List)
	if err != nil {
		return nil, err
	}
	return &PublicPlace{Address: l.Address, List: p.List, Index: p.Index}, nil
}

// PublicList returns the list with a number, or nil.
func (d *Reading) PublicList(number uint64) (*PublicList, error) {
	return publicListAt(d.Store(), number)
}

// Places calls f for each assigned place of a list, in index order, until f returns an error.
func (d *Reading) Places(number uint64, f func(index uint32, of Placed) error) error {
	return Places(d.Store(), number, f)
}
