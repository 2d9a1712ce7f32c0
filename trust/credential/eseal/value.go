package eseal

import (
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A Value is the content of a SignedValue file. Exactly one field is set.
type Value struct {
	Sealed  *Signature
	Message *Message
	Bare    []byte // SEQUENCE{r, s} or r ‖ s, without a certificate
}

// ParseValue parses a SignedValue file. The first inner element determines the form: an OID (GB/T 35275), an INTEGER (a bare SM2
// signature) or a SEQUENCE (a signature with a seal).
func ParseValue(data []byte) (*Value, error) {
	r := open(data, MaxSize, "signed value")
	v := new(Value)
	switch {
	case r.err != nil && len(data) == sm2sig.RawSize:
		return &Value{Bare: data}, nil
	case r.peek(asn1.OBJECT_IDENTIFIER):
		v.Message = readMessage(r)
	case r.peek(asn1.INTEGER):
		if rs, _ := sm2sig.Normalize(data); rs == nil {
			r.malformed("SM2 signature")
		}
		v.Bare = data
	case r.peek(asn1.SEQUENCE):
		v.Sealed = readSignature(r)
	default:
		r.malformed("signed value: not a sealed signature, a signed message or an SM2 signature")
	}
	return result(v, r)
}

// Verify checks the signature under the key of signer. data is the signed file. A sealed signature contains only its digest, which the
// caller must compare. The errors are ErrSignature and ErrAlgorithm.
func (v *Value) Verify(signer *certs.Certificate, data []byte) error {
	b := v.signedBytes(data)
	return b.verify(signer)
}

// CheckAlgorithm is Verify for callers that have already verified the signature value. It returns nil or ErrAlgorithm.
func (v *Value) CheckAlgorithm(signer *certs.Certificate, data []byte) error {
	b := v.signedBytes(data)
	return b.checkAlgorithm(signer)
}

// Signed returns the exact signed bytes and the signature as r ‖ s. rs is nil if the value is not an SM2 signature.
func (v *Value) Signed(data []byte) (message, rs []byte) {
	b := v.signedBytes(data)
	return b.message, b.raw()
}

func (v *Value) signedBytes(data []byte) signedBytes {
	switch {
	case v.Sealed != nil:
		return v.Sealed.signed
	case v.Message != nil:
		return v.Message.signedBytes(data)
	}
	return signedBytes{message: data, value: v.Bare}
}

// Defects returns the value's defects, excluding those of the embedded seal.
func (v *Value) Defects() []Defect {
	switch {
	case v.Sealed != nil:
		return v.Sealed.Defects
	case v.Message != nil:
		return v.Message.Defects
	}
	b := signedBytes{value: v.Bare}
	return b.defects()
}
