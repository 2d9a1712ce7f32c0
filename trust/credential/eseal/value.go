package eseal

import (
	"bytes"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A Value is the content of a SignedValue file of OFD, or of the /Contents of a PDF signature.
// Exactly one field is set.
type Value struct {
	SealSignature *Signature
	Message       *Message
	BareSignature []byte // SEQUENCE{r, s} or r ‖ s, without a certificate
	BareRSA       []byte // the signature of adbe.x509.rsa_sha1, whose certificate is outside the value
}

// ParseValue parses a signed value. The first inner element determines the form: an OID (GB/T
// 35275), an INTEGER (a bare SM2 signature) or a SEQUENCE (a signature with a seal). A value that is
// one OCTET STRING is a bare RSA signature. The error is a *MalformedError, a
// credential.UnacceptedFormError, or wraps ErrTooLarge.
func ParseValue(data []byte) (*Value, error) {
	if signature := parseBareRSA(data); signature != nil {
		return &Value{BareRSA: signature}, nil
	}

	open := newParseState(data, MaxValueSize, "signed value").openDER
	if e, _ := readBER(data); bytes.HasPrefix(e.content, []byte{byte(asn1.OBJECT_IDENTIFIER)}) {
		open = newParseState(data, MaxValueSize, "signed value").openBER
	}

	r := open(data, "signed value")
	v := new(Value)
	switch {
	case r.err != nil && len(data) == sm2sig.RawSignatureSize:
		return &Value{BareSignature: data}, nil
	case r.nextHasTag(asn1.OBJECT_IDENTIFIER):
		v.Message = readMessage(r)
	case r.nextHasTag(asn1.INTEGER):
		if rs, _ := sm2sig.Normalize(data); rs == nil {
			r.failMalformed("SM2 signature: expected two valid INTEGERs, r and s")
		}

		v.BareSignature = data
	case r.nextHasTag(asn1.SEQUENCE):
		v.SealSignature = readSignature(r)
	default:
		r.failMalformed("signed value: not a sealed signature, a signed message or an SM2 signature")
	}

	return valueOrError(v, r)
}

// parseBareRSA returns the content of data if it is one OCTET STRING as long as an RSA key of 512
// bits or more (ISO 32000-1, 12.8.3.2). Otherwise it returns nil.
func parseBareRSA(data cryptobyte.String) []byte {
	var value cryptobyte.String
	if len(data) > MaxValueSize || !data.ReadASN1(&value, asn1.OCTET_STRING) || !data.Empty() || len(value) < 64 {
		return nil
	}

	return value
}

// SignedData returns the signature with the exact bytes that it signs. It vouches for content only
// if CheckContent accepts content. signer may be nil. If it is not, and the signature is made
// directly over a range of a RangeHasher, the result has that range's digests in place of its bytes.
func (v *Value) SignedData(content *Content, signer *certs.Certificate) SignedData {
	data := v.signedData()
	switch {
	case data.Message != nil:
	case content.hasher != nil && signer != nil:
		data.setHashedMessage(content, signer)
	default:
		data.Message = content.concat()
	}

	return data
}

// signedData is like SignedData, but leaves Message nil if the value signs the content directly.
func (v *Value) signedData() SignedData {
	switch {
	case v.SealSignature != nil:
		return v.SealSignature.signedData
	case v.Message != nil:
		return v.Message.signedData()
	case v.BareRSA != nil:
		return SignedData{signatureOID: bareRSAName, encodedSignature: v.BareRSA}
	}

	return SignedData{encodedSignature: v.BareSignature}
}

// CheckContent returns ErrContentMismatch unless the value covers content. An SM3 of content may be
// plain, or SM3(Z ‖ content) with the Z of signer, which may be nil. A signature made directly over
// content always passes, and is left to SignedData.Verify. ErrAlgorithm means that the value names
// an algorithm that is not accepted, so its digest was not compared.
func (v *Value) CheckContent(content *Content, signer *certs.Certificate) error {
	switch {
	case v.Message != nil:
		return v.Message.checkContent(content, signer)
	case v.SealSignature == nil || content.hasDigest(digests.SM3, v.SealSignature.DataHash, signer):
		return nil
	case v.SealSignature.signedData.acceptedAlgorithm() == "":
		return ErrAlgorithm
	}

	return ErrContentMismatch
}

// TimestampToken returns the unparsed timestamp on the signature (see ParseTimestamp) and the bytes
// that it must cover. token is nil if there is none.
func (v *Value) TimestampToken() (token, stampedBytes []byte) {
	switch {
	case v.SealSignature != nil:
		return v.SealSignature.Timestamp, v.SealSignature.Value()
	case v.Message != nil:
		return v.Message.timestamp, v.Message.signature
	}

	return nil, nil
}

// Defects returns the value's defects, excluding those of the embedded seal.
func (v *Value) Defects() []Defect {
	switch {
	case v.SealSignature != nil:
		return v.SealSignature.Defects
	case v.Message != nil:
		return v.Message.Defects
	}

	data := v.signedData()
	return data.defects()
}
