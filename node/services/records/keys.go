package records

import (
	"bytes"
	"encoding/binary"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Each key starts with a key space, a province and a day. Cleanup deletes whole days, starting with the province that has the most
// records, so that one province's or mirror's flood cannot evict the records of another.
//
//	k verifier day subject position   a record in its home province
//	m verifier day subject position   the same, from a mirror; each mirror of the own province has a code of its own
//	q verifier day subject position   the record of a question; these have a size limit of their own
//	w home     day position           a record that waits for delivery
//	x home     day position           the same, from a mirror
const (
	spaceKept          = 'k'
	spaceKeptMirror    = 'm'
	spaceQuestions     = 'q'
	spaceWaiting       = 'w'
	spaceWaitingMirror = 'x'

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

// keptOwner returns the owner of a record in the store of the province own. It also owns the quota that the record uses up.
func keptOwner(u *wire.Use, own trust.Province) owner {
	switch name, _ := mirrorIn(u); {
	case name == "":
		return ownerOf(spaceKept, u.Verifier)
	case u.Verifier == own:
		return ownerOf(spaceKeptMirror, trust.Province("-"+sm3.Sum([]byte(name)).String()))
	}
	return ownerOf(spaceKeptMirror, u.Verifier) // another province could invent any number of names
}

func keptKey(u *wire.Use, own trust.Province) []byte { return keptOwner(u, own).key(u) }

func questionKey(u *wire.Use) []byte { return ownerOf(spaceQuestions, u.Verifier).key(u) }

func (o owner) key(u *wire.Use) []byte {
	key := append(o.dayPrefix(dayOf(u.Time)), u.Subject[:]...)
	position := u.Position()
	return append(key, position[:]...)
}

func waitingKey(u *wire.Use) []byte {
	o := ownerOf(spaceWaiting, u.Home)
	if name, _ := mirrorIn(u); name != "" {
		o[0] = spaceWaitingMirror
	}
	position := u.Position()
	return append(o.dayPrefix(dayOf(u.Time)), position[:]...)
}
