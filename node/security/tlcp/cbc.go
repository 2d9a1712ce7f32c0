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
// hashing in decrypt depends on it, because that would let an attacker decrypt records (AlFardan
// and Paterson, "Lucky Thirteen", 2013). crypto/hmac cannot hide a length.
type cbc struct {
	encrypter, decrypter cbcMode
	innerKey, outerKey   [hashBlockSize]byte // the padded HMAC keys (RFC 2104)
	hash                 hash.Hash

	// Scratch space.
	block     [hashBlockSize]byte
	sum       [macSize]byte
	hashState []byte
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

// startHash resets the hash and writes the parts to it.
func (c *cbc) startHash(parts ...[]byte) hash.Hash {
	c.hash.Reset()
	for _, part := range parts {
		c.hash.Write(part)
	}

	return c.hash
}

func (c *cbc) encrypt(out []byte, header *macHeader, plaintext []byte) []byte {
	iv := c.block[:blockSize]
	_, _ = rand.Read(iv) // never fails
	c.encrypter.SetIV(iv)
	out = append(out, iv...)
	start := len(out)
	innerDigest := c.startHash(c.innerKey[:], header.withLength(len(plaintext)), plaintext).Sum(c.sum[:0])
	out = c.startHash(c.outerKey[:], innerDigest).Sum(append(out, plaintext...))
	paddingLen := blockSize - len(plaintext)%blockSize
	for range paddingLen {
		out = append(out, byte(paddingLen-1))
	}

	c.encrypter.CryptBlocks(out[start:], out[start:])
	return out
}

func (c *cbc) decrypt(header *macHeader, body []byte) ([]byte, bool) {
	if len(body)%blockSize != 0 || len(body) <= blockSize+macSize {
		return nil, false
	}

	c.decrypter.SetIV(body[:blockSize])
	body = body[blockSize:]
	c.decrypter.CryptBlocks(body, body)

	maxPlaintextLen := len(body) - macSize - 1
	minPlaintextLen := max(0, maxPlaintextLen-maxPadding)
	paddingLen := body[len(body)-1]
	paddingOK := subtle.ConstantTimeLessOrEq(int(paddingLen), maxPlaintextLen)
	for i := 1; i <= maxPlaintextLen-minPlaintextLen; i++ {
		paddingOK &= subtle.ConstantTimeByteEq(
			body[len(body)-1-i],
			paddingLen,
		) | subtle.ConstantTimeLessOrEq(
			int(paddingLen)+1,
			i,
		)
	}

	plaintextLen := maxPlaintextLen - subtle.ConstantTimeSelect(paddingOK, int(paddingLen), 0)

	var receivedMAC [macSize]byte
	for offset := minPlaintextLen; offset <= maxPlaintextLen; offset++ {
		subtle.ConstantTimeCopy(constantTimeEq(offset, plaintextLen), receivedMAC[:], body[offset:offset+macSize])
	}

	c.startHash(c.innerKey[:], header.withLength(plaintextLen), body[:minPlaintextLen])
	innerDigest := c.finishHashConstantTime(
		hashBlockSize+len(header)+minPlaintextLen,
		body[minPlaintextLen:maxPlaintextLen],
		plaintextLen-minPlaintextLen,
	)
	expectedMAC := c.startHash(c.outerKey[:], innerDigest).Sum(c.sum[:0])
	if paddingOK&subtle.ConstantTimeCompare(receivedMAC[:], expectedMAC) != 1 {
		return nil, false
	}

	return body[:plaintextLen], true
}

// finishHashConstantTime adds tail[:n] to the hash, which has already received hashedLen bytes, and
// returns the digest without revealing n. It builds SM3's padding with masks, hashes as many blocks
// as the whole tail would need, and keeps the state after the right block.
func (c *cbc) finishHashConstantTime(hashedLen int, tail []byte, n int) []byte {
	end := hashedLen + n
	finalBlock := (end + 8) >> 6 // the block that has room for 0x80 and the length
	for pos := hashedLen; pos>>6 <= (hashedLen+len(tail)+8)>>6; {
		isFinal := constantTimeEq(pos>>6, finalBlock)
		start := pos % hashBlockSize
		for i := start; i < hashBlockSize; i, pos = i+1, pos+1 {
			b := constantTimeEq(pos, end) << 7
			if pos-hashedLen < len(tail) {
				b |= subtle.ConstantTimeSelect(subtle.ConstantTimeLessOrEq(end, pos), 0, int(tail[pos-hashedLen]))
			}

			if remaining := hashBlockSize - 1 - i; remaining < 8 {
				b |= subtle.ConstantTimeSelect(isFinal, end*8>>(8*remaining), 0)
			}

			c.block[i] = byte(b)
		}

		c.hash.Write(c.block[start:])

		// The saved state is a four-byte magic number followed by the chaining value. Saving never
		// fails.
		c.hashState, _ = c.hash.(encoding.BinaryAppender).AppendBinary(c.hashState[:0])
		subtle.ConstantTimeCopy(isFinal, c.sum[:], c.hashState[4:4+macSize])
	}

	return c.sum[:]
}

func constantTimeEq(a, b int) int { return subtle.ConstantTimeEq(int32(a), int32(b)) }
