package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// An Algorithm is a signature algorithm for credentials.
type Algorithm string

// Supported algorithms. RS256 is for sealed documents, where the national list grants it.
const (
	SM2   Algorithm = "SM2"   // SM2-with-SM3, default user id
	RS256 Algorithm = "RS256" // RSASSA-PKCS1-v1_5 with SHA-256
)

// A publicKey contains at most one key. The zero value rejects all signatures.
type publicKey struct {
	id  trust.KeyID // see identify
	sm2 *sm2sig.PublicKey
	ec  *ecdsa.PublicKey // a NIST curve; it verifies only certificates and CRLs
	rsa *rsa.PublicKey

	rsaBits int // also of an RSA key that is unusable
}

// identify returns the SM3 of the key's canonical encoding. Only SM2 keys have several accepted encodings. All other keys, including
// unusable ones, are hashed as encoded.
func (k publicKey) identify(spki []byte) trust.KeyID {
	if k.sm2 != nil {
		return k.sm2.ID()
	}
	return trust.KeyID(sm3.Sum(spki))
}

func (k publicKey) algorithm() (Algorithm, bool) {
	switch {
	case k.sm2 != nil:
		return SM2, true
	case k.rsa != nil:
		return RS256, true
	}
	return "", false
}

func (k publicKey) verify(alg Algorithm, message, signature []byte) bool {
	switch {
	case alg == SM2 && k.sm2 != nil:
		return k.sm2.VerifyRaw(message, signature)
	case alg == RS256 && k.rsa != nil:
		hash := sha256.Sum256(message)
		return rsa.VerifyPKCS1v15(k.rsa, crypto.SHA256, hash[:], signature) == nil
	}
	return false
}
