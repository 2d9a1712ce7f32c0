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
	Number                 *big.Int // nil: none
	Base                   *big.Int // makes it a delta CRL to the complete one with this number
	ThisUpdate, NextUpdate trust.Time
	Entries                []RevokedEntry
	Extra                  []pkix.Extension // appended to the key identifier and number; the OIDs must be valid
}

// MakeCRL creates a signed CRL for tools and tests. It does not validate t, so it can create CRLs
// that ParseCRL rejects.
func MakeCRL(t CRLTemplate, issuer *Certificate, key *sm2sig.PrivateKey) ([]byte, error) {
	if issuer.key.sm2 == nil || !issuer.key.sm2.Equal(key.Public()) {
		return nil, errors.New("making a CRL: the signing key is not the one in the CA's certificate")
	}

	extensions := [][]byte{
		encodeExtension(idCE(35), false, der.Sequence(der.Element(asn1.Tag(0).ContextSpecific(), issuer.SubjectKeyID))),
	}
	if t.Number != nil {
		extensions = append(extensions, encodeExtension(idCE(20), false, der.BigInt(t.Number)))
	}

	if t.Base != nil {
		extensions = append(extensions, encodeExtension(idCE(27), true, der.BigInt(t.Base)))
	}

	for _, e := range t.Extra {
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

	return der.Sequence(tbs, algorithm, der.Bits(signature)), nil
}

func (e *RevokedEntry) encode() []byte {
	var extensions []byte
	if e.Reason != Unspecified {
		extensions = encodeExtension(idCE(21), false, der.Enum(int(e.Reason)))
	}

	if !e.Invalid.IsZero() {
		extensions = append(extensions, encodeExtension(idCE(24), false, der.GeneralizedTime(e.Invalid))...)
	}

	return der.Sequence(e.SerialDER, encodeTime(e.Revoked), der.If(extensions != nil, der.Sequence(extensions)))
}

func encodeExtension(id []byte, critical bool, value []byte) []byte {
	return der.Sequence(id, der.If(critical, der.True()), der.Octets(value))
}

// idCE returns the OID of a standard X.509 extension.
func idCE(last int) []byte { return der.OID(2, 5, 29, last) }

// encodeTime returns a UTCTime for the years 1950 to 2049 and a GeneralizedTime otherwise, as RFC
// 5280 requires.
func encodeTime(t trust.Time) []byte {
	if year := t.Std().Year(); year >= 1950 && year < 2050 {
		return der.UTCTime(t)
	}

	return der.GeneralizedTime(t)
}
