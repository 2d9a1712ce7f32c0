package eseal

import (
	"errors"

	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

// signedBytes is one signature: the message as received, and the value over it.
type signedBytes struct {
	message   []byte
	algorithm string // object identifier as carried; "" where the form has none
	value     []byte // DER SEQUENCE{r, s}, or raw r ‖ s
}

// The errors of Value.Verify, Seal.VerifyMaker and Message.CheckContent.
var (
	// ErrSignature is returned when the value is no signature of the message under the certificate's key.
	ErrSignature = errors.New("signature does not verify")
	// ErrAlgorithm is returned when the structure names an algorithm other than SM2-with-SM3, or the certificate's key
	// is not an SM2 key: nothing is known then about the signature.
	ErrAlgorithm = errors.New("algorithm is not SM2 with SM3")
	// ErrContent is returned when a signed message holds or names other content than the file that it should sign.
	ErrContent = errors.New("signed content is another one")
)

// algorithms lists the names under which SM2-with-SM3 occurs. The key decides how to verify; the name only has to agree.
var algorithms = map[string]bool{
	"1.2.156.10197.1.501": true, "1.2.156.10197.1.301.1": true, "1.2.156.10197.1.301": true, typo501: true,
}

// typo501 stands in signatures of one library's older versions.
const typo501 = "1.2.156.10197.501"

// defects says how the value departs from the standards.
func (b *signedBytes) defects() []Defect {
	var found []Defect
	switch _, form := sm2sig.Normalize(b.value); form {
	case sm2sig.FormRaw:
		found = append(found, RawSignature)
	case sm2sig.FormLoose:
		found = append(found, SignatureIntegers)
	}
	if b.algorithm == typo501 {
		found = append(found, AlgorithmTypo)
	}
	return found
}

// raw returns the value as r ‖ s, or nil where it is no SM2 signature value at all.
func (b *signedBytes) raw() []byte {
	rs, _ := sm2sig.Normalize(b.value)
	return rs
}

// admits returns nil if the structure names SM2-with-SM3, or nothing, and c has a key for that.
func (b *signedBytes) checkAlgorithm(c *certs.Certificate) error {
	if b.algorithm != "" && !algorithms[b.algorithm] {
		return ErrAlgorithm
	}
	if own, ok := c.Algorithm(); !ok || own != certs.SM2 {
		return ErrAlgorithm
	}
	return nil
}

// verify returns nil if the value is a signature of the message under c's key.
func (b *signedBytes) verify(c *certs.Certificate) error {
	if err := b.checkAlgorithm(c); err != nil {
		return err
	}
	if rs := b.raw(); rs == nil || !c.Verify(certs.SM2, b.message, rs) {
		return ErrSignature
	}
	return nil
}

// VerifyMaker returns nil if the seal was signed with the key of maker. The errors are ErrSignature and ErrAlgorithm.
func (s *Seal) VerifyMaker(maker *certs.Certificate) error { return s.signed.verify(maker) }

// MakerDefects returns how the maker's signature departs from the standards.
func (s *Seal) MakerDefects() []Defect { return s.signed.defects() }
