package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"math/big"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// An Algorithm is a signature algorithm for credentials.
type Algorithm string

// Supported algorithms. ES256 and PS256 are for partners. RS256 is for sealed documents, where the national list grants it.
const (
	SM2   Algorithm = "SM2"   // SM2-with-SM3, default user id
	ES256 Algorithm = "ES256" // ECDSA with SHA-256, P-256 only
	PS256 Algorithm = "PS256" // RSASSA-PSS with SHA-256, salt of 32 bytes
	RS256 Algorithm = "RS256" // RSASSA-PKCS1-v1_5 with SHA-256
)

// A publicKey contains at most one key. The zero value rejects all signatures.
type publicKey struct {
	id  trust.KeyID // see identify
	sm2 *sm2sig.PublicKey
	ec  *ecdsa.PublicKey // a NIST curve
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
	case k.ec != nil && k.ec.Curve == elliptic.P256():
		return ES256, true
	case k.rsa != nil:
		return PS256, true
	}
	return "", false
}

func (k publicKey) can(alg Algorithm) bool {
	own, ok := k.algorithm()
	return ok && (own == alg || own == PS256 && alg == RS256)
}

func (k publicKey) verify(alg Algorithm, message, signature []byte) bool {
	if !k.can(alg) {
		return false
	}
	switch alg {
	case SM2:
		return k.sm2.VerifyRaw(message, signature)
	case ES256:
		if len(signature) != 64 {
			return false
		}
		r, s := new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:])
		hash := sha256.Sum256(message)
		return ecdsa.Verify(k.ec, hash[:], r, s)
	case PS256:
		hash := sha256.Sum256(message)
		options := &rsa.PSSOptions{SaltLength: sha256.Size, Hash: crypto.SHA256}
		return rsa.VerifyPSS(k.rsa, crypto.SHA256, hash[:], signature, options) == nil
	case RS256:
		hash := sha256.Sum256(message)
		return rsa.VerifyPKCS1v15(k.rsa, crypto.SHA256, hash[:], signature) == nil
	}
	return false
}
