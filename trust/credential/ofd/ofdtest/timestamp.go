package ofdtest

import (
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// A Stamp describes a time stamp to build.
type Stamp struct {
	By          Holder
	Time        trust.Time
	Response    bool   // wrap the token in a TimeStampResp
	Status      int    // of the response
	Of          []byte // stamp these bytes instead of the signature
	NoType      bool   // sign the content type of a plain message
	AfterTime   []byte // DER that follows genTime
	Local       bool   // genTime without a zone
	OtherDigest bool   // write a wrong messageDigest
}

// Make returns the time stamp over a signature value.
func (s Stamp) Make(t T, value []byte) []byte {
	t.Helper()
	if s.Of != nil {
		value = s.Of
	}

	genTime := der.Element(
		asn1.GeneralizedTime,
		[]byte(s.Time.Std().Format("20060102150405")),
		der.If(!s.Local, []byte("Z")),
	)
	imprint := der.Sequence(algorithmSM3, der.Octets(digest(value)))
	info := der.Sequence(der.Int(1), der.OID(1, 2, 3, 4), imprint, der.Int(7), genTime, s.AfterTime)

	oidTSTInfo := der.OID(1, 2, 840, 113549, 1, 9, 16, 1, 4)
	kind := oidTSTInfo
	sum := digest(info)
	if s.NoType {
		kind = der.OID(1, 2, 840, 113549, 1, 7, 1)
	}

	if s.OtherDigest {
		sum[0]++
	}

	attributes := [][]byte{attribute(contentType, kind), attribute(messageDigest, der.Octets(sum))}
	signedData := der.Sequence(der.Int(3), der.Set(algorithmSM3),
		der.Sequence(oidTSTInfo, der.Tagged(0, der.Octets(info))),
		der.Tagged(0, s.By.Certificate.Raw),
		signerInfos(
			s.By,
			algorithmSM3,
			attributes,
			der.OID(ofdbuild.SM2WithSM3...),
			sign(t, s.By, der.Set(attributes...), false, false),
		))
	token := der.Sequence(der.OID(1, 2, 840, 113549, 1, 7, 2), der.Tagged(0, signedData))
	if s.Response {
		return der.Sequence(der.Sequence(der.Int(s.Status)), token)
	}

	return token
}
