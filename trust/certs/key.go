package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"math/big"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/sm3"
)

// An Algorithm names how a credential is signed.
type Algorithm string

// The admitted algorithms. ES256 and PS256 are for partners.
const (
	SM2   Algorithm = "SM2"   // SM2-with-SM3, default user id
	ES256 Algorithm = "ES256" // ECDSA with SHA-256 on P-256, and on no other curve
	PS256 Algorithm = "PS256" // RSASSA-PSS with SHA-256, salt of 32 bytes
)

// A publicKey holds at most one key; with none it verifies nothing.
type publicKey struct {
	id  trust.KeyID // see identify
	sm2 *sm2sig.PublicKey
	ec  *ecdsa.PublicKey // a NIST curve
	rsa *rsa.PublicKey
}

// identify returns the SM3 of the key in its one usual encoding, so that certificates which encode it otherwise have the same key: of the
// keys that can be used, only those for SM2 have others. What cannot be used is identified as carried.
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

func (k publicKey) verify(alg Algorithm, message, signature []byte) bool {
	if own, ok := k.algorithm(); !ok || own != alg {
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
	}
	return false
}

// VerifyUnder is Certificate.Verify under a key without a certificate, a SubjectPublicKeyInfo in DER. One that cannot be used verifies nothing.
func VerifyUnder(spki []byte, alg Algorithm, message, signature []byte) bool {
	key, _ := parseKey(spki)
	return key.verify(alg, message, signature)
}

// UsableKey reports whether a SubjectPublicKeyInfo in DER is a key under which VerifyUnder can verify something.
func UsableKey(spki []byte) bool {
	key, _ := parseKey(spki)
	_, ok := key.algorithm()
	return ok
}
