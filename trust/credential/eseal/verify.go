package eseal

import (
	"errors"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Signed is a message as received, with its signature.
type Signed struct {
	Message []byte

	algorithm string // OID; "" if the form has none
	value     []byte // DER SEQUENCE{r, s}, or raw r ‖ s
}

// The errors of Signed.Verify, Seal.VerifyMaker and Value.CheckContent.
var (
	// ErrSignature is returned when the signature does not verify under the certificate's key.
	ErrSignature = errors.New("signature does not verify")
	// ErrAlgorithm is returned when the algorithm is not SM2-with-SM3 or the key is not an SM2 key. The signature is then unchecked.
	ErrAlgorithm = errors.New("algorithm is not SM2 with SM3")
	// ErrContent is returned when the content or digest in a signed value does not match the file.
	ErrContent = errors.New("signed content does not match")
)

// algorithms lists the OIDs in use for SM2-with-SM3. The key determines how to verify, and the OID must agree with it.
var algorithms = map[string]bool{
	"1.2.156.10197.1.501": true, "1.2.156.10197.1.301.1": true, "1.2.156.10197.1.301": true, typo501: true,
}

// typo501 is a mistyped OID that older versions of one library write.
const typo501 = "1.2.156.10197.501"

func (b *Signed) defects() []Defect {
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

// Signature returns the value as r ‖ s, or nil if it is not an SM2 signature.
func (b *Signed) Signature() []byte {
	rs, _ := sm2sig.Normalize(b.value)
	return rs
}

// CheckAlgorithm checks that c has an SM2 key and that the algorithm, if named, is SM2-with-SM3.
func (b *Signed) CheckAlgorithm(c *certs.Certificate) error {
	if b.algorithm != "" && !algorithms[b.algorithm] {
		return ErrAlgorithm
	}
	if own, ok := c.Algorithm(); !ok || own != certs.SM2 {
		return ErrAlgorithm
	}
	return nil
}

// Verify checks the signature under the key of c. The errors are ErrSignature and ErrAlgorithm.
func (b *Signed) Verify(c *certs.Certificate) error {
	if err := b.CheckAlgorithm(c); err != nil {
		return err
	}
	if rs := b.Signature(); rs == nil || !c.Verify(certs.SM2, b.Message, rs) {
		return ErrSignature
	}
	return nil
}

// VerifyMaker returns nil if the seal was signed with the key of maker. The errors are ErrSignature and ErrAlgorithm.
func (s *Seal) VerifyMaker(maker *certs.Certificate) error { return s.signed.Verify(maker) }

// MakerDefects returns the defects of the maker's signature.
func (s *Seal) MakerDefects() []Defect { return s.signed.defects() }
