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
	ServerAuth = "1.3.6.1.5.5.7.3.1"
	ClientAuth = "1.3.6.1.5.5.7.3.2"
)

// An Authority is a CA that issues certificate pairs.
type Authority struct {
	Key         *sm2sig.PrivateKey
	Certificate *certs.Certificate
	IncludeRoot bool // pairs include Certificate even if it is a root, for peers that know only its key
}

// NewAuthority certifies key as a root CA for ten years.
func NewAuthority(name string, key *sm2sig.PrivateKey, now time.Time) (*Authority, error) {
	notBefore := trust.TimeOf(now.Add(-clockSkewAllowance))
	der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: name,
		IsCA:       true,
		NotBefore:  notBefore,
		NotAfter:   notBefore.Add(certs.MaxValidity),
	}, key)
	if err != nil {
		return nil, err
	}

	c, err := certs.Parse(der)
	return &Authority{Key: key, Certificate: c}, err
}

// PEM returns the CA's certificate.
func (a *Authority) PEM() []byte { return encodePEM(a.Certificate.Raw) }

// A Subject is the owner of a certificate pair.
type Subject struct {
	Name       string   // common name, of at most certs.MaxNameLen bytes
	Hosts      []string // DNS names and IP addresses of a server
	ClientOnly bool     // if false, both servers and clients can use the pair
}

// Issue certifies two keys for 730 days and returns the content of Paths.Certificate. The content
// includes the CA's certificate, unless the CA is a root and IncludeRoot is false.
func (a *Authority) Issue(subject Subject, signKey, encryptKey *sm2sig.PublicKey, now time.Time) ([]byte, error) {
	if len(subject.Name) > certs.MaxNameLen { // the name identifies the owner, so it must not be shortened
		return nil, fmt.Errorf(
			"the name of a TLCP certificate pair is %d bytes, must be at most %d",
			len(subject.Name),
			certs.MaxNameLen,
		)
	}

	template := certs.Template{
		CommonName:       subject.Name,
		Hosts:            subject.Hosts,
		KeyUsage:         certs.DigitalSignature,
		ExtendedKeyUsage: []string{ServerAuth, ClientAuth},
		NotBefore:        trust.TimeOf(now.Add(-clockSkewAllowance)),
		NotAfter:         trust.TimeOf(now.AddDate(0, 0, pairValidityDays)),
	}
	if subject.ClientOnly {
		template.ExtendedKeyUsage = []string{ClientAuth}
	}

	signDER, err := certs.Issue(rand.Reader, template, signKey, a.Certificate, a.Key)
	if err != nil {
		return nil, err
	}

	template.KeyUsage = certs.KeyEncipherment | certs.DataEncipherment | certs.KeyAgreement
	encryptDER, err := certs.Issue(rand.Reader, template, encryptKey, a.Certificate, a.Key)
	if err != nil {
		return nil, err
	}

	text := slices.Concat(encodePEM(signDER), encodePEM(encryptDER))
	if a.IncludeRoot || a.Certificate.Subject() != a.Certificate.Issuer() {
		text = append(text, a.PEM()...)
	}

	return text, nil
}

func encodePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
