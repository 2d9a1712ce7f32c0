package session

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// maxEncryptedBytes is the size limit of an encrypted value in bytes. Browsers drop larger cookies
// (RFC 6265, section 6.1).
const maxEncryptedBytes = 4096

// A CookieKey encrypts and authenticates the values that a browser keeps for the cluster. Each kind
// of value needs a key of its own.
type CookieKey [32]byte

const saltSize = 12

// deriveCipher derives a key for one value, because one SM4-GCM key may encrypt only 2^32 values.
func (k *CookieKey) deriveCipher(salt []byte) *sm4.Cipher {
	key := sm3.HMAC(k[:], salt)
	return sm4.New([sm4.KeySize]byte(key[:]))
}

// Encrypt returns the JSON of v, encrypted with SM4-GCM, in base64url. It fails only if v has no
// JSON encoding.
func (k *CookieKey) Encrypt(v any) (string, error) {
	plaintext, err := json.Marshal(v)
	if err != nil {
		return "", err
	}

	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt) // never fails
	return base64.RawURLEncoding.EncodeToString(append(salt, k.deriveCipher(salt).Encrypt(plaintext, nil)...)), nil
}

// Decrypt decodes a result of Encrypt into v. It returns false for anything that was not encrypted
// with k.
func (k *CookieKey) Decrypt(ciphertext string, v any) bool {
	if len(ciphertext) > maxEncryptedBytes {
		return false
	}

	raw, err := base64.RawURLEncoding.DecodeString(ciphertext)
	if err != nil || len(raw) < saltSize || base64.RawURLEncoding.EncodeToString(raw) != ciphertext {
		return false
	}

	plaintext, err := k.deriveCipher(raw[:saltSize]).Decrypt(raw[saltSize:], nil)
	return err == nil && json.Unmarshal(plaintext, v) == nil
}
