package certs

import (
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// A CRLTemplate describes a CRL to create.
type CRLTemplate struct {
	Number                 *big.Int // nil omits the CRL number
	BaseNumber             *big.Int // if set, the CRL is a delta of the complete CRL with this number
	ThisUpdate, NextUpdate trust.Time
	Entries                []RevokedEntry
	ExtraExtensions        []pkix.Extension // appended to the key identifier and number; the OIDs must be valid
}

// MakeCRL creates a signed CRL for tools and tests. It does not validate t, so it can create CRLs
// that ParseCRL rejects.
func MakeCRL(t CRLTemplate, issuer *Certificate, key *sm2sig.PrivateKey) ([]byte, error) {
	if issuer.key.sm2 == nil || !issuer.key.sm2.Equal(key.Public()) {
		return nil, errors.New("making a CRL: the signing key does not match the CA's certificate")
	}

	extensions := [][]byte{
		encodeExtension(
			extensionOID(35),
			false,
			der.Sequence(der.Element(asn1.Tag(0).ContextSpecific(), issuer.SubjectKeyID)),
		),
	}
	if t.Number != nil {
		extensions = append(extensions, encodeExtension(extensionOID(20), false, der.BigInt(t.Number)))
	}

	if t.BaseNumber != nil {
		extensions = append(extensions, encodeExtension(extensionOID(27), true, der.BigInt(t.BaseNumber)))
	}

	for _, e := range t.ExtraExtensions {
		extensions = append(extensions, encodeExtension(der.OID(e.Id...), e.Critical, e.Value))
	}

	var entries []byte
	for i := range t.Entries {
		entries = append(entries, t.Entries[i].encode()...)
	}

	algorithm := der.Sequence(der.OID(1, 2, 156, 10197, 1, 501))
	tbs := der.Sequence(der.Int(1), algorithm, issuer.RawSubject, encodeTime(t.ThisUpdate), encodeTime(t.NextUpdate),
		der.If(entries != nil, der.Sequence(entries)), der.Tagged(0, der.Sequence(extensions...)))
	signature, err := key.Sign(tbs)
	if err != nil {
		return nil, fmt.Errorf("making a CRL: %w", err)
	}

	return der.Sequence(tbs, algorithm, der.BitString(signature)), nil
}

func (e *RevokedEntry) encode() []byte {
	var extensions []byte
	if e.Reason != Unspecified {
		extensions = encodeExtension(extensionOID(21), false, der.Enum(int(e.Reason)))
	}

	if !e.InvalidityDate.IsZero() {
		extensions = append(
			extensions,
			encodeExtension(extensionOID(24), false, der.GeneralizedTime(e.InvalidityDate))...)
	}

	return der.Sequence(e.SerialDER, encodeTime(e.RevokedAt), der.If(extensions != nil, der.Sequence(extensions)))
}

func encodeExtension(id []byte, critical bool, value []byte) []byte {
	return der.Sequence(id, der.If(critical, der.True()), der.OctetString(value))
}

// extensionOID returns the OID of a standard X.509 extension.
func extensionOID(lastArc int) []byte { return der.OID(2, 5, 29, lastArc) }

// encodeTime returns a UTCTime for the years 1950 to 2049 and a GeneralizedTime otherwise, as RFC
// 5280 requires.
func encodeTime(t trust.Time) []byte {
	if year := t.Std().Year(); year >= 1950 && year < 2050 {
		return der.UTCTime(t)
	}

	return der.GeneralizedTime(t)
}
