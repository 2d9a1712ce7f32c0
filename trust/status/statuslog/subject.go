package statuslog

import (
	"hash"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// HandleSize is the length in bytes of a credential's status handle.
const HandleSize = 16

// Domain separation prefixes for the kinds of subjects.
const (
	handlePrefix      = "hutong/handle/v1\x00"
	identifierPrefix  = "hutong/identifier/v1\x00"
	certificatePrefix = "hutong/certificate/v1\x00"
	crlPrefix         = "hutong/crl/v1\x00"
	issuancePrefix    = "hutong/issuance/v1\x00"
	filePrefix        = "hutong/file/v1\x00"
)

// HandleSubject returns the subject of the credential with this handle. The caller checks that the
// handle has HandleSize bytes.
func HandleSubject(handle []byte) trust.Subject {
	return trust.Subject(sm3.Sum([]byte(handlePrefix), handle))
}

// IdentifierHandle returns the handle of the licence with an identifier, in any spelling (see
// identifier.Canonical). The province's subject key prevents enumeration of serials and ID numbers.
func IdentifierHandle(key []byte, id string) [HandleSize]byte {
	return identifierHandle(sm3.NewHMAC(key), id)
}

// identifierHandle takes an HMAC with the subject key, to which nothing has been written.
func identifierHandle(mac hash.Hash, id string) [HandleSize]byte {
	mac.Write([]byte(identifierPrefix + identifier.Canonical(id)))
	return [HandleSize]byte(mac.Sum(nil))
}

// IdentifierSubject returns the subject of the licence with an identifier. It is the subject of its
// handle, so a sealed file and a code of one licence share the same status.
func IdentifierSubject(key []byte, id string) trust.Subject {
	handle := IdentifierHandle(key, id)
	return HandleSubject(handle[:])
}

// FileSubject returns the subject of a signed range of a sealed file, given the range's SM3. It
// leaves out the signature, which anybody can replace. The province's subject key prevents guessing
// a file from a template and a holder's data.
func FileSubject(key []byte, signedRange trust.Digest) trust.Subject {
	return trust.Subject(sm3.HMAC(key, []byte(filePrefix), signedRange[:]))
}

// CertificateSubject returns the subject of a certificate. It uses the normalized issuer name, so
// the encoding in a certificate or CRL does not matter. serialDER is a whole DER element.
func CertificateSubject(issuer certs.Name, serialDER []byte) trust.Subject {
	return trust.Subject(sm3.Sum([]byte(certificatePrefix), []byte(issuer), serialDER))
}

// CRLSubject returns the subject of the series of CRLs that are signed with the key of ca. For
// partitioned CRLs, rawPartition is their issuingDistributionPoint as a whole DER element.
func CRLSubject(ca *certs.Certificate, rawPartition []byte) trust.Subject {
	keyID := ca.CanonicalKeyID()
	return trust.Subject(sm3.Sum([]byte(crlPrefix), []byte(ca.Subject()), keyID[:], rawPartition))
}

// CRLPartitionSubject returns the subject of the series of CRLs that are signed with the key of ca
// and that a trust list names by point.
func CRLPartitionSubject(ca *certs.Certificate, point crladdress.Point) trust.Subject {
	return CRLSubject(ca, append([]byte{0}, point...)) // no DER element starts with 00
}

// DeltaCRLSubject returns the subject of the delta CRLs that belong to a series of complete CRLs.
func DeltaCRLSubject(series trust.Subject) trust.Subject {
	return deriveSeriesSubject(series, "delta", "")
}

// FreshestCRLMarkerSubject returns the subject of those complete CRLs of a series that name a delta
// CRL.
func FreshestCRLMarkerSubject(series trust.Subject) trust.Subject {
	return deriveSeriesSubject(series, "named", "")
}

// ServingPointMarkerSubject returns the subject of the first complete CRL of a series that was
// fetched from a distribution point.
func ServingPointMarkerSubject(series trust.Subject, point crladdress.Point) trust.Subject {
	return deriveSeriesSubject(series, "point", point)
}

func deriveSeriesSubject(series trust.Subject, label string, point crladdress.Point) trust.Subject {
	return trust.Subject(sm3.Sum([]byte("hutong/crl-series/v1\x00"), series[:], []byte(label), []byte(point)))
}

// IssuanceSubject returns the subject of a credential's signed bytes and their raw signature. The
// signature makes it impossible to guess the subject from the holder's data.
func IssuanceSubject(message, signature []byte) trust.Subject {
	return HashedIssuanceSubject(sm3.Sum(message), signature)
}

// HashedIssuanceSubject is IssuanceSubject for a caller that has the SM3 of the message.
func HashedIssuanceSubject(messageDigest trust.Digest, signature []byte) trust.Subject {
	return trust.Subject(sm3.Sum([]byte(issuancePrefix), messageDigest[:], signature))
}
