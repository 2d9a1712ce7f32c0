package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"errors"
	"fmt"

	stdasn1 "encoding/asn1"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// An envelope is the outer structure of a certificate or CRL: the signed bytes and the issuer's
// signature.
type envelope struct {
	rawTBS          []byte
	signatureScheme signatureScheme
	signature       []byte
}

// parse reads the envelope. It calls parseTBS with the signed part, which is called tbsName in
// error messages. parseTBS returns the signed algorithm.
func (e *envelope) parse(
	input cryptobyte.String,
	tbsName string,
	parseTBS func(cryptobyte.String) (cryptobyte.String, error),
) error {
	var body, outerAlg cryptobyte.String
	switch {
	case !input.ReadASN1(&body, asn1.SEQUENCE):
		return errors.New("expected a SEQUENCE of definite length at the start")
	case !input.Empty():
		return fmt.Errorf("unexpected data: %d bytes after the end", len(input))
	case !body.ReadASN1Element((*cryptobyte.String)(&e.rawTBS), asn1.SEQUENCE):
		return errors.New("malformed " + tbsName)
	case !body.ReadASN1(&outerAlg, asn1.SEQUENCE):
		return errors.New("malformed signatureAlgorithm")
	case !body.ReadASN1BitStringAsBytes(&e.signature) || !body.Empty():
		return errors.New("malformed signatureValue")
	}

	innerAlg, err := parseTBS(e.rawTBS)
	if err != nil {
		return err
	}

	if !sameAlgorithm(innerAlg, outerAlg) {
		return errors.New("the signed and unsigned signature algorithms do not match")
	}

	e.signatureScheme = parseScheme(innerAlg)
	return nil
}

// SignatureError returns the error for a signature that no key has verified: ErrAlgorithm if it
// cannot be checked, or else ErrSignature.
func (e *envelope) SignatureError() error {
	if e.signatureScheme.keyType == digests.NoKey {
		return ErrAlgorithm
	}

	return ErrSignature
}

// A signatureScheme is the signature algorithm of a certificate or CRL. The zero value means
// unsupported.
type signatureScheme struct {
	keyType digests.KeyType
	hash    crypto.Hash // 0 for SM2, whose hash is always SM3
	isPSS   bool
}

const oidRSAPSS = "1.2.840.113549.1.1.10"

// parseScheme parses the content of an AlgorithmIdentifier. An unsupported algorithm gives the zero
// scheme, which rejects all signatures.
func parseScheme(alg cryptobyte.String) signatureScheme {
	var oid stdasn1.ObjectIdentifier
	if !alg.ReadASN1ObjectIdentifier(&oid) {
		return signatureScheme{}
	}

	if oid.String() == oidRSAPSS {
		return parsePSS(alg)
	}

	if !alg.Empty() && !bytes.Equal(alg, stdasn1.NullBytes) {
		return signatureScheme{}
	}

	if info := digests.LookupOID(oid.String()); info.KeyType != digests.NoKey && info.Digest.IsAccepted() {
		return signatureScheme{keyType: info.KeyType, hash: info.Digest.SHA2Hash()}
	}

	return signatureScheme{}
}

// sameAlgorithm reports whether the signed and unsigned AlgorithmIdentifiers are equivalent. Some
// CAs write NULL parameters in only one.
func sameAlgorithm(a, b cryptobyte.String) bool {
	return bytes.Equal(bytes.TrimSuffix(a, stdasn1.NullBytes), bytes.TrimSuffix(b, stdasn1.NullBytes))
}

// pssHashes maps each accepted encoding of RSASSA-PSS-params to its hash. The message and MGF1 must use
// the same hash, and the salt must be as long as the digest. The hash parameters may be NULL or absent.
var pssHashes = func() map[string]crypto.Hash {
	hashesByParams := make(map[string]crypto.Hash)
	for lastArc, hash := range map[int]crypto.Hash{1: crypto.SHA256, 2: crypto.SHA384, 3: crypto.SHA512} {
		for _, hasNull := range []bool{true, false} {
			identifier := der.Sequence(
				der.OID(2, 16, 840, 1, 101, 3, 4, 2, lastArc),
				der.If(hasNull, stdasn1.NullBytes),
			)
			mgf1 := der.Sequence(der.OID(1, 2, 840, 113549, 1, 1, 8), identifier)
			hashesByParams[string(der.Sequence(
				der.Tagged(0, identifier),
				der.Tagged(1, mgf1),
				der.Tagged(2, der.Int(hash.Size())),
			))] = hash
		}
	}

	return hashesByParams
}()

func parsePSS(params cryptobyte.String) signatureScheme {
	hash, ok := pssHashes[string(params)]
	if !ok {
		return signatureScheme{}
	}

	return signatureScheme{keyType: digests.RSA, hash: hash, isPSS: true}
}

// matchesKey reports whether the key type matches the scheme.
func (s signatureScheme) matchesKey(key publicKey) bool {
	return (s.keyType == digests.SM2 && key.sm2 != nil) ||
		(s.keyType == digests.ECDSA && key.ec != nil) ||
		(s.keyType == digests.RSA && key.rsa != nil)
}

// verify checks a signature. The key type must match the scheme, so ECDSA and SM2 cannot be confused.
func (s signatureScheme) verify(key publicKey, message, signature []byte) bool {
	switch {
	case s.keyType == digests.SM2 && key.sm2 != nil:
		rs, _ := sm2sig.Normalize(signature)
		return key.sm2.VerifyRaw(message, rs)
	case s.keyType == digests.ECDSA && key.ec != nil:
		return ecdsa.VerifyASN1(key.ec, s.digest(message), signature)
	case s.keyType == digests.RSA && key.rsa != nil && s.isPSS:
		options := &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash, Hash: s.hash}
		return rsa.VerifyPSS(key.rsa, s.hash, s.digest(message), signature, options) == nil
	case s.keyType == digests.RSA && key.rsa != nil:
		return rsa.VerifyPKCS1v15(key.rsa, s.hash, s.digest(message), signature) == nil
	}

	return false
}

func (s signatureScheme) digest(message []byte) []byte {
	h := s.hash.New()
	h.Write(message)
	return h.Sum(nil)
}
