package eseal

import (
	"errors"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Signed is a message as received, with its signature.
type Signed struct {
	Message []byte

	algorithm string            // OID; "" if the form has none
	digest    digests.Algorithm // "" unless the form is a signed message
	value     []byte            // for SM2, DER SEQUENCE{r, s} or raw r ‖ s
}

// The errors of Signed.Verify, Seal.VerifyMaker and Value.CheckContent.
var (
	// ErrSignature is returned when the signature does not verify under the certificate's key.
	ErrSignature = errors.New("signature does not verify")
	// ErrAlgorithm is returned when the algorithm is neither SM2-with-SM3 nor RSA with SHA-2, or
	// the key does not fit it. The signature is then unchecked.
	ErrAlgorithm = errors.New("the algorithm or the key is not accepted")
	// ErrContent is returned when the content or digest in a signed value does not match the file.
	ErrContent = errors.New("signed content does not match")
)

func (b *Signed) defects() []Defect {
	if b.accepted() != certs.SM2 {
		return nil
	}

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

// Signature returns an SM2 signature as r ‖ s, or nil if it is malformed. It returns any other
// signature as encoded.
func (b *Signed) Signature() []byte {
	if b.accepted() != certs.SM2 {
		return b.value
	}

	rs, _ := sm2sig.Normalize(b.value)
	return rs
}

// Verify checks the signature under the key of c. The errors are ErrSignature and ErrAlgorithm.
func (b *Signed) Verify(c *certs.Certificate) error {
	algorithm, err := b.Algorithm(c)
	if err == nil && !c.Verify(algorithm, b.Message, b.Signature()) {
		return ErrSignature
	}

	return err
}

// VerifyMaker returns nil if the seal was signed with the key of maker. The errors are ErrSignature
// and ErrAlgorithm.
func (s *Seal) VerifyMaker(maker *certs.Certificate) error { return s.signed.Verify(maker) }

// MakerAccepted reports whether VerifyMaker can check the signature under the key of maker.
func (s *Seal) MakerAccepted(maker *certs.Certificate) bool { return maker.Can(s.signed.accepted()) }

// MakerDefects returns the defects of the maker's signature.
func (s *Seal) MakerDefects() []Defect { return s.signed.defects() }
