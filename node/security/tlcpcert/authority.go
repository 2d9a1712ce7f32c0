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
	pairDays = 730
	// slack backdates certificates for clocks that are behind.
	slack = time.Hour
)

// Extended key usages of RFC 5280, 4.2.1.12.
const (
	ServerAuth = "1.3.6.1.5.5.7.3.1"
	ClientAuth = "1.3.6.1.5.5.7.3.2"
)

// An Authority is a CA that issues pairs.
type Authority struct {
	Key         *sm2sig.PrivateKey
	Certificate *certs.Certificate
	Send        bool // pairs include Certificate even if it is a root, for peers that know only its key
}

// NewAuthority certifies key as a root CA for ten years.
func NewAuthority(name string, key *sm2sig.PrivateKey, now time.Time) (*Authority, error) {
	from := trust.TimeOf(now.Add(-slack))
	der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: name,
		IsCA:       true,
		NotBefore:  from,
		NotAfter:   from.Add(certs.MaxValidity),
	}, key)
	if err != nil {
		return nil, err
	}

	c, err := certs.Parse(der)
	return &Authority{Key: key, Certificate: c}, err
}

// PEM returns the CA's certificate.
func (a *Authority) PEM() []byte { return encode(a.Certificate.Raw) }

// A Subject is the owner of a pair.
type Subject struct {
	Name   string   // common name, of at most certs.MaxName bytes
	Hosts  []string // DNS names and IP addresses of a server
	Client bool     // the pair cannot serve; otherwise it fits both sides
}

// Issue certifies two keys for 730 days and returns the content of Paths.Certificate. It includes
// the CA unless that is a root.
func (a *Authority) Issue(s Subject, sign, encrypt *sm2sig.PublicKey, now time.Time) ([]byte, error) {
	if len(s.Name) > certs.MaxNameLen { // it identifies the owner, so it must not be shortened
		return nil, fmt.Errorf("the name of a TLCP pair has %d bytes, want at most %d", len(s.Name), certs.MaxNameLen)
	}

	t := certs.Template{
		CommonName:       s.Name,
		Hosts:            s.Hosts,
		KeyUsage:         certs.DigitalSignature,
		ExtendedKeyUsage: []string{ServerAuth, ClientAuth},
		NotBefore:        trust.TimeOf(now.Add(-slack)),
		NotAfter:         trust.TimeOf(now.AddDate(0, 0, pairDays)),
	}
	if s.Client {
		t.ExtendedKeyUsage = []string{ClientAuth}
	}

	first, err := certs.Issue(rand.Reader, t, sign, a.Certificate, a.Key)
	if err != nil {
		return nil, err
	}

	t.KeyUsage = certs.KeyEncipherment | certs.DataEncipherment | certs.KeyAgreement
	second, err := certs.Issue(rand.Reader, t, encrypt, a.Certificate, a.Key)
	if err != nil {
		return nil, err
	}

	text := slices.Concat(encode(first), encode(second))
	if a.Send || a.Certificate.Subject() != a.Certificate.Issuer() {
		text = append(text, a.PEM()...)
	}

	return text, nil
}

func encode(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
