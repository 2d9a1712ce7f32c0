package ofdtest

import (
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// A Stamp describes a timestamp to build.
type Stamp struct {
	Signer           Identity
	Time             trust.Time
	WrapInResponse   bool // wrap the token in a TimeStampResp
	ResponseStatus   int
	StampedBytes     []byte // stamp these bytes instead of the signature
	WrongContentType bool   // sign the content type of a plain message
	TrailingFields   []byte // DER that follows genTime
	OmitZone         bool   // genTime without a zone
	WrongDigest      bool   // write a wrong messageDigest
}

// Make returns the timestamp over a signature value.
func (s Stamp) Make(t T, value []byte) []byte {
	t.Helper()
	if s.StampedBytes != nil {
		value = s.StampedBytes
	}

	genTime := der.Element(
		asn1.GeneralizedTime,
		[]byte(s.Time.Std().Format("20060102150405")),
		der.If(!s.OmitZone, []byte("Z")),
	)
	imprint := der.Sequence(algorithmSM3, der.OctetString(sm3Sum(value)))
	info := der.Sequence(der.Int(1), der.OID(1, 2, 3, 4), imprint, der.Int(7), genTime, s.TrailingFields)

	oidTSTInfo := der.OID(1, 2, 840, 113549, 1, 9, 16, 1, 4)
	kind := oidTSTInfo
	sum := sm3Sum(info)
	if s.WrongContentType {
		kind = der.OID(1, 2, 840, 113549, 1, 7, 1)
	}

	if s.WrongDigest {
		sum[0]++
	}

	attributes := [][]byte{encodeAttribute(contentType, kind), encodeAttribute(messageDigest, der.OctetString(sum))}
	signedData := der.Sequence(der.Int(3), der.Set(algorithmSM3),
		der.Sequence(oidTSTInfo, der.Tagged(0, der.OctetString(info))),
		der.Tagged(0, s.Signer.Certificate.Raw),
		signerInfos(
			s.Signer,
			algorithmSM3,
			attributes,
			der.OID(ofdbuild.SM2WithSM3...),
			sign(t, s.Signer, der.Set(attributes...), false, false),
		))
	token := der.Sequence(der.OID(1, 2, 840, 113549, 1, 7, 2), der.Tagged(0, signedData))
	if s.WrapInResponse {
		return der.Sequence(der.Sequence(der.Int(s.ResponseStatus)), token)
	}

	return token
}
