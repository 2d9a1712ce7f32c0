package postgres

import (
	"crypto/hmac"
	"encoding/binary"
	"hash"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// padding hides from the length of a row whether it has an asker, and its result.
const padding = 160

// ledgerTag is the tag of the rows with marks. Their id is the kind.
var ledgerTag [16]byte

// A sealer has the keys of one shelf. It is not safe for concurrent use.
type sealer struct {
	shelf  ledger.Shelf
	cipher *sm4.Cipher
	mac    hash.Hash
	buffer []byte
}

func newSealer(key []byte, shelf ledger.Shelf) *sealer {
	keys := sm3.HMAC(key, binary.BigEndian.AppendUint32([]byte{byte(shelf.Kind)}, uint32(shelf.Day)))
	return &sealer{shelf: shelf, cipher: sm4.New([16]byte(keys[:16])), mac: hmac.New(sm3.New, keys[16:])}
}

func (s *sealer) sum(b []byte) []byte {
	s.mac.Reset()
	s.mac.Write(b)
	s.buffer = s.mac.Sum(s.buffer[:0])
	return s.buffer
}

func (s *sealer) tag(subject []byte) [16]byte { return [16]byte(s.sum(subject[:ledger.SubjectSize])) }

// columns returns a row's tag, id, day and sealed content.
func (s *sealer) columns(r *ledger.Row) []any {
	tag, id := s.tag(r.Key[:]), int64(binary.BigEndian.Uint64(s.sum(r.Key[:])))
	plain := r.AppendTexts(append(s.buffer[:0], r.Key[ledger.SubjectSize:]...))
	s.buffer = append(plain, make([]byte, padding-1-(len(plain)-1)%padding)...)
	return []any{tag, id, int32(s.shelf.Day), s.cipher.Seal(s.buffer, tag[:])}
}

// open returns a row without its subject.
func (s *sealer) open(tag [16]byte, sealed []byte) (ledger.Row, error) {
	plain, err := s.cipher.Open(sealed, tag[:])
	if err != nil {
		return ledger.Row{}, ledger.ErrDamaged
	}
	var key ledger.Key
	n := copy(key[ledger.SubjectSize:], plain)
	return ledger.ParseRow(key, plain[n:])
}

func (s *sealer) sealMarks(marks ledger.Marks) []byte {
	plain, _ := cbor.Marshal(marks) // numbers and texts always encode
	return s.cipher.Seal(plain, ledgerTag[:])
}

// openMarks returns no marks for a damaged row. The database then counts as holding nothing of the shelf.
func (s *sealer) openMarks(sealed []byte) (marks ledger.Marks) {
	if plain, err := s.cipher.Open(sealed, ledgerTag[:]); err != nil || cbor.Unmarshal(plain, &marks) != nil {
		return ledger.Marks{}
	}
	return marks
}
