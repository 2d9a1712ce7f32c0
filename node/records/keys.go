package records

import (
	"encoding/binary"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// The store's keys begin with a shelf: a space, a province and a day. What is too old goes as whole shelves, and of what
// is too much the province that has most goes first, so that nobody's flood removes another's records.
//
//	k verifier day subject position   a record kept here, its home
//	w home     day position           a record that waits to be handed over
const (
	spaceKept    = 'k'
	spaceWaiting = 'w'

	codeSize  = 6                 // of a province; shorter codes are filled up with zeros
	ownerSize = 1 + codeSize      // space and province
	shelfSize = ownerSize + 4     // and day
	aDay      = trust.Time(86400) // seconds
)

// An owner is a space and a province: one that verified, or one that is waited for.
type owner [ownerSize]byte

func ownerOf(space byte, code trust.Province) (o owner) {
	o[0] = space
	copy(o[1:], code)
	return o
}

func (o owner) province() trust.Province {
	n := ownerSize
	for n > 1 && o[n-1] == 0 {
		n--
	}
	return trust.Province(o[1:n])
}

// shelf returns how the keys of an owner's day begin.
func (o owner) shelf(day uint32) []byte {
	return binary.BigEndian.AppendUint32(o[:], day)
}

// end returns a key after all of the owner's.
func (o owner) end() []byte { return append(o[:], 0xff, 0xff, 0xff, 0xff, 0xff) }

func dayOf(t trust.Time) uint32 { return uint32(max(t, 0) / aDay) }

// dayIn returns the day in a key.
func dayIn(key []byte) uint32 { return binary.BigEndian.Uint32(key[ownerSize:shelfSize]) }

func keptKey(u *wire.Use) []byte {
	key := append(ownerOf(spaceKept, u.Verifier).shelf(dayOf(u.Time)), u.Subject[:]...)
	position := u.Position()
	return append(key, position[:]...)
}

func waitingKey(u *wire.Use) []byte {
	position := u.Position()
	return append(ownerOf(spaceWaiting, u.Home).shelf(dayOf(u.Time)), position[:]...)
}
