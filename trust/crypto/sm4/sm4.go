// Package sm4 provides authenticated encryption of short messages with the block cipher SM4 (GB/T
// 32907) in GCM mode, as in RFC 8998.
//
// A Cipher chooses a random nonce for each message and prepends it, so callers cannot reuse one by
// mistake. In return, one key may encrypt at most 2^32 messages. Package atrest encrypts files.
package sm4

import (
	"crypto/cipher"
	"crypto/rand"
	"errors"

	"github.com/emmansun/gmsm/sm4"
)

// Sizes in bytes.
const (
	KeySize   = 16
	Overhead  = nonceSize + 16 // added by Encrypt
	nonceSize = 12
)

// ErrDecryption is returned when a ciphertext is truncated or altered, or was encrypted with a
// different key or different associated data.
var ErrDecryption = errors.New("the SM4-GCM ciphertext is altered or was encrypted with a different key")

// A Cipher encrypts under one key. It is safe for concurrent use. Nonces are random, so a key may
// encrypt at most 2^32 messages.
type Cipher struct{ gcm cipher.AEAD }

// New returns the Cipher for a key.
func New(key [KeySize]byte) *Cipher {
	block, err := sm4.NewCipher(key[:])
	if err != nil {
		panic(err) // the key size is constant
	}

	gcm, err := cipher.NewGCM(block)
	if err != nil {
		panic(err) // the block size is constant
	}

	return &Cipher{gcm}
}

// Encrypt returns nonce ‖ ciphertext ‖ tag. It authenticates associatedData but does not include
// it.
func (c *Cipher) Encrypt(plaintext, associatedData []byte) []byte {
	nonce := make([]byte, nonceSize, len(plaintext)+Overhead)
	_, _ = rand.Read(nonce) // never fails
	return c.gcm.Seal(nonce, nonce, plaintext, associatedData)
}

// Decrypt reverses Encrypt. Its only error is ErrDecryption.
func (c *Cipher) Decrypt(ciphertext, associatedData []byte) ([]byte, error) {
	if len(ciphertext) < Overhead {
		return nil, ErrDecryption
	}

	plaintext, err := c.gcm.Open(nil, ciphertext[:nonceSize], ciphertext[nonceSize:], associatedData)
	if err != nil {
		return nil, ErrDecryption
	}

	return plaintext, nil
}
