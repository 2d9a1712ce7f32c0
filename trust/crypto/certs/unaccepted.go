package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	stdasn1 "encoding/asn1"
	"errors"
	"fmt"
	"math/big"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// This file examines document signatures that no trust list can accept. Its results can show that
// a document was altered. They must never count in favour of a document, a timestamp or a
// certificate, so nothing else in this package calls it.

// minExaminedRSABits is the size of the smallest key that crypto/rsa supports.
const minExaminedRSABits = 1024

// RSABits returns the size of the certificate's RSA key, even if the key is not accepted. It
// returns 0 for any other key.
func (c *Certificate) RSABits() int {
	key := cmp.Or(c.key.rsa, c.key.unacceptedRSA)
	if key == nil {
		return 0
	}

	return key.N.BitLen()
}

// CheckRSASize returns an error if the certificate has an RSA key that is too small or too large
// for its signatures to be examined at all.
func (c *Certificate) CheckRSASize() error {
	if bits := c.RSABits(); bits != 0 && (bits < minExaminedRSABits || bits > maxRSABits) {
		return fmt.Errorf("RSA key has %d bits, must have %d to %d", bits, minExaminedRSABits, maxRSABits)
	}

	return nil
}

// examinableRSAKey returns the RSA key if crypto/rsa can use it in bounded time, and otherwise nil.
func (c *Certificate) examinableRSAKey() *rsa.PublicKey {
	key := cmp.Or(c.key.rsa, c.key.unacceptedRSA)
	if key == nil || c.CheckRSASize() != nil {
		return nil
	}

	hasValidModulus := key.N.Sign() > 0 && key.N.Bit(0) == 1
	hasValidExponent := key.E >= 3 && key.E <= maxRSAExponent && key.E%2 == 1
	if !hasValidModulus || !hasValidExponent {
		return nil
	}

	return key
}

// RecoverRSADigest returns the digest inside an RSASSA-PKCS1-v1_5 signature (RFC 8017, 9.2), for a
// key of 1,024 to 8,192 bits. The caller compares it with the digest of the message. Unlike a
// verification, this distinguishes a different message from an unknown encoding.
//
// The error is ErrSignature if the key did not make such a signature. It is ErrAlgorithm if the key
// is unusable, or if the key signed something other than the DigestInfo of a known algorithm.
func (c *Certificate) RecoverRSADigest(signature []byte) (digests.Algorithm, []byte, error) {
	key := c.examinableRSAKey()
	if key == nil {
		return "", nil, ErrAlgorithm
	}

	signature = bytes.TrimLeft(signature, "\x00") // some signers drop or add leading zeros
	if len(signature) > key.Size() {
		return "", nil, ErrSignature
	}

	// The block is 00 01 FF…FF 00 and the payload. crypto/rsa then checks that padding.
	value := new(big.Int).SetBytes(signature)
	block := new(big.Int).Exp(value, big.NewInt(int64(key.E)), key.N).Bytes()
	_, payload, _ := bytes.Cut(block, []byte{0})
	switch err := rsa.VerifyPKCS1v15(key, 0, payload, value.FillBytes(make([]byte, key.Size()))); {
	case errors.Is(err, rsa.ErrVerification):
		return "", nil, ErrSignature
	case err != nil:
		return "", nil, ErrAlgorithm
	}

	return parseDigestInfo(payload)
}

// parseDigestInfo accepts NULL or absent parameters, because signers write both.
func parseDigestInfo(der cryptobyte.String) (digests.Algorithm, []byte, error) {
	var info, identifier, digest cryptobyte.String
	var oid stdasn1.ObjectIdentifier
	isWellFormed := der.ReadASN1(&info, asn1.SEQUENCE) && der.Empty() &&
		info.ReadASN1(&identifier, asn1.SEQUENCE) && identifier.ReadASN1ObjectIdentifier(&oid) &&
		(identifier.Empty() || bytes.Equal(identifier, stdasn1.NullBytes)) &&
		info.ReadASN1(&digest, asn1.OCTET_STRING) && info.Empty()
	if !isWellFormed {
		return "", nil, ErrAlgorithm
	}

	algorithm := digests.LookupOID(oid.String()).Digest
	if h := algorithm.New(); h == nil || h.Size() != len(digest) {
		return "", nil, ErrAlgorithm
	}

	return algorithm, digest, nil
}

// MatchesPSSOrECDSA reports whether signature signs digest, which was computed with hash, under
// RSASSA-PSS or ECDSA. Both have variants that are not tried, so false proves nothing.
func (c *Certificate) MatchesPSSOrECDSA(hash crypto.Hash, digest, signature []byte) bool {
	if c.key.ec != nil {
		return ecdsa.VerifyASN1(c.key.ec, digest, signature)
	}

	key := c.examinableRSAKey()
	return key != nil && rsa.VerifyPSS(key, hash, digest, signature, nil) == nil
}
