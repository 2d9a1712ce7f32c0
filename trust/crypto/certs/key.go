package certs

import (
	"crypto/ecdsa"
	"crypto/rsa"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// An Algorithm is a signature algorithm for credentials.
type Algorithm string

// Supported algorithms. RSA is for sealed documents, where the national list grants it.
const (
	SM2   Algorithm = "SM2"   // SM2-with-SM3, default user id
	RS256 Algorithm = "RS256" // RSASSA-PKCS1-v1_5 with SHA-256
	RS384 Algorithm = "RS384" // with SHA-384
	RS512 Algorithm = "RS512" // with SHA-512
)

var rsaDigests = map[Algorithm]digests.Algorithm{RS256: digests.SHA256, RS384: digests.SHA384, RS512: digests.SHA512}

// RSAWithDigest returns the RSA algorithm that uses this digest, or "" if there is none.
func RSAWithDigest(digest digests.Algorithm) Algorithm {
	for alg, algDigest := range rsaDigests {
		if algDigest == digest {
			return alg
		}
	}

	return ""
}

// Family returns the name by which keys and grants refer to the algorithm: SM2, or RS256 for RSA
// with any digest. It returns "" if the algorithm is not supported.
func (a Algorithm) Family() Algorithm {
	switch {
	case a == SM2:
		return SM2
	case rsaDigests[a] != "":
		return RS256
	}

	return ""
}

// A publicKey contains at most one key. The zero value rejects all signatures.
type publicKey struct {
	id  trust.KeyID // see canonicalID
	sm2 *sm2sig.PublicKey
	ec  *ecdsa.PublicKey // a NIST curve; it verifies only certificates and CRLs
	rsa *rsa.PublicKey

	// unacceptedRSA is a key that fails the rules for rsa. Only the methods in unaccepted.go use it.
	unacceptedRSA *rsa.PublicKey
}

// canonicalID returns the SM3 of the key's canonical encoding. Only SM2 keys have several accepted
// encodings. All other keys, including unusable ones, are hashed as encoded.
func (k publicKey) canonicalID(spki []byte) trust.KeyID {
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
	case alg.Family() == RS256 && k.rsa != nil:
		digest := rsaDigests[alg]
		return rsa.VerifyPKCS1v15(k.rsa, digest.SHA2Hash(), digest.Sum(message), signature) == nil
	}

	return false
}

func (k publicKey) verifyDigest(alg Algorithm, digest, signature []byte) bool {
	switch {
	case alg == SM2 && k.sm2 != nil:
		return len(digest) == trust.HashSize && k.sm2.VerifyRawDigest(trust.Digest(digest), signature)
	case alg.Family() == RS256 && k.rsa != nil:
		return rsa.VerifyPKCS1v15(k.rsa, rsaDigests[alg].SHA2Hash(), digest, signature) == nil
	}

	return false
}
