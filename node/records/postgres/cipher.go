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

// Rows are padded to a multiple of paddingSize, so that their length reveals neither the result nor
// whether there is a requester.
const paddingSize = 160

// A rowCipher has the keys of one partition. It is not safe for concurrent use.
type rowCipher struct {
	partitionName string
	cipher        *sm4.Cipher
	mac           hash.Hash
	buffer        []byte
}

func newRowCipher(masterKey []byte, p row.Partition) *rowCipher {
	partitionKeys := sm3.HMAC(masterKey, []byte(partitionName(p)))
	return &rowCipher{
		partitionName: partitionName(p),
		cipher:        sm4.New([16]byte(partitionKeys[:16])),
		mac:           hmac.New(sm3.New, partitionKeys[16:]),
	}
}

func (c *rowCipher) computeMAC(b []byte) []byte {
	c.mac.Reset()
	c.mac.Write(b)
	c.buffer = c.mac.Sum(c.buffer[:0])
	return c.buffer
}

// lookupTag returns the tag under which a subject's rows of one day are stored. The tag starts with
// the last byte of the day, so that one day's inserts touch only part of the index.
func (c *rowCipher) lookupTag(subject trust.Subject, day row.Day) [16]byte {
	tag := [16]byte(c.computeMAC(append(subject[:row.SubjectPrefixSize], byte(day))))
	tag[0] = byte(day)
	return tag
}

// encryptRow returns the values of the tag, id, part and ciphertext columns for a record.
func (c *rowCipher) encryptRow(u *wire.UsageRecord) []any {
	key := row.KeyAt(u.Subject, u.Position())
	tag := c.lookupTag(u.Subject, row.DayOf(u.Time))
	id := int64(binary.BigEndian.Uint64(c.computeMAC(key[:])))
	plaintext := row.AppendValue(append(c.buffer[:0], key[row.SubjectPrefixSize:]...), u)
	c.buffer = append(plaintext, make([]byte, paddingSize-1-(len(plaintext)-1)%paddingSize)...)
	return []any{tag, id, c.partitionName, c.cipher.Encrypt(c.buffer, tag[:])}
}

// decryptRow returns a record without its subject.
func (c *rowCipher) decryptRow(tag [16]byte, ciphertext []byte) (wire.UsageRecord, error) {
	plaintext, err := c.cipher.Decrypt(ciphertext, tag[:])
	if err != nil {
		return wire.UsageRecord{}, row.ErrCorrupt
	}

	var key row.Key
	n := copy(key[row.SubjectPrefixSize:], plaintext)
	return row.Parse(key, plaintext[n:])
}
