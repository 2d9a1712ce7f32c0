package eseal

import (
	"fmt"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
)

// A Signature is a signature made with a seal (电子签章数据, SES_Signature). Its fields are read-only.
type Signature struct {
	Version    int // V1, V4 or V5
	Seal       *Seal
	Time       trust.Time // timeInfo, as claimed by the signer; zero if it is an unreadable time stamp
	DataHash   []byte     // SM3 of the signed file, as claimed by the signer
	Property   string     // propertyInfo: the path of the signed file
	Signer     []byte     // DER of the signer's certificate
	TimeStamp  []byte     // unparsed (see ParseTimeStamp); nil if absent
	Extensions []Extension
	Defects    []Defect // excluding the seal's defects

	signed Signed
}

// Value returns the encoded signature value, which is the input of a time stamp. The caller must
// not modify it.
func (g *Signature) Value() []byte { return g.signed.value }

// readSignature reads a SES_Signature of two (V1), four or five (V4, V5) elements.
func readSignature(r reader) *Signature {
	elements := r.count()
	if elements != 2 && elements != 4 && elements != 5 {
		r.malformed("signature of %d elements, want 2, 4 or 5", elements)
	}

	toSign, message := r.element(asn1.SEQUENCE, "toSign")
	toSign.integer("toSign version")
	_, rawSeal := toSign.element(asn1.SEQUENCE, "eseal")
	seal, err := ParseSeal(rawSeal)
	if err != nil {
		r.fail(fmt.Errorf("reading the embedded seal: %w", err))
		return nil
	}

	g := &Signature{Version: V1, Seal: seal, signed: Signed{Message: message}}
	g.Time = toSign.timeInfo()
	g.DataHash = r.restore(toSign.bits("dataHash"), trust.HashSize) // a hash of any other length never matches
	g.Property = toSign.text("propertyInfo")
	signer := &toSign // V1 has the signer inside toSign, later versions after it
	if elements > 2 {
		g.Version = max(V4, seal.Version)
		signer = &r
		g.Extensions = toSign.extensions()
	}

	g.Signer = signer.octets("signer's certificate")
	g.signed.algorithm = signer.oid("signature algorithm")
	toSign.end("toSign")
	g.signed.value = r.signatureValue("signature")
	if elements == 5 {
		g.TimeStamp = r.timeStamp()
		if _, err := ParseTimeStamp(g.TimeStamp); err != nil {
			r.note(TimeStampUnproved)
		}
	}

	r.end("signature")
	g.Defects = append(r.defects, g.signed.defects()...)
	return g
}
