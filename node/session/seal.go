package session

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"

	"golang.org/x/crypto/chacha20poly1305"
)

// maxSealed is the size limit of a sealed value in bytes. Browsers drop larger cookies (RFC 6265, section 6.1).
const maxSealed = 4096

// A Key encrypts and authenticates the values that a browser keeps for the cluster. Each kind of value needs a key of its own.
type Key [chacha20poly1305.KeySize]byte

// Seal returns the JSON of v, encrypted with XChaCha20-Poly1305, in base64url. It fails only if v has no JSON encoding.
func (k *Key) Seal(v any) (string, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	aead, _ := chacha20poly1305.NewX(k[:]) // the size is right
	nonce := make([]byte, aead.NonceSize())
	_, _ = rand.Read(nonce) // never fails
	return base64.RawURLEncoding.EncodeToString(aead.Seal(nonce, nonce, plain, nil)), nil
}

// Open decodes a result of Seal into v. It returns false for anything that was not sealed with k.
func (k *Key) Open(sealed string, v any) bool {
	if len(sealed) > maxSealed {
		return false
	}
	aead, _ := chacha20poly1305.NewX(k[:]) // the size is right
	raw, err := base64.RawURLEncoding.DecodeString(sealed)
	if err != nil || len(raw) < aead.NonceSize() || base64.RawURLEncoding.EncodeToString(raw) != sealed {
		return false
	}
	plain, err := aead.Open(nil, raw[:aead.NonceSize()], raw[aead.NonceSize():], nil)
	return err == nil && json.Unmarshal(plain, v) == nil
}
