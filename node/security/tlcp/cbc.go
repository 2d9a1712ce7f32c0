package tlcp

import (
	"crypto/cipher"
	"crypto/rand"
	"crypto/subtle"
	"encoding"
	"hash"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Sizes in bytes.
const (
	blockSize     = 16 // SM4
	hashBlockSize = 64 // SM3
	maxPadding    = 255
)

// cbc protects a record as IV ‖ SM4-CBC(plaintext ‖ HMAC-SM3 ‖ padding ‖ length of the padding).
//
// The length of the padding is secret until the MAC is verified. No branch, address or amount of
// hashing in open depends on it, because that would let an attacker decrypt records (AlFardan and
// Paterson, "Lucky Thirteen", 2013). crypto/hmac cannot hide a length.
type cbc struct {
	encrypter, decrypter cbcMode
	innerKey, outerKey   [hashBlockSize]byte // of RFC 2104
	hash                 hash.Hash

	// Scratch space.
	block [hashBlockSize]byte
	sum   [macSize]byte
	state []byte
}

type cbcMode interface {
	cipher.BlockMode
	SetIV([]byte)
}

func newCBC(key, macKey []byte) *cbc {
	block := newSM4(key)
	iv := make([]byte, blockSize)
	c := &cbc{
		encrypter: cipher.NewCBCEncrypter(block, iv).(cbcMode),
		decrypter: cipher.NewCBCDecrypter(block, iv).(cbcMode),
		hash:      sm3.New(),
	}
	copy(c.innerKey[:], macKey)
	for i, b := range c.innerKey {
		c.innerKey[i] = b ^ 0x36
		c.outerKey[i] = b ^ 0x5c
	}

	return c
}

// begin starts a hash of the parts.
func (c *cbc) begin(parts ...[]byte) hash.Hash {
	c.hash.Reset()
	for _, part := range parts {
		c.hash.Write(part)
	}

	return c.hash
}

func (c *cbc) encrypt(out []byte, header *macHeader, plain []byte) []byte {
	iv := c.block[:blockSize]
	_, _ = rand.Read(iv) // never fails
	c.encrypter.SetIV(iv)
	out = append(out, iv...)
	start := len(out)
	inner := c.begin(c.innerKey[:], header.withLength(len(plain)), plain).Sum(c.sum[:0])
	out = c.begin(c.outerKey[:], inner).Sum(append(out, plain...))
	padding := blockSize - len(plain)%blockSize
	for range padding {
		out = append(out, byte(padding-1))
	}

	c.encrypter.CryptBlocks(out[start:], out[start:])
	return out
}

func (c *cbc) open(header *macHeader, body []byte) ([]byte, bool) {
	if len(body)%blockSize != 0 || len(body) <= blockSize+macSize {
		return nil, false
	}

	c.decrypter.SetIV(body[:blockSize])
	body = body[blockSize:]
	c.decrypter.CryptBlocks(body, body)

	longest := len(body) - macSize - 1 // of the plaintext
	shortest := max(0, longest-maxPadding)
	padding := body[len(body)-1]
	good := subtle.ConstantTimeLessOrEq(int(padding), longest)
	for i := 1; i <= longest-shortest; i++ {
		good &= subtle.ConstantTimeByteEq(body[len(body)-1-i], padding) | subtle.ConstantTimeLessOrEq(int(padding)+1, i)
	}

	n := longest - subtle.ConstantTimeSelect(good, int(padding), 0)

	var sent [macSize]byte
	for at := shortest; at <= longest; at++ {
		subtle.ConstantTimeCopy(equal(at, n), sent[:], body[at:at+macSize])
	}

	c.begin(c.innerKey[:], header.withLength(n), body[:shortest])
	inner := c.finishHash(hashBlockSize+len(header)+shortest, body[shortest:longest], n-shortest)
	if good&subtle.ConstantTimeCompare(sent[:], c.begin(c.outerKey[:], inner).Sum(c.sum[:0])) != 1 {
		return nil, false
	}

	return body[:n], true
}

// finishHash adds tail[:n] to the hash, which has received written bytes, and returns the digest
// without revealing n. It builds SM3's padding with masks, hashes as many blocks as the whole tail
// would need, and keeps the state after the right block.
func (c *cbc) finishHash(written int, tail []byte, n int) []byte {
	end := written + n
	final := (end + 8) >> 6 // the block that has room for 0x80 and the length
	for at := written; at>>6 <= (written+len(tail)+8)>>6; {
		isFinal := equal(at>>6, final)
		from := at % hashBlockSize
		for i := from; i < hashBlockSize; i, at = i+1, at+1 {
			b := equal(at, end) << 7
			if at-written < len(tail) {
				b |= subtle.ConstantTimeSelect(subtle.ConstantTimeLessOrEq(end, at), 0, int(tail[at-written]))
			}

			if left := hashBlockSize - 1 - i; left < 8 {
				b |= subtle.ConstantTimeSelect(isFinal, end*8>>(8*left), 0)
			}

			c.block[i] = byte(b)
		}

		c.hash.Write(c.block[from:])

		// The saved state is a magic of four bytes, then the chaining value. Saving never fails.
		c.state, _ = c.hash.(encoding.BinaryAppender).AppendBinary(c.state[:0])
		subtle.ConstantTimeCopy(isFinal, c.sum[:], c.state[4:4+macSize])
	}

	return c.sum[:]
}

func equal(a, b int) int { return subtle.ConstantTimeEq(int32(a), int32(b)) }
