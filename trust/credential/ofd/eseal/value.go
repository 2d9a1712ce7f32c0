package eseal

import (
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

// A Value is what a SignedValue file holds; exactly one field is set.
type Value struct {
	Sealed  *Signature
	Message *Message
	Bare    []byte // SEQUENCE{r, s} or r ‖ s, without a certificate
}

// ParseValue reads a SignedValue file, whose form is told by its first inner element: an object identifier (GB/T 35275),
// an integer (a bare SM2 signature), or a SEQUENCE (a signature with a seal).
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

// Verify returns nil if the value is signed with the key of signer; data is the signed file, which a sealed signature
// holds only by its digest. The errors are ErrSignature and ErrAlgorithm.
func (v *Value) Verify(signer *certs.Certificate, data []byte) error {
	b := v.signedBytes(data)
	return b.verify(signer)
}

// Admits is Verify without the signature itself, for who has verified that: nil, or ErrAlgorithm.
func (v *Value) CheckAlgorithm(signer *certs.Certificate, data []byte) error {
	b := v.signedBytes(data)
	return b.checkAlgorithm(signer)
}

// Signed returns the exact bytes that were signed and the signature as r ‖ s, which is nil where the value is no SM2
// signature.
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

// Defects returns how the value departs from the standards, those of the embedded seal aside.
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
