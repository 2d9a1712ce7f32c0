package sm2sig

import (
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/emmansun/gmsm/sm2"
)

// A CiphertextOrder is the layout of an SM2 ciphertext. C1 is an uncompressed point with its
// leading 04, C2 is the encrypted message, and C3 is an SM3 digest.
type CiphertextOrder int

// The layouts.
const (
	C1C3C2 CiphertextOrder = iota // GB/T 32918.4
	C1C2C3                        // the draft of 2010, which deployed systems still use
)

// CiphertextOverhead is the number of bytes that Encrypt adds to a message.
const CiphertextOverhead = uncompressedPointSize + 32

// ErrDecryption is returned when a ciphertext is malformed, altered or encrypted for a different
// key.
var ErrDecryption = errors.New("the SM2 ciphertext is malformed, altered or encrypted for a different key")

// Encrypt encrypts a non-empty message to k (GB/T 32918.4). It does not authenticate the sender.
func (k *PublicKey) Encrypt(message []byte, order CiphertextOrder) ([]byte, error) {
	if k == nil || k.point == nil || len(message) == 0 {
		return nil, errors.New("encrypting with SM2: a key and a non-empty message are required")
	}

	layout := sm2.C1C3C2
	if order == C1C2C3 {
		layout = sm2.C1C2C3
	}

	ciphertext, err := sm2.Encrypt(
		rand.Reader,
		k.point,
		message,
		sm2.NewPlainEncrypterOpts(sm2.MarshalUncompressed, layout),
	)
	if err != nil {
		return nil, fmt.Errorf("encrypting to key %s: %w", k.id.Short(), err)
	}

	return ciphertext, nil
}

// Decrypt reverses Encrypt. It rejects compressed points and ASN.1. It returns ErrDecryption for a
// bad ciphertext. Only a remote key has other errors.
func (k *PrivateKey) Decrypt(ciphertext []byte, order CiphertextOrder) ([]byte, error) {
	if k == nil || k.public == nil || len(ciphertext) <= CiphertextOverhead || ciphertext[0] != 4 {
		return nil, ErrDecryption
	}

	if k.remote != nil {
		return k.decryptRemote(ciphertext, order)
	}

	layout := sm2.C1C3C2
	if order == C1C2C3 {
		layout = sm2.C1C2C3
	}

	message, err := k.localKey.Decrypt(nil, ciphertext, sm2.NewPlainDecrypterOpts(layout))
	if err != nil {
		return nil, ErrDecryption
	}

	return message, nil
}
