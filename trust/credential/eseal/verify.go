package eseal

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// SignedData is a message as received, with its signature.
type SignedData struct {
	Message       []byte
	HashedMessage *credential.HashedMessage // replaces Message; see Value.SignedData

	hashedFor        trust.KeyID       // the key for which HashedMessage was computed
	signatureOID     string            // "" if the form names no algorithm
	digestAlgorithm  digests.Algorithm // "" unless the form is a signed message
	encodedSignature []byte            // for SM2, DER SEQUENCE{r, s} or raw r ‖ s
}

// The errors of SignedData.Verify, Seal.VerifyMaker and Value.CheckContent.
var (
	// ErrSignature is returned when the signature does not verify under the certificate's key.
	ErrSignature = errors.New("signature does not verify")
	// ErrAlgorithm is returned when the algorithm is neither SM2-with-SM3 nor RSA with SHA-2, or
	// the key does not match the algorithm. The signature is then unchecked.
	ErrAlgorithm = errors.New("the algorithm or the key is not accepted")
	// ErrContentMismatch is returned when the content or digest in a signed value does not match
	// the file.
	ErrContentMismatch = errors.New("signed content does not match")
)

func (d *SignedData) defects() []Defect {
	if d.acceptedAlgorithm() != certs.SM2 {
		return nil
	}

	var defects []Defect
	switch _, form := sm2sig.Normalize(d.encodedSignature); form {
	case sm2sig.FormRaw:
		defects = append(defects, RawSignature)
	case sm2sig.FormLoose:
		defects = append(defects, SignatureIntegers)
	}

	if d.signatureOID == oidSM2WithSM3Typo {
		defects = append(defects, AlgorithmTypo)
	}

	return defects
}

// Signature returns an SM2 signature as r ‖ s, or nil if it is malformed. It returns any other
// signature as encoded.
func (d *SignedData) Signature() []byte {
	if d.acceptedAlgorithm() != certs.SM2 {
		return d.encodedSignature
	}

	rs, _ := sm2sig.Normalize(d.encodedSignature)
	return rs
}

// Verify checks the signature under the key of cert. The errors are ErrSignature and ErrAlgorithm.
func (d *SignedData) Verify(cert *certs.Certificate) error {
	algorithm, err := d.Algorithm(cert)
	if err != nil {
		return err
	}

	var isValid bool
	if d.HashedMessage == nil {
		isValid = cert.Verify(algorithm, d.Message, d.Signature())
	} else if cert.CanonicalKeyID() == d.hashedFor {
		isValid = cert.VerifyDigest(algorithm, d.HashedMessage.SignedDigest, d.Signature())
	}

	if !isValid {
		return ErrSignature
	}

	return nil
}

// setHashedMessage computes the digests of content that a signature by signer needs.
func (d *SignedData) setHashedMessage(content *Content, signer *certs.Certificate) {
	d.HashedMessage = &credential.HashedMessage{SM3: content.SM3()}
	d.hashedFor = signer.CanonicalKeyID()
	switch algorithm := d.acceptedAlgorithm(); {
	case !signer.CanVerify(algorithm):
	case algorithm == certs.SM2:
		d.HashedMessage.SignedDigest = content.sum(digestKind{digests.SM3, signer.SM2Key().Z()})
	default:
		d.HashedMessage.SignedDigest = content.sum(digestKind{algorithm: d.digestAlgorithm})
	}
}

// VerifyMaker returns nil if the seal was signed with the key of maker. The errors are ErrSignature
// and ErrAlgorithm.
func (s *Seal) VerifyMaker(maker *certs.Certificate) error { return s.signedData.Verify(maker) }

// CanVerifyMaker reports whether VerifyMaker can check the signature under the key of maker.
func (s *Seal) CanVerifyMaker(maker *certs.Certificate) bool {
	return maker.CanVerify(s.signedData.acceptedAlgorithm())
}

// MakerDefects returns the defects of the maker's signature.
func (s *Seal) MakerDefects() []Defect { return s.signedData.defects() }
