package session

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// maxEncrypted is the size limit of an encrypted value in bytes. Browsers drop larger cookies (RFC
// 6265, section 6.1).
const maxEncrypted = 4096

// A Key encrypts and authenticates the values that a browser keeps for the cluster. Each kind of
// value needs a key of its own.
type Key [32]byte

const saltSize = 12

// cipher derives a key for one value, because one SM4-GCM key may encrypt only 2^32 of them.
func (k *Key) cipher(salt []byte) *sm4.Cipher {
	key := sm3.HMAC(k[:], salt)
	return sm4.New([sm4.KeySize]byte(key[:]))
}

// Encrypt returns the JSON of v, encrypted with SM4-GCM, in base64url. It fails only if v has no
// JSON encoding.
func (k *Key) Encrypt(v any) (string, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return "", err
	}

	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt) // never fails
	return base64.RawURLEncoding.EncodeToString(append(salt, k.cipher(salt).Encrypt(plain, nil)...)), nil
}

// Decrypt decodes a result of Encrypt into v. It returns false for anything that was not encrypted
// with k.
func (k *Key) Decrypt(encrypted string, v any) bool {
	if len(encrypted) > maxEncrypted {
		return false
	}

	raw, err := base64.RawURLEncoding.DecodeString(encrypted)
	if err != nil || len(raw) < saltSize || base64.RawURLEncoding.EncodeToString(raw) != encrypted {
		return false
	}

	plain, err := k.cipher(raw[:saltSize]).Decrypt(raw[saltSize:], nil)
	return err == nil && json.Unmarshal(plain, v) == nil
}
