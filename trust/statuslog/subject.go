package statuslog

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/sm3"
)

// HandleSize is the length in bytes of a credential's random handle.
const HandleSize = 16

// Domain separation prefixes for the kinds of subjects.
const (
	handlePrefix      = "hutong/handle/v1\x00"
	identifierPrefix  = "hutong/identifier/v1\x00"
	certificatePrefix = "hutong/certificate/v1\x00"
	crlPrefix         = "hutong/crl/v1\x00"
)

// HandleSubject returns the subject of a credential with a random handle. The caller checks that the handle has HandleSize bytes.
func HandleSubject(handle []byte) trust.Subject {
	return trust.Subject(sm3.Sum([]byte(handlePrefix), handle))
}

// IdentifierSubject returns the subject of a credential that has only an identifier. The province's subject key prevents enumeration of
// serials and ID numbers. identifier includes the root and the check character. ASCII letters are converted to upper case.
func IdentifierSubject(key []byte, identifier string) trust.Subject {
	upper := []byte(identifier)
	for i, c := range upper {
		if 'a' <= c && c <= 'z' {
			upper[i] = c - ('a' - 'A')
		}
	}
	return sm3.HMAC(key, []byte(identifierPrefix), upper)
}

// CertificateSubject returns the subject of a certificate. It uses the normalized issuer name, so the encoding in a certificate or CRL
// does not matter. serialDER is a whole DER element.
func CertificateSubject(issuer certs.Name, serialDER []byte) trust.Subject {
	return trust.Subject(sm3.Sum([]byte(certificatePrefix), []byte(issuer), serialDER))
}

// CRLSubject returns the subject of the series of CRLs that are signed with the key of ca. For partitioned CRLs, part is their
// issuingDistributionPoint as a whole DER element.
func CRLSubject(ca *certs.Certificate, part []byte) trust.Subject {
	key := ca.SigningKey()
	return trust.Subject(sm3.Sum([]byte(crlPrefix), []byte(ca.Subject()), key[:], part))
}
