package openid

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

func FuzzKeyFor(f *testing.F) {
	const zeros = "AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
	f.Add(`{"kty": "OKP", "crv": "Ed25519", "x": "` + zeros + `", "d": "` + zeros + `"}`)
	f.Add(`{"kty": "RSA", "n": "AQAB", "e": "AQAB"}`)
	f.Add(`{"kty": "oct", "k": "AQAB"}`)
	f.Fuzz(func(t *testing.T, entry string) {
		switch key := parseMatchingKey(jose.Header{}, []byte(entry)).(type) {
		case nil, *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
		default:
			t.Errorf("parseMatchingKey(%s) = %T, want a public key or nil", entry, key)
		}
	})
}
