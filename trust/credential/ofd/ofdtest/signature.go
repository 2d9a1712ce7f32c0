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
	FormV1      = "v1"
	FormV4      = "v4"
	FormV5      = "v5"
	FormMessage = "message"
	FormBare    = "bare"
	FormBareRSA = "bare RSA" // adbe.x509.rsa_sha1
)

// A Value describes a signed value to build.
type Value struct {
	Form          string
	Signer        Identity
	Seal          []byte     // DER; v1, v4, v5
	Time          trust.Time // default: SignedAt
	RawSignature  bool       // the signature as r ‖ s
	BitEncoding   BitEncoding
	EndInZeroByte bool // retry until the signature ends in a zero byte

	Property  string // propertyInfo
	TimeText  string // v1: this text in place of a UTCTime
	Timestamp []byte // the fifth element (v4, v5)
	Stamp     *Stamp // replaces Timestamp with a stamp over the signature value (v4, v5)
	DataHash  []byte // default: the correct hash
	Algorithm stdasn1.ObjectIdentifier

	// Options for FormMessage.
	WithAttributes, AttachContent, AttachDigest, NoCertificate, UnsortedAttributes bool

	DigestAlgorithm stdasn1.ObjectIdentifier // default: SM3, or SHA-256 for RSA
	ContentType     stdasn1.ObjectIdentifier // the unsigned type of an SM2 message; default: data

	RSAPayload func(digest []byte) []byte // returns what an RSA key signs; default: a DigestInfo
}

// Make returns the signed value over data.
func (v Value) Make(t T, data []byte) []byte {
	t.Helper()
	if v.Algorithm == nil {
		v.Algorithm = ofdbuild.SM2WithSM3
	}

	isRSA := v.Signer.RSAKey != nil
	if isRSA && v.DigestAlgorithm == nil {
		v.DigestAlgorithm = SHA256
	}

	v.Time = cmp.Or(v.Time, SignedAt)
	switch v.Form {
	case FormBareRSA:
		return der.OctetString(v.signRSA(t, data))
	case FormMessage:
		if isRSA {
			return v.rsaMessage(t, data)
		}

		return v.sm2Message(t, data)
	case FormBare:
		return sign(t, v.Signer, data, v.RawSignature, v.EndInZeroByte)
	}

	if v.DataHash == nil {
		v.DataHash = sm3Sum(data)
	}

	version := map[string]int{FormV1: 1, FormV4: 4, FormV5: 5}[v.Form]
	signer := slices.Concat(der.OctetString(v.Signer.Certificate.Raw), der.OID(v.Algorithm...))
	toSign := der.Sequence(
		der.Int(version),
		v.Seal,
		v.timeInfo(),
		v.BitEncoding.encode(v.DataHash),
		der.IA5String(v.Property),
		der.If(v.Form == FormV1, signer),
	)
	var signature []byte
	if isRSA {
		signature = v.signRSA(t, toSign)
	} else {
		signature = sign(t, v.Signer, toSign, v.RawSignature, v.EndInZeroByte)
	}

	if v.Stamp != nil {
		v.Timestamp = v.Stamp.Make(t, signature)
	}

	return der.Sequence(
		toSign,
		der.If(v.Form != FormV1, signer),
		v.BitEncoding.encode(signature),
		v.BitEncoding.encodeTimestamp(v.Timestamp),
	)
}

func (v Value) timeInfo() []byte {
	switch {
	case v.Form != FormV1:
		return der.GeneralizedTime(v.Time)
	case v.TimeText != "":
		return v.BitEncoding.encode([]byte(v.TimeText))
	}

	return v.BitEncoding.encode(der.UTCTime(v.Time))
}

func (v Value) sm2Message(t T, content []byte) []byte {
	oidData := der.OID(1, 2, 156, 10197, 6, 1, 4, 2, 1)
	if v.AttachDigest {
		content = sm3Sum(content)
	}

	signedBytes := content
	var attributes [][]byte
	if v.WithAttributes {
		attributes = [][]byte{
			encodeAttribute(contentType, oidData),
			encodeAttribute(signingTime, der.UTCTime(v.Time)),
			encodeAttribute(messageDigest, der.OctetString(sm3Sum(content))),
		}
		if v.UnsortedAttributes {
			slices.Reverse(attributes)
		}

		signedBytes = der.Set(attributes...)
	}

	algorithm := algorithmSM3
	if v.DigestAlgorithm != nil {
		algorithm = der.Sequence(der.OID(v.DigestAlgorithm...))
	}

	unsignedType := oidData
	if v.ContentType != nil {
		unsignedType = der.OID(v.ContentType...)
	}

	signedData := der.Sequence(der.Int(1), der.Set(algorithm),
		der.Sequence(unsignedType, der.If(v.AttachContent || v.AttachDigest, der.Tagged(0, der.OctetString(content)))),
		der.If(!v.NoCertificate, der.Tagged(0, v.Signer.Certificate.Raw)),
		signerInfos(
			v.Signer,
			algorithm,
			attributes,
			der.OID(1, 2, 156, 10197, 1, 301, 1),
			sign(t, v.Signer, signedBytes, v.RawSignature, v.EndInZeroByte),
		))
	return der.Sequence(der.OID(1, 2, 156, 10197, 6, 1, 4, 2, 2), der.Tagged(0, signedData))
}

var algorithmSM3 = der.Sequence(der.OID(1, 2, 156, 10197, 1, 401))

func signerInfos(signer Identity, digestAlgorithm []byte, attributes [][]byte, algorithm, signature []byte) []byte {
	return der.Set(der.Sequence(
		der.Int(1),
		der.Sequence(signer.Certificate.RawIssuer, signer.Certificate.SerialDER),
		digestAlgorithm,
		der.If(attributes != nil, der.Tagged(0, attributes...)),
		der.Sequence(algorithm),
		der.OctetString(signature),
	))
}

// The last arcs of the PKCS #9 attribute types.
const (
	contentType   = 3
	messageDigest = 4
	signingTime   = 5
)

func encodeAttribute(arc int, value []byte) []byte {
	return der.Sequence(der.OID(1, 2, 840, 113549, 1, 9, arc), der.Set(value))
}

func sm3Sum(data []byte) []byte {
	sum := sm3.Sum(data)
	return sum[:]
}
