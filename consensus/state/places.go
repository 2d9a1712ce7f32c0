package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// The province also publishes its status log as Token Status Lists. A credential's place, a list and an index, is permanent. The leader
// chooses indexes at random, so that neighbouring places are unrelated.
const (
	// PublicListSize is the number of places in a list.
	PublicListSize = 1 << 20
	// publicListFull is the number of places that are assigned. Up to it, at least every second random index is free.
	publicListFull = PublicListSize / 2
	// MaxPlaces bounds the places in one command, because all other writes wait for it.
	MaxPlaces = 1024
)

// GivePlaces assigns places in one list to credentials of one authority. It creates the list if necessary.
type GivePlaces struct {
	_         struct{} `cbor:",toarray"`
	Now       trust.Time
	List      uint64 // a random number
	Address   string // of the list; ignored if the list exists
	Authority string
	Places    []NewPlace // 1 to MaxPlaces, in ascending order of Index
}

// NewPlace is one place to be assigned.
type NewPlace struct {
	_       struct{} `cbor:",toarray"`
	Index   uint32
	Subject trust.Subject
}

// A PublicList is a Token Status List that the province publishes.
type PublicList struct {
	_       struct{} `cbor:",toarray"`
	Address string   // the https address that credentials refer to
	Given   uint32   // number of assigned places
	// Cut closes the list after a restore, because the cluster may have lost assignments.
	Cut bool
}

// Open reports whether more places may be assigned.
func (l *PublicList) Open() bool { return !l.Cut && l.Given < publicListFull }

// A Place locates a credential's status in a list.
type Place struct {
	_     struct{} `cbor:",toarray"`
	List  uint64
	Index uint32
}

// A Placed is the owner of a place.
type Placed struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Subject   trust.Subject
}

// digest is the look-up key. It is unambiguous because an authority's code contains no zero byte.
func (p *Placed) digest() trust.Digest { return sm3.Sum([]byte(p.Authority), []byte{0}, p.Subject[:]) }

// givePlaces assigns all places or none. It returns errMoved if a place is taken or a subject already has one.
func givePlaces(b *store.Batch, c *GivePlaces) error {
	if n := len(c.Places); n < 1 || n > MaxPlaces {
		return trust.Refuse(trust.Malformed, "%d places, want 1 to %d", n, MaxPlaces)
	}
	l := PublicList{Address: c.Address}
	if _, err := loadOptional(b, store.PublicListKey(c.List), &l); err != nil {
		return err
	}
	if !l.Open() {
		return errMoved
	}
	subjects := make(map[trust.Subject]struct{}, len(c.Places))
	for i, p := range c.Places {
		if p.Index >= PublicListSize || i > 0 && p.Index <= c.Places[i-1].Index {
			return trust.Refuse(trust.Malformed, "place %d is not after the one before, or beyond the list", p.Index)
		}
		subjects[p.Subject] = struct{}{}
		of := Placed{Authority: c.Authority, Subject: p.Subject}
		for _, key := range [][]byte{store.PlaceKey(c.List, p.Index), store.PlacedKey(of.digest())} {
			if taken, err := b.Load(key); err != nil {
				return err
			} else if taken != nil {
				return errMoved
			}
		}
	}
	if len(subjects) < len(c.Places) {
		return trust.Refuse(trust.Malformed, "two places for one subject")
	}
	for _, p := range c.Places {
		of := Placed{Authority: c.Authority, Subject: p.Subject}
		b.Set(store.PlaceKey(c.List, p.Index), encode(of))
		b.Set(store.PlacedKey(of.digest()), encode(Place{List: c.List, Index: p.Index}))
	}
	l.Given += uint32(len(c.Places))
	b.Set(store.PublicListKey(c.List), encode(l))
	return nil
}

// closeLists closes all open lists after recovery. Otherwise a place whose assignment was lost could go to a second credential.
func closeLists(b *store.Batch) error {
	all, err := PublicLists(b)
	if err != nil {
		return err
	}
	for _, l := range all {
		if l.Open() {
			l.Cut = true
			b.Set(store.PublicListKey(l.Number), encode(l.PublicList))
		}
	}
	return nil
}

// A NumberedList is a list with its number.
type NumberedList struct {
	Number uint64
	PublicList
}

// PublicLists returns all lists that the province publishes, by number.
func PublicLists(r store.Reader) (all []NumberedList, err error) {
	lower, upper := store.AllPublicLists()
	err = scan(r, lower, upper, func(key []byte, l *PublicList) error {
		all = append(all, NumberedList{store.PublicListNumber(key), *l})
		return nil
	})
	return all, err
}

// publicListAt returns the list with a number, or nil.
func publicListAt(r store.Reader, number uint64) (*PublicList, error) {
	var l PublicList
	found, err := loadOptional(r, store.PublicListKey(number), &l)
	if err != nil || !found {
		return nil, err
	}
	return &l, nil
}

// PlaceOf returns the place of an authority's subject, or nil.
func PlaceOf(r store.Reader, authority string, s trust.Subject) (*Place, error) {
	of, p := Placed{Authority: authority, Subject: s}, new(Place)
	found, err := loadOptional(r, store.PlacedKey(of.digest()), p)
	if err != nil || !found {
		return nil, err
	}
	return p, nil
}

// Taken reports whether a place is assigned.
func Taken(r store.Reader, p Place) (bool, error) {
	raw, err := r.Load(store.PlaceKey(p.List, p.Index))
	return raw != nil, err
}

// Places calls f for each assigned place of a list, in index order, until f returns an error.
func Places(r store.Reader, number uint64, f func(index uint32, of Placed) error) error {
	lower, upper := store.Places(number)
	return scan(r, lower, upper, func(key []byte, of *Placed) error { return f(store.PlaceIndex(key), *of) })
}
