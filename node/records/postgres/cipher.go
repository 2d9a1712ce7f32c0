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

// padding hides from the length of a row whether it has a requester, and its result.
const padding = 160

// A rowCipher has the keys of one partition. It is not safe for concurrent use.
type rowCipher struct {
	part   string
	cipher *sm4.Cipher
	mac    hash.Hash
	buffer []byte
}

func newRowCipher(key []byte, p row.Partition) *rowCipher {
	keys := sm3.HMAC(key, []byte(part(p)))
	return &rowCipher{part: part(p), cipher: sm4.New([16]byte(keys[:16])), mac: hmac.New(sm3.New, keys[16:])}
}

func (s *rowCipher) sum(b []byte) []byte {
	s.mac.Reset()
	s.mac.Write(b)
	s.buffer = s.mac.Sum(s.buffer[:0])
	return s.buffer
}

// tag starts with the day's last byte, so that one day's inserts touch only a part of the index.
func (s *rowCipher) tag(subject trust.Subject, day row.Day) [16]byte {
	tag := [16]byte(s.sum(append(subject[:row.SubjectSize], byte(day))))
	tag[0] = byte(day)
	return tag
}

// columns returns a record's tag, id, part and encrypted content.
func (s *rowCipher) columns(u *wire.UsageRecord) []any {
	key := row.KeyAt(u.Subject, u.Position())
	tag := s.tag(u.Subject, row.DayOf(u.Time))
	id := int64(binary.BigEndian.Uint64(s.sum(key[:])))
	plain := row.AppendValue(append(s.buffer[:0], key[row.SubjectSize:]...), u)
	s.buffer = append(plain, make([]byte, padding-1-(len(plain)-1)%padding)...)
	return []any{tag, id, s.part, s.cipher.Encrypt(s.buffer, tag[:])}
}

// open returns a record without its subject.
func (s *rowCipher) open(tag [16]byte, encrypted []byte) (wire.UsageRecord, error) {
	plain, err := s.cipher.Decrypt(encrypted, tag[:])
	if err != nil {
		return wire.UsageRecord{}, row.ErrDamaged
	}

	var key row.Key
	n := copy(key[row.SubjectSize:], plain)
	return row.Parse(key, plain[n:])
}
