package clustertls

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

const (
	// caValidityYears is the lifetime of the CA. To replace the CA, add a second one to the CA
	// file.
	caValidityYears = 20
	// DefaultValidityDays is the default lifetime of a node's certificate.
	DefaultValidityDays = 730
	// clockSkewAllowance is how far certificates are backdated, for clocks that are behind.
	clockSkewAllowance = time.Hour

	certificatePEMType = "CERTIFICATE"
	serverCANamePrefix = "Hutong HTTPS "
)

// A CA is the certificate authority of one cluster, or of a province's HTTPS servers.
type CA struct {
	Key         *ecdsa.PrivateKey
	Certificate *x509.Certificate
}

// NewKey generates a key for a CA or a node.
func NewKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// NewClusterCA creates the CA of a province's cluster, with a new key.
func NewClusterCA(province trust.Province, now time.Time) (*CA, error) {
	return newCA("Hutong cluster "+string(province), now)
}

// NewServerCA creates the CA of a province's HTTPS servers. It is never the cluster's CA, because
// mirrors get its certificates.
func NewServerCA(province trust.Province, now time.Time) (*CA, error) {
	return newCA(serverCANamePrefix+string(province), now)
}

// HasServerCAIssuer reports whether c names the CA of NewServerCA as its issuer. It verifies
// nothing.
func HasServerCAIssuer(province trust.Province, c *x509.Certificate) bool {
	return c.Issuer.CommonName == serverCANamePrefix+string(province)
}

func newCA(name string, now time.Time) (*CA, error) {
	key, err := NewKey()
	if err != nil {
		return nil, fmt.Errorf("creating a CA: %w", err)
	}

	template := newTemplate(name, now, now.AddDate(caValidityYears, 0, 0))
	template.IsCA = true
	template.BasicConstraintsValid = true
	template.MaxPathLenZero = true
	template.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("creating a CA: %w", err)
	}

	c, err := x509.ParseCertificate(der)
	return &CA{Key: key, Certificate: c}, err
}

// IssueNodeCertificate returns a PEM certificate for the public key of the node nodeID.
func (c *CA) IssueNodeCertificate(
	province trust.Province,
	nodeID string,
	publicKey *ecdsa.PublicKey,
	now, notAfter time.Time,
) ([]byte, error) {
	template := newTemplate(nodeID, now, notAfter)
	template.URIs = []*url.URL{transport.NodeURI(province, nodeID)}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	der, err := x509.CreateCertificate(rand.Reader, template, c.Certificate, publicKey, c.Key)
	if err != nil {
		return nil, fmt.Errorf("issuing the certificate of node %s: %w", nodeID, err)
	}

	return encodePEM(der), nil
}

// IssueServerCertificate returns a PEM certificate for an HTTPS server at the given hosts, which
// are DNS names or IP addresses. It names no node and does not authenticate a client, so no cluster
// accepts it.
func (c *CA) IssueServerCertificate(
	name string,
	hosts []string,
	publicKey *ecdsa.PublicKey,
	now, notAfter time.Time,
) ([]byte, error) {
	template := newTemplate(name, now, notAfter)
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}

	der, err := x509.CreateCertificate(rand.Reader, template, c.Certificate, publicKey, c.Key)
	if err != nil {
		return nil, fmt.Errorf("issuing the certificate of node %s: %w", name, err)
	}

	return encodePEM(der), nil
}

// PEM returns the CA's certificate.
func (c *CA) PEM() []byte { return encodePEM(c.Certificate.Raw) }

// newTemplate returns a certificate template without a serial number, so that package x509
// generates a random one.
func newTemplate(name string, now, notAfter time.Time) *x509.Certificate {
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: now.Add(-clockSkewAllowance),
		NotAfter:  notAfter,
	}
}

func encodePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificatePEMType, Bytes: der})
}

var errNoCertificates = errors.New("expected one or more CERTIFICATE PEM blocks and nothing else; restore the file from a backup, or reissue a node's certificate with `hutong province key rotate certificates`")

// ParseCertificates reads certificates in PEM.
func ParseCertificates(data []byte) ([]*x509.Certificate, error) {
	var certificates []*x509.Certificate
	for len(bytes.TrimSpace(data)) > 0 {
		block, rest := pem.Decode(data)
		if block == nil || block.Type != certificatePEMType {
			return nil, errNoCertificates
		}

		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}

		certificates = append(certificates, c)
		data = rest
	}

	if len(certificates) == 0 {
		return nil, errNoCertificates
	}

	return certificates, nil
}
