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
	// authorityYears is the lifetime of the CA. To replace the CA, add a second one to the CA file.
	authorityYears = 20
	// DefaultDays is the default lifetime of a node's certificate.
	DefaultDays = 730
	// slack backdates certificates for clocks that are behind.
	slack = time.Hour

	certificateType = "CERTIFICATE"
	serverAuthority = "Hutong HTTPS "
)

// An Authority is the CA of one cluster, or of a province's HTTPS servers.
type Authority struct {
	Key         *ecdsa.PrivateKey
	Certificate *x509.Certificate
}

// NewKey generates a key for a CA or a node.
func NewKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// NewAuthority creates the CA of a province's cluster, with a new key.
func NewAuthority(p trust.Province, now time.Time) (*Authority, error) {
	return newAuthority("Hutong cluster "+string(p), now)
}

// NewServerAuthority creates the CA of a province's HTTPS servers. It is never the cluster's CA,
// because mirrors get its certificates.
func NewServerAuthority(p trust.Province, now time.Time) (*Authority, error) {
	return newAuthority(serverAuthority+string(p), now)
}

// IsServerOf reports whether c names the CA of NewServerAuthority as its issuer. It verifies nothing.
func IsServerOf(p trust.Province, c *x509.Certificate) bool {
	return c.Issuer.CommonName == serverAuthority+string(p)
}

func newAuthority(name string, now time.Time) (*Authority, error) {
	key, err := NewKey()
	if err != nil {
		return nil, fmt.Errorf("creating a CA: %w", err)
	}

	t := template(name, now, now.AddDate(authorityYears, 0, 0))
	t.IsCA = true
	t.BasicConstraintsValid = true
	t.MaxPathLenZero = true
	t.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("creating a CA: %w", err)
	}

	c, err := x509.ParseCertificate(der)
	return &Authority{Key: key, Certificate: c}, err
}

// Issue returns a PEM certificate for the public key of node id.
func (a *Authority) Issue(p trust.Province, id string, public *ecdsa.PublicKey, now, until time.Time) ([]byte, error) {
	t := template(id, now, until)
	t.URIs = []*url.URL{transport.NodeURI(p, id)}
	t.KeyUsage = x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	der, err := x509.CreateCertificate(rand.Reader, t, a.Certificate, public, a.Key)
	if err != nil {
		return nil, fmt.Errorf("issuing the certificate of node %s: %w", id, err)
	}

	return encode(der), nil
}

// IssueServer returns a PEM certificate for an HTTPS server under the hosts, which are DNS names or
// IP addresses. It names no node and does not authenticate a client, so no cluster accepts it.
func (a *Authority) IssueServer(
	name string,
	hosts []string,
	public *ecdsa.PublicKey,
	now, until time.Time,
) ([]byte, error) {
	t := template(name, now, until)
	t.KeyUsage = x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, host)
		}
	}

	der, err := x509.CreateCertificate(rand.Reader, t, a.Certificate, public, a.Key)
	if err != nil {
		return nil, fmt.Errorf("issuing the certificate of node %s: %w", name, err)
	}

	return encode(der), nil
}

// PEM returns the CA's certificate.
func (a *Authority) PEM() []byte { return encode(a.Certificate.Raw) }

// template leaves the serial number unset, so that package x509 generates a random one.
func template(name string, from, until time.Time) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: from.Add(-slack), NotAfter: until}
}

func encode(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificateType, Bytes: der})
}

var errNoCertificates = errors.New(
	"want one or more PEM blocks CERTIFICATE and nothing else; restore the file from a backup, or reissue a node's certificate with `hutong province key rotate certificates`",
)

// Parse reads certificates in PEM.
func Parse(data []byte) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for len(bytes.TrimSpace(data)) > 0 {
		block, rest := pem.Decode(data)
		if block == nil || block.Type != certificateType {
			return nil, errNoCertificates
		}

		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}

		all = append(all, c)
		data = rest
	}

	if len(all) == 0 {
		return nil, errNoCertificates
	}

	return all, nil
}
