package records

import (
	"bytes"
	"encoding/binary"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// Each key starts with a key space, a province and a day. Cleanup deletes whole days, starting with the province that has the most
// records, so that one province's flood cannot evict the records of another.
//
//	k verifier day subject position   a record in its home province
//	w home     day position           a record that waits for delivery
const (
	spaceKept    = 'k'
	spaceWaiting = 'w'

	codeSize   = 6                 // province code, padded with zeros
	ownerSize  = 1 + codeSize      // space and province
	prefixSize = ownerSize + 4     // and day
	aDay       = trust.Time(86400) // seconds
)

// An owner is a key space and a province: the verifier of kept records, or the home of waiting ones.
type owner [ownerSize]byte

func ownerOf(space byte, code trust.Province) (o owner) {
	o[0] = space
	copy(o[1:], code)
	return o
}

func (o owner) province() trust.Province {
	return trust.Province(bytes.TrimRight(o[1:], "\x00"))
}

// dayPrefix returns the key prefix of one day.
func (o owner) dayPrefix(day uint32) []byte {
	return binary.BigEndian.AppendUint32(o[:], day)
}

// end returns a key after all of the owner's.
func (o owner) end() []byte { return append(o[:], 0xff, 0xff, 0xff, 0xff, 0xff) }

func dayOf(t trust.Time) uint32 { return uint32(max(t, 0) / aDay) }

// dayIn returns the day in a key.
func dayIn(key []byte) uint32 { return binary.BigEndian.Uint32(key[ownerSize:prefixSize]) }

func keptKey(u *wire.Use) []byte {
	key := append(ownerOf(spaceKept, u.Verifier).dayPrefix(dayOf(u.Time)), u.Subject[:]...)
	position := u.Position()
	return append(key, position[:]...)
}

func waitingKey(u *wire.Use) []byte {
	position := u.Position()
	return append(ownerOf(spaceWaiting, u.Home).dayPrefix(dayOf(u.Time)), position[:]...)
}
