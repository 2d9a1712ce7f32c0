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

// A protection encrypts or decrypts the records of one direction. It may change the length in header.
type protection interface {
	// encrypt appends the protected form of plain to out.
	encrypt(out []byte, header *macHeader, plain []byte) []byte
	// open decrypts body in place.
	open(header *macHeader, body []byte) (plain []byte, ok bool)
}

// A macHeader is authenticated with each record: sequence number, type, version and length of the
// plaintext.
type macHeader [13]byte

func (h *macHeader) withLength(n int) []byte {
	h[11] = byte(n >> 8)
	h[12] = byte(n)
	return h[:]
}

// workingKeys derives the protection of what the client and the server write (GB/T 38636, 6.5.2).
func workingKeys(suite Suite, master, clientRandom, serverRandom []byte) (client, server protection) {
	block := prf(2*(macSize+keySize), master, []byte("key expansion"), serverRandom, clientRandom)
	next := func(n int) (key []byte) {
		key = block[:n]
		block = block[n:]
		return key
	}

	if suite == GCM {
		clientKey := next(keySize)
		serverKey := next(keySize)
		return newGCM(clientKey, next(saltSize)), newGCM(serverKey, next(saltSize))
	}

	clientMAC := next(macSize)
	serverMAC := next(macSize)
	return newCBC(next(keySize), clientMAC), newCBC(next(keySize), serverMAC)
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

func (g *gcm) encrypt(out []byte, header *macHeader, plain []byte) []byte {
	copy(g.nonce[saltSize:], header[:8])
	return g.aead.Seal(append(out, header[:8]...), g.nonce[:], plain, header.withLength(len(plain)))
}

func (g *gcm) open(header *macHeader, body []byte) ([]byte, bool) {
	n := len(body) - 8 - g.aead.Overhead()
	if n < 0 {
		return nil, false
	}

	copy(g.nonce[saltSize:], body)
	plain, err := g.aead.Open(body[8:8], g.nonce[:], body[8:], header.withLength(n))
	return plain, err == nil
}
