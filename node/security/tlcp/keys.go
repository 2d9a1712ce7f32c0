package tlcp

import (
	"crypto/cipher"
	"crypto/hmac"
	"slices"

	"github.com/emmansun/gmsm/sm4"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Sizes in bytes.
const (
	randomSize   = 32
	secretSize   = 48 // premaster and master secret
	finishedSize = 12
	keySize      = 16
	macSize      = 32
	saltSize     = 4 // the implicit part of a GCM nonce
)

// prf returns n bytes of P_SM3(secret, label ‖ seed) (GB/T 38636, 5.2.4 and 5.2.5).
func prf(n int, secret, label []byte, seed ...[]byte) []byte {
	input := slices.Concat(label, slices.Concat(seed...))
	mac := hmac.New(sm3.New, secret)
	out := make([]byte, 0, n+macSize)
	for a := slices.Clone(input); len(out) < n; {
		mac.Reset()
		mac.Write(a)
		a = mac.Sum(a[:0])
		mac.Reset()
		mac.Write(a)
		mac.Write(input)
		out = mac.Sum(out)
	}

	return out[:n]
}

// A recordCipher encrypts or decrypts the records of one direction. It may change the length in
// header.
type recordCipher interface {
	// encrypt appends the protected form of plaintext to out.
	encrypt(out []byte, header *macHeader, plaintext []byte) []byte
	// decrypt decrypts body in place.
	decrypt(header *macHeader, body []byte) (plaintext []byte, ok bool)
}

// A macHeader is authenticated with each record: sequence number, type, version and length of the
// plaintext.
type macHeader [13]byte

func (h *macHeader) withLength(n int) []byte {
	h[11] = byte(n >> 8)
	h[12] = byte(n)
	return h[:]
}

// deriveRecordCiphers derives the ciphers for the records that the client and the server write
// (GB/T 38636, 6.5.2).
func deriveRecordCiphers(suite Suite, masterSecret, clientRandom, serverRandom []byte) (client, server recordCipher) {
	keyBlock := prf(2*(macSize+keySize), masterSecret, []byte("key expansion"), serverRandom, clientRandom)
	nextKey := func(n int) (key []byte) {
		key = keyBlock[:n]
		keyBlock = keyBlock[n:]
		return key
	}

	if suite == GCM {
		clientKey := nextKey(keySize)
		serverKey := nextKey(keySize)
		return newGCM(clientKey, nextKey(saltSize)), newGCM(serverKey, nextKey(saltSize))
	}

	clientMACKey := nextKey(macSize)
	serverMACKey := nextKey(macSize)
	return newCBC(nextKey(keySize), clientMACKey), newCBC(nextKey(keySize), serverMACKey)
}

func newSM4(key []byte) cipher.Block {
	block, err := sm4.NewCipher(key)
	if err != nil {
		panic(err) // the key size is constant
	}

	return block
}

// gcm protects a record as explicit nonce ‖ ciphertext ‖ tag. It sends the sequence number as the
// explicit nonce.
type gcm struct {
	aead  cipher.AEAD
	nonce [saltSize + 8]byte
}

func newGCM(key, salt []byte) *gcm {
	aead, err := cipher.NewGCM(newSM4(key))
	if err != nil {
		panic(err) // the block size is constant
	}

	g := &gcm{aead: aead}
	copy(g.nonce[:], salt)
	return g
}

func (g *gcm) encrypt(out []byte, header *macHeader, plaintext []byte) []byte {
	copy(g.nonce[saltSize:], header[:8])
	return g.aead.Seal(append(out, header[:8]...), g.nonce[:], plaintext, header.withLength(len(plaintext)))
}

func (g *gcm) decrypt(header *macHeader, body []byte) ([]byte, bool) {
	n := len(body) - 8 - g.aead.Overhead()
	if n < 0 {
		return nil, false
	}

	copy(g.nonce[saltSize:], body)
	plaintext, err := g.aead.Open(body[8:8], g.nonce[:], body[8:], header.withLength(n))
	return plaintext, err == nil
}
