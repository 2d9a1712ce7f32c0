package eseal

import (
	"fmt"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
)

// A Signature is a signature made with a seal (电子签章数据, SES_Signature). Its fields are read-only.
type Signature struct {
	Version     int // V1, V4 or V5
	Seal        *Seal
	SigningTime trust.Time // timeInfo, as claimed by the signer; zero if it is an unreadable timestamp
	DataHash    []byte     // SM3 of the signed file, as claimed by the signer
	Property    string     // propertyInfo: the path of the signed file
	Signer      []byte     // DER of the signer's certificate
	Timestamp   []byte     // unparsed (see ParseTimestamp); nil if absent
	Extensions  []Extension
	Defects     []Defect // excluding the seal's defects

	signedData SignedData
}

// Value returns the encoded signature value, which is the input of a timestamp. The caller must not
// modify it.
func (s *Signature) Value() []byte { return s.signedData.encodedSignature }

// readSignature reads a SES_Signature of two (V1), four or five (V4, V5) elements.
func readSignature(r reader) *Signature {
	elementCount := r.countElements()
	if elementCount != 2 && elementCount != 4 && elementCount != 5 {
		r.failMalformed("signature: found %d elements, expected 2, 4 or 5", elementCount)
	}

	toSign, message := r.readElement(asn1.SEQUENCE, "toSign")
	toSign.readInteger("toSign version")
	_, rawSeal := toSign.readElement(asn1.SEQUENCE, "eseal")
	seal, err := ParseSeal(rawSeal)
	if err != nil {
		r.fail(fmt.Errorf("reading the embedded seal: %w", err))
		return nil
	}

	sig := &Signature{Version: V1, Seal: seal, signedData: SignedData{Message: message}}
	sig.SigningTime = toSign.readTimeInfo()
	// A hash of any other length never matches.
	sig.DataHash = r.restoreTrailingZeros(toSign.readBitString("dataHash"), trust.HashSize)
	sig.Property = toSign.readText("propertyInfo")
	signerReader := &toSign // V1 has the signer inside toSign, later versions after it
	if elementCount > 2 {
		sig.Version = max(V4, seal.Version)
		signerReader = &r
		sig.Extensions = toSign.readExtensions()
	}

	sig.Signer = signerReader.readOctets("signer's certificate")
	sig.signedData.signatureOID = signerReader.readOID("signature algorithm")
	toSign.expectEnd("toSign")
	sig.signedData.encodedSignature = r.readSignatureValue("signature")
	if elementCount == 5 {
		sig.Timestamp = r.readTimestamp()
		if _, err := ParseTimestamp(sig.Timestamp); err != nil {
			r.addDefect(TimestampUnproved)
		}
	}

	r.expectEnd("signature")
	sig.Defects = append(r.defects, sig.signedData.defects()...)
	return sig
}
