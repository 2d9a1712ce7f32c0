package trusttest

import (
	"cmp"
	"crypto/rand"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A CA issues certificates.
type CA struct {
	Certificate *certs.Certificate
	Key         *sm2sig.PrivateKey
}

// newRoot returns a root that has been valid for 400 days, so that tests can issue credentials in
// the past.
func newRoot(key *sm2sig.PrivateKey, now trust.Time) *CA {
	t := certs.Template{
		CommonName: "test root",
		IsCA:       true,
		PathLen:    -1,
		NotBefore:  now - 400*Day,
		NotAfter:   now + 9000*Day,
	}
	return &CA{Must(certs.Parse(Must(certs.CreateSelfSigned(rand.Reader, t, key)))), key}
}

// Certify issues a certificate for key. If t has no validity period, the certificate gets that of
// the CA.
func (ca *CA) Certify(t certs.Template, key *sm2sig.PublicKey) *certs.Certificate {
	t.NotBefore = cmp.Or(t.NotBefore, ca.Certificate.NotBefore)
	t.NotAfter = cmp.Or(t.NotAfter, ca.Certificate.NotAfter)
	return Must(certs.Parse(Must(certs.Issue(rand.Reader, t, key, ca.Certificate, ca.Key))))
}

// NewSubordinate returns a new CA below ca.
func (ca *CA) NewSubordinate(name string) *CA {
	key := NewKey()
	return &CA{ca.Certify(certs.Template{CommonName: name, IsCA: true, PathLen: -1}, key.Public()), key}
}

// SignCRL signs a CRL.
func (ca *CA) SignCRL(t certs.CRLTemplate) []byte {
	return Must(certs.MakeCRL(t, ca.Certificate, ca.Key))
}
