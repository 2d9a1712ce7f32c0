// Package httpstest makes self-signed certificates for tests that need an HTTPS listener but no CA.
package httpstest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"time"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// Lifetime is the validity period of the certificates.
const Lifetime = 2 * 365 * 24 * time.Hour

// WriteCertificate creates or replaces two files: a certificate for a DNS name or an IP address, and its
// unencrypted key.
func WriteCertificate(certificateFile, keyFile, host string) error {
	certificate, key := NewCertificate(host, time.Now())
	return errors.Join(os.WriteFile(keyFile, key, 0o600), os.WriteFile(certificateFile, certificate, 0o600))
}

// NewCertificate returns a certificate that is valid from now on, and its P-256 key.
func NewCertificate(host string, now time.Time) (certificatePEM, keyPEM []byte) {
	key := trusttest.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "test " + rand.Text()[:8]},
		NotBefore:   now.Add(-time.Hour),
		NotAfter:    now.Add(Lifetime),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}

	certificate := trusttest.Must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: trusttest.Must(x509.MarshalPKCS8PrivateKey(key))})
}
