package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	stdasn1 "encoding/asn1"
	"errors"
	"fmt"
	"math/big"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Bounds on usable RSA keys. Smaller moduli are too weak and larger ones too slow. The other rules
// follow FIPS 186-5, sections 5.1 and 5.4. The standard library's own bounds depend on process
// settings, but are never narrower.
const (
	minRSABits     = 2048
	maxRSABits     = 8192
	minRSAExponent = 1<<16 + 1
	maxRSAExponent = 1<<31 - 1
)

// OIDs of key algorithms and curves.
const (
	oidRSA          = "1.2.840.113549.1.1.1"
	oidEC           = "1.2.840.10045.2.1"
	oidSM2Curve     = "1.2.156.10197.1.301"
	oidSM2Signature = "1.2.156.10197.1.301.1"
)

var curvesByOID = map[string]elliptic.Curve{
	"1.2.840.10045.3.1.7": elliptic.P256(),
	"1.3.132.0.34":        elliptic.P384(),
	"1.3.132.0.35":        elliptic.P521(),
}

// parseKeyLeniently parses a SubjectPublicKeyInfo. An unusable key is only a defect, so the
// certificate can still be displayed and identified.
func parseKeyLeniently(spki []byte) (key publicKey, defects []string) {
	if sm2Key, err := sm2sig.ParsePublicKey(spki); err == nil { // fast path: a canonical SM2 key
		return publicKey{sm2: sm2Key}, nil
	}

	key, defect, err := readSPKI(spki)
	if err != nil {
		return publicKey{unacceptedRSA: key.unacceptedRSA}, []string{fmt.Sprintf("unusable public key: %v", err)}
	}

	if defect != "" {
		defects = []string{defect}
	}

	return key, defects
}

func readSPKI(spki cryptobyte.String) (key publicKey, defect string, err error) {
	var content, algorithmIdentifier cryptobyte.String
	var algorithm, curve stdasn1.ObjectIdentifier
	var keyBytes []byte
	if !spki.ReadASN1(&content, asn1.SEQUENCE) ||
		!spki.Empty() ||
		!content.ReadASN1(&algorithmIdentifier, asn1.SEQUENCE) ||
		!algorithmIdentifier.ReadASN1ObjectIdentifier(&algorithm) ||
		!content.ReadASN1BitStringAsBytes(&keyBytes) ||
		!content.Empty() {
		return key, "", errors.New("malformed SubjectPublicKeyInfo")
	}

	parameters := algorithmIdentifier
	hasNamedCurve := algorithmIdentifier.ReadASN1ObjectIdentifier(&curve) && algorithmIdentifier.Empty()
	switch algorithmOID := algorithm.String(); {
	case algorithmOID == oidRSA && string(parameters) == string(stdasn1.NullBytes):
		key, err = readRSAKey(keyBytes)
	case algorithmOID == oidEC && hasNamedCurve && curve.String() == oidSM2Curve:
		defect = "non-canonical encoding of the public key"
		key.sm2, err = sm2sig.FromPoint(keyBytes)
	case algorithmOID == oidEC && hasNamedCurve && curve.String() == oidSM2Signature:
		defect = "public key names the SM2 signature as its curve"
		key.sm2, err = sm2sig.FromPoint(keyBytes)
	case algorithmOID == oidEC && hasNamedCurve && curvesByOID[curve.String()] != nil:
		key.ec, err = ecdsa.ParseUncompressedPublicKey(curvesByOID[curve.String()], keyBytes)
	case algorithmOID == oidSM2Curve, algorithmOID == oidSM2Signature:
		// instead of id-ecPublicKey with a curve parameter
		defect = "public key names the SM2 curve as its algorithm"
		key.sm2, err = sm2sig.FromPoint(keyBytes)
	default:
		err = fmt.Errorf("algorithm %s or its parameters are not supported", algorithmOID)
	}

	return key, defect, err
}

func readRSAKey(der cryptobyte.String) (publicKey, error) {
	var content cryptobyte.String
	n := new(big.Int)
	e := 0
	if !der.ReadASN1(&content, asn1.SEQUENCE) ||
		!der.Empty() ||
		!content.ReadASN1Integer(n) ||
		!content.ReadASN1Integer(&e) ||
		!content.Empty() {
		return publicKey{}, errors.New("malformed RSA key")
	}

	key := &rsa.PublicKey{N: n, E: e}
	if err := validateRSAKey(key); err != nil {
		return publicKey{unacceptedRSA: key}, err
	}

	return publicKey{rsa: key}, nil
}

func validateRSAKey(key *rsa.PublicKey) error {
	switch bits := key.N.BitLen(); {
	case bits < minRSABits || bits > maxRSABits:
		return fmt.Errorf("RSA key has %d bits, must have %d to %d", bits, minRSABits, maxRSABits)
	case bits%2 == 1 || key.N.Sign() < 0 || key.N.Bit(0) == 0:
		return errors.New("invalid RSA modulus: it is negative, is even, or has an odd number of bits")
	case key.E < minRSAExponent || key.E > maxRSAExponent || key.E%2 == 0:
		return fmt.Errorf("RSA exponent is %d, must be an odd number from %d to %d",
			key.E, minRSAExponent, maxRSAExponent)
	}

	return nil
}
