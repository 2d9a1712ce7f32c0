package certs

import (
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const maxCSRSize = 16 << 10 // bytes

// MakeCSR creates a certificate request (PKCS #10) for key, with the same subject that a Template
// would produce for commonName.
func MakeCSR(rand io.Reader, commonName string, key *sm2sig.PrivateKey) ([]byte, error) {
	t := &smx509.CertificateRequest{
		Subject:            pkix.Name{CommonName: TruncateName(commonName), Country: []string{"CN"}},
		SignatureAlgorithm: smx509.SM2WithSM3,
	}
	der, err := smx509.CreateCertificateRequest(rand, t, key.CryptoSigner())
	if err != nil {
		return nil, fmt.Errorf("making a certificate request: %w", err)
	}

	return der, nil
}

// KeyFromCSR returns the SM2 key of a certificate request, if that key has signed it. It ignores
// the subject and the attributes, which the issuer decides.
func KeyFromCSR(der []byte) (*sm2sig.PublicKey, error) {
	if len(der) > maxCSRSize {
		return nil, errors.New("the certificate request is too large")
	}

	r, err := smx509.ParseCertificateRequest(der)
	if err != nil {
		return nil, fmt.Errorf("parsing a certificate request: %w", err)
	}

	key, err := sm2sig.ParsePublicKey(r.RawSubjectPublicKeyInfo)
	if err != nil {
		return nil, fmt.Errorf("parsing a certificate request: %w", err)
	}

	if !key.Verify(r.RawTBSCertificateRequest, r.Signature) {
		return nil, errors.New("the certificate request is not signed by its key")
	}

	return key, nil
}
