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
	rawTBS       []byte
	signatureAlg signatureScheme
	signature    []byte
}

// parse reads the envelope. It calls parseTBS with the signed part, which errors call tbsName.
// parseTBS returns the signed algorithm.
func (e *envelope) parse(
	input cryptobyte.String,
	tbsName string,
	parseTBS func(cryptobyte.String) (cryptobyte.String, error),
) error {
	var whole, outerAlg cryptobyte.String
	switch {
	case !input.ReadASN1(&whole, asn1.SEQUENCE):
		return errors.New("no SEQUENCE of known length at the start")
	case !input.Empty():
		return fmt.Errorf("%d bytes after its end", len(input))
	case !whole.ReadASN1Element((*cryptobyte.String)(&e.rawTBS), asn1.SEQUENCE):
		return errors.New("malformed " + tbsName)
	case !whole.ReadASN1(&outerAlg, asn1.SEQUENCE):
		return errors.New("malformed signatureAlgorithm")
	case !whole.ReadASN1BitStringAsBytes(&e.signature) || !whole.Empty():
		return errors.New("malformed signatureValue")
	}

	innerAlg, err := parseTBS(e.rawTBS)
	if err != nil {
		return err
	}

	if !sameAlgorithm(innerAlg, outerAlg) {
		return errors.New("the signed and the unsigned signature algorithm differ")
	}

	e.signatureAlg = parseScheme(innerAlg)
	return nil
}

// SignatureError returns the error for a signature that no key has verified: ErrAlgorithm if it
// cannot be checked, or else ErrSignature.
func (e *envelope) SignatureError() error {
	if e.signatureAlg.kind == digests.NoKey {
		return ErrAlgorithm
	}

	return ErrSignature
}

// A signatureScheme is the signature algorithm of a certificate or CRL. The zero value means
// unsupported.
type signatureScheme struct {
	kind digests.Key
	hash crypto.Hash // 0 for SM2, whose hash is always SM3
	pss  bool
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

	if named := digests.OfOID(oid.String()); named.Key != digests.NoKey && named.Digest.Accepted() {
		return signatureScheme{kind: named.Key, hash: named.Digest.SHA2()}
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
	known := make(map[string]crypto.Hash)
	for last, hash := range map[int]crypto.Hash{1: crypto.SHA256, 2: crypto.SHA384, 3: crypto.SHA512} {
		for _, null := range []bool{true, false} {
			identifier := der.Sequence(der.OID(2, 16, 840, 1, 101, 3, 4, 2, last), der.If(null, stdasn1.NullBytes))
			mgf1 := der.Sequence(der.OID(1, 2, 840, 113549, 1, 1, 8), identifier)
			known[string(der.Sequence(
				der.Tagged(0, identifier),
				der.Tagged(1, mgf1),
				der.Tagged(2, der.Int(hash.Size())),
			))] = hash
		}
	}

	return known
}()

func parsePSS(params cryptobyte.String) signatureScheme {
	hash, ok := pssHashes[string(params)]
	if !ok {
		return signatureScheme{}
	}

	return signatureScheme{kind: digests.RSA, hash: hash, pss: true}
}

// fits reports whether the key type matches the scheme.
func (s signatureScheme) fits(key publicKey) bool {
	return (s.kind == digests.SM2 && key.sm2 != nil) ||
		(s.kind == digests.ECDSA && key.ec != nil) ||
		(s.kind == digests.RSA && key.rsa != nil)
}

// verify checks a signature. The key type must match the scheme, so ECDSA and SM2 cannot be confused.
func (s signatureScheme) verify(key publicKey, signed, signature []byte) bool {
	switch {
	case s.kind == digests.SM2 && key.sm2 != nil:
		rs, _ := sm2sig.Normalize(signature)
		return key.sm2.VerifyRaw(signed, rs)
	case s.kind == digests.ECDSA && key.ec != nil:
		return ecdsa.VerifyASN1(key.ec, s.sum(signed), signature)
	case s.kind == digests.RSA && key.rsa != nil && s.pss:
		options := &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash, Hash: s.hash}
		return rsa.VerifyPSS(key.rsa, s.hash, s.sum(signed), signature, options) == nil
	case s.kind == digests.RSA && key.rsa != nil:
		return rsa.VerifyPKCS1v15(key.rsa, s.hash, s.sum(signed), signature) == nil
	}

	return false
}

func (s signatureScheme) sum(message []byte) []byte {
	h := s.hash.New()
	h.Write(message)
	return h.Sum(nil)
}
