package postgres

import (
	"crypto/hmac"
	"encoding/binary"
	"hash"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// padding hides from the length of a row whether it has an asker, and its result.
const padding = 160

// A sealer has the keys of one partition. It is not safe for concurrent use.
type sealer struct {
	part   string
	cipher *sm4.Cipher
	mac    hash.Hash
	buffer []byte
}

func newSealer(key []byte, p row.Partition) *sealer {
	keys := sm3.HMAC(key, []byte(part(p)))
	return &sealer{part: part(p), cipher: sm4.New([16]byte(keys[:16])), mac: hmac.New(sm3.New, keys[16:])}
}

func (s *sealer) sum(b []byte) []byte {
	s.mac.Reset()
	s.mac.Write(b)
	s.buffer = s.mac.Sum(s.buffer[:0])
	return s.buffer
}

// tag starts with the day's last byte, so that one day's inserts touch only a part of the index.
func (s *sealer) tag(subject trust.Subject, day row.Day) [16]byte {
	tag := [16]byte(s.sum(append(subject[:row.SubjectSize], byte(day))))
	tag[0] = byte(day)
	return tag
}

// columns returns a record's tag, id, part and sealed content.
func (s *sealer) columns(u *wire.Use) []any {
	key := row.KeyAt(u.Subject, u.Position())
	tag, id := s.tag(u.Subject, row.DayOf(u.Time)), int64(binary.BigEndian.Uint64(s.sum(key[:])))
	plain := row.AppendValue(append(s.buffer[:0], key[row.SubjectSize:]...), u)
	s.buffer = append(plain, make([]byte, padding-1-(len(plain)-1)%padding)...)
	return []any{tag, id, s.part, s.cipher.Seal(s.buffer, tag[:])}
}

// open returns a record without its subject.
func (s *sealer) open(tag [16]byte, sealed []byte) (wire.Use, error) {
	plain, err := s.cipher.Open(sealed, tag[:])
	if err != nil {
		return wire.Use{}, row.ErrDamaged
	}
	var key row.Key
	n := copy(key[row.SubjectSize:], plain)
	return row.Parse(key, plain[n:])
}
