package tlcpcert

import (
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const (
	pairValidityDays = 730
	// clockSkewAllowance is how far certificates are backdated, for clocks that are behind.
	clockSkewAllowance = time.Hour
)

// Extended key usages of RFC 5280, 4.2.1.12.
const (
	OIDServerAuth = "1.3.6.1.5.5.7.3.1"
	OIDClientAuth = "1.3.6.1.5.5.7.3.2"
)

// A CA is a certificate authority that issues certificate pairs.
type CA struct {
	Key         *sm2sig.PrivateKey
	Certificate *certs.Certificate
	IncludeRoot bool // pairs include Certificate even if it is a root, for peers that know only its key
}

// NewCA certifies key as a root CA for ten years.
func NewCA(commonName string, key *sm2sig.PrivateKey, now time.Time) (*CA, error) {
	notBefore := trust.TimeOf(now.Add(-clockSkewAllowance))
	der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: commonName,
		IsCA:       true,
		NotBefore:  notBefore,
		NotAfter:   notBefore.Add(certs.MaxValidity),
	}, key)
	if err != nil {
		return nil, err
	}

	c, err := certs.Parse(der)
	return &CA{Key: key, Certificate: c}, err
}

// PEM returns the CA's certificate.
func (c *CA) PEM() []byte { return encodePEM(c.Certificate.Raw) }

// A Subject is the owner of a certificate pair.
type Subject struct {
	Name       string   // common name, of at most certs.MaxNameLen bytes
	Hosts      []string // DNS names and IP addresses of a server
	ClientOnly bool     // if false, both servers and clients can use the pair
}

// IssuePair certifies two keys for 730 days and returns the content of Paths.Certificate. The
// content includes the CA's certificate, unless the CA is a root and IncludeRoot is false.
func (c *CA) IssuePair(subject Subject, signKey, encryptKey *sm2sig.PublicKey, now time.Time) ([]byte, error) {
	if len(subject.Name) > certs.MaxNameLen { // the name identifies the owner, so it must not be shortened
		return nil, fmt.Errorf("the name of a TLCP certificate pair is %d bytes, must be at most %d",
			len(subject.Name), certs.MaxNameLen)
	}

	template := certs.Template{
		CommonName:       subject.Name,
		Hosts:            subject.Hosts,
		KeyUsage:         certs.DigitalSignature,
		ExtendedKeyUsage: []string{OIDServerAuth, OIDClientAuth},
		NotBefore:        trust.TimeOf(now.Add(-clockSkewAllowance)),
		NotAfter:         trust.TimeOf(now.AddDate(0, 0, pairValidityDays)),
	}
	if subject.ClientOnly {
		template.ExtendedKeyUsage = []string{OIDClientAuth}
	}

	signDER, err := certs.Issue(rand.Reader, template, signKey, c.Certificate, c.Key)
	if err != nil {
		return nil, err
	}

	template.KeyUsage = certs.KeyEncipherment | certs.DataEncipherment | certs.KeyAgreement
	encryptDER, err := certs.Issue(rand.Reader, template, encryptKey, c.Certificate, c.Key)
	if err != nil {
		return nil, err
	}

	chainPEM := slices.Concat(encodePEM(signDER), encodePEM(encryptDER))
	if c.IncludeRoot || c.Certificate.Subject() != c.Certificate.Issuer() {
		chainPEM = append(chainPEM, c.PEM()...)
	}

	return chainPEM, nil
}

func encodePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
