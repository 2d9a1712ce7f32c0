package ofdtest

import (
	"cmp"
	stdasn1 "encoding/asn1"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// The forms of a signed value.
const (
	V1      = "v1"
	V4      = "v4"
	V5      = "v5"
	Message = "message"
	Bare    = "bare"
)

// A Value describes a signed value to build.
type Value struct {
	Form    string
	Signer  Holder
	Seal    []byte     // DER; v1, v4, v5
	Time    trust.Time // zero: Signed
	Raw     bool       // the signature as r ‖ s
	Bits    Bits
	ZeroEnd bool // retry until the signature ends in a zero byte

	Property  string // propertyInfo
	TimeText  string // v1: this text in place of a UTCTime
	TimeStamp []byte // the fifth element (v4, v5)
	Stamp     *Stamp // replaces TimeStamp with a stamp over the signature value (v4, v5)
	DataHash  []byte // default: the correct hash
	Algorithm stdasn1.ObjectIdentifier

	// Options of the Message form.
	Attributes, Attached, AttachedDigest, NoCertificate, Unsorted bool

	Digest      stdasn1.ObjectIdentifier // default: SM3, or SHA-256 for RSA
	ContentType stdasn1.ObjectIdentifier // the unsigned type of an SM2 message; default: data
}

// Make returns the signed value over data.
func (v Value) Make(t T, data []byte) []byte {
	t.Helper()
	if v.Algorithm == nil {
		v.Algorithm = ofdbuild.SM2WithSM3
	}

	v.Time = cmp.Or(v.Time, Signed)
	switch v.Form {
	case Message:
		if v.Signer.RSA != nil {
			return v.rsaMessage(t, data)
		}

		return v.message(t, data)
	case Bare:
		return sign(t, v.Signer, data, v.Raw, v.ZeroEnd)
	}

	if v.DataHash == nil {
		v.DataHash = digest(data)
	}

	version := map[string]int{V1: 1, V4: 4, V5: 5}[v.Form]
	signer := slices.Concat(der.Octets(v.Signer.Certificate.Raw), der.OID(v.Algorithm...))
	toSign := der.Sequence(
		der.Int(version),
		v.Seal,
		v.timeInfo(),
		v.Bits.encode(v.DataHash),
		der.IA5(v.Property),
		der.If(v.Form == V1, signer),
	)
	signature := sign(t, v.Signer, toSign, v.Raw, v.ZeroEnd)
	if v.Stamp != nil {
		v.TimeStamp = v.Stamp.Make(t, signature)
	}

	return der.Sequence(toSign, der.If(v.Form != V1, signer), v.Bits.encode(signature), v.Bits.timeStamp(v.TimeStamp))
}

func (v Value) timeInfo() []byte {
	switch {
	case v.Form != V1:
		return der.GeneralizedTime(v.Time)
	case v.TimeText != "":
		return v.Bits.encode([]byte(v.TimeText))
	}

	return v.Bits.encode(der.UTCTime(v.Time))
}

func (v Value) message(t T, content []byte) []byte {
	oidData := der.OID(1, 2, 156, 10197, 6, 1, 4, 2, 1)
	if v.AttachedDigest {
		content = digest(content)
	}

	signed := content
	var attributes [][]byte
	if v.Attributes {
		attributes = [][]byte{
			attribute(contentType, oidData),
			attribute(signingTime, der.UTCTime(v.Time)),
			attribute(messageDigest, der.Octets(digest(content))),
		}
		if v.Unsorted {
			slices.Reverse(attributes)
		}

		signed = der.Set(attributes...)
	}

	algorithm := algorithmSM3
	if v.Digest != nil {
		algorithm = der.Sequence(der.OID(v.Digest...))
	}

	unsignedType := oidData
	if v.ContentType != nil {
		unsignedType = der.OID(v.ContentType...)
	}

	signedData := der.Sequence(der.Int(1), der.Set(algorithm),
		der.Sequence(unsignedType, der.If(v.Attached || v.AttachedDigest, der.Tagged(0, der.Octets(content)))),
		der.If(!v.NoCertificate, der.Tagged(0, v.Signer.Certificate.Raw)),
		signerInfos(
			v.Signer,
			algorithm,
			attributes,
			der.OID(1, 2, 156, 10197, 1, 301, 1),
			sign(t, v.Signer, signed, v.Raw, v.ZeroEnd),
		))
	return der.Sequence(der.OID(1, 2, 156, 10197, 6, 1, 4, 2, 2), der.Tagged(0, signedData))
}

var algorithmSM3 = der.Sequence(der.OID(1, 2, 156, 10197, 1, 401))

func signerInfos(signer Holder, digestAlgorithm []byte, attributes [][]byte, algorithm, signature []byte) []byte {
	return der.Set(der.Sequence(
		der.Int(1),
		der.Sequence(signer.Certificate.RawIssuer, signer.Certificate.SerialDER),
		digestAlgorithm,
		der.If(attributes != nil, der.Tagged(0, attributes...)),
		der.Sequence(algorithm),
		der.Octets(signature),
	))
}

// The last arcs of the PKCS #9 attribute types.
const (
	contentType   = 3
	messageDigest = 4
	signingTime   = 5
)

func attribute(arc int, value []byte) []byte {
	return der.Sequence(der.OID(1, 2, 840, 113549, 1, 9, arc), der.Set(value))
}

func digest(data []byte) []byte {
	sum := sm3.Sum(data)
	return sum[:]
}
