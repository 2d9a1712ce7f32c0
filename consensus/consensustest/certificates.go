package consensustest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/url"
	"sync"
	"time"
)

// A CA issues the certificates of a cluster.
type CA struct {
	Certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// NewCA returns a CA whose certificate expires in an hour.
func NewCA() *CA {
	ca := &CA{key: Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "CA"},
		NotBefore:             time.Now().Add(-48 * time.Hour),
		NotAfter:              time.Now().Add(time.Hour),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	der := Must(x509.CreateCertificate(rand.Reader, template, template, ca.key.Public(), ca.key))
	ca.Certificate = Must(x509.ParseCertificate(der))
	return ca
}

// Credentials are a node's certificate and the CAs that it trusts. They are safe for concurrent use.
type Credentials struct {
	mu          sync.Mutex
	certificate tls.Certificate
	roots       *x509.CertPool
}

// Issue returns credentials for the named node. If modify is not nil, it edits the certificate
// before it is signed.
func (ca *CA) Issue(name *url.URL, modify func(*x509.Certificate)) *Credentials {
	key := Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2),
		NotBefore:    time.Now().Add(-48 * time.Hour),
		NotAfter:     time.Now().Add(time.Hour),
		URIs:         []*url.URL{name},
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if modify != nil {
		modify(template)
	}

	der := Must(x509.CreateCertificate(rand.Reader, template, ca.Certificate, key.Public(), ca.key))
	roots := x509.NewCertPool()
	roots.AddCert(ca.Certificate)
	return &Credentials{certificate: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, roots: roots}
}

// Current returns the certificate and the trusted CAs.
func (c *Credentials) Current() (*tls.Certificate, *x509.CertPool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	cert := c.certificate
	return &cert, c.roots, nil
}

// UseCertificateOf replaces the certificate with that of other. It keeps the trusted CAs.
func (c *Credentials) UseCertificateOf(other *Credentials) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.certificate = other.certificate
}

// Trust adds a trusted CA.
func (c *Credentials) Trust(ca *CA) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.roots.AddCert(ca.Certificate)
}

// TrustOnly replaces the trusted CAs with ca.
func (c *Credentials) TrustOnly(ca *CA) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.roots = x509.NewCertPool()
	c.roots.AddCert(ca.Certificate)
}
