package eseal

import (
	"bytes"
	"errors"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// Examine compares content with a value for which SignedData.Algorithm returns ErrAlgorithm. It
// returns credential.Mismatch only if it has understood the value. An unknown variant gives
// credential.NotExamined, because it is no evidence against the document.
//
// The work is charged to the budget of content, and the result means nothing if that is exhausted.
func (v *Value) Examine(content *Content, signer *certs.Certificate) credential.Examination {
	if signer.SM2Key() != nil || signer.CheckRSASize() != nil {
		return credential.NotExamined
	}

	// The work for an RSA key grows with the square of its size.
	kilobits := max(2, (signer.RSABits()+1023)/1024)
	if content.budget.Charge(kilobits*kilobits, budget.CostPerSignature) != nil {
		return credential.NotExamined
	}

	data := v.signedData()
	signedBytes := content
	if data.Message != nil {
		signedBytes = NewContent(content.budget, data.Message)
	}

	result, algorithm := v.examineSignature(&data, signedBytes, signer)
	if !result.IsMatch() {
		return result
	}

	// The signature is good, but may be tied to the content only by digests in the signed bytes.
	switch {
	case v.SealSignature != nil: // it does not name the algorithm of dataHash
		return compareDigest(result, content, v.SealSignature.DataHash, algorithm, digests.SM3, digests.SHA256)
	case v.Message != nil:
		return v.Message.examineContent(result, content)
	}

	return result
}

// examineSignature compares the signature with signedBytes. For a match it also returns the digest
// algorithm.
func (v *Value) examineSignature(
	data *SignedData,
	signedBytes *Content,
	signer *certs.Certificate,
) (credential.Examination, digests.Algorithm) {
	keyType := digests.LookupOID(data.signatureOID).KeyType
	if v.Message != nil && (data.signatureOID == oidRSAPSS || keyType == digests.ECDSA) {
		return v.Message.examinePSSOrECDSA(signedBytes, signer), v.Message.digestAlgorithm
	}

	algorithm, digest, err := signer.RecoverRSADigest(data.encodedSignature)
	switch {
	case errors.Is(err, certs.ErrSignature) && v.Message != nil && keyType == digests.RSA:
		return credential.Mismatch, "" // only a signed message is certain to mean PKCS #1 v1.5
	case err != nil:
		return credential.NotExamined, ""
	}

	return compareDigest(credential.WeakMatch, signedBytes, digest, algorithm), algorithm
}

// examinePSSOrECDSA never returns credential.Mismatch, because it tries only the usual parameters
// and encodings.
func (m *Message) examinePSSOrECDSA(signedBytes *Content, signer *certs.Certificate) credential.Examination {
	hash := m.digestAlgorithm.SHA2Hash()
	if hash == 0 {
		return credential.NotExamined
	}

	digest := signedBytes.sum(digestKind{algorithm: m.digestAlgorithm})
	switch {
	case digest == nil || !signer.MatchesPSSOrECDSA(hash, digest, m.signature):
		return credential.NotExamined
	case signer.RSABits() > 0 && !signer.CanVerify(certs.RS256):
		return credential.WeakMatch
	}

	return credential.StrongMatch
}

// examineContent is checkContent for any known digest algorithm. result is the match of the
// signature itself.
func (m *Message) examineContent(result credential.Examination, content *Content) credential.Examination {
	if m.signedAttributes != nil {
		// Some signers put the digest of the document here, even if the message has content.
		direct := compareDigest(result, content, m.messageDigest, m.digestAlgorithm)
		if m.Content == nil || direct.IsMatch() {
			return direct
		}

		result = compareDigest(result, NewContent(content.budget, m.Content), m.messageDigest, m.digestAlgorithm)
	}

	switch {
	case !result.IsMatch() || m.Content == nil || content.equals(m.Content):
		return result
	case len(m.Content) == content.size:
		return credential.Mismatch
	case len(m.Content) != sha1Size:
		return compareDigest(result, content, m.embeddedDigest(), m.digestAlgorithm)
	}

	// This is adbe.pkcs7.sha1. One maker's files declare a second range, and their digest is not
	// that of any known bytes.
	result = compareDigest(credential.WeakMatch, content, m.Content, digests.SHA1)
	if result == credential.Mismatch && content.IsAmbiguous {
		return credential.NotExamined
	}

	return result
}

// compareDigest returns match if want is the digest of content under one of the algorithms. It
// returns credential.NotExamined if want cannot be a digest of any of them.
func compareDigest(
	match credential.Examination,
	content *Content,
	want []byte,
	algorithms ...digests.Algorithm,
) credential.Examination {
	result := credential.NotExamined
	for _, algorithm := range algorithms {
		if h := algorithm.New(); h == nil || h.Size() != len(want) {
			continue
		}

		if bytes.Equal(content.sum(digestKind{algorithm: algorithm}), want) {
			return match
		}

		result = credential.Mismatch
	}

	return result
}
