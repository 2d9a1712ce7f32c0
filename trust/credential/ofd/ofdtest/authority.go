// Package ofdtest builds sealed OFD files for tests and benchmarks.
//
// A verifier must accept the files of many vendors and reject altered ones, while package ofdbuild
// writes only one correct form. This package extends it with a test CA, all seal versions and
// signature forms, timestamps, the deviations of real vendors, and deliberate defects.
package ofdtest

import (
	"crypto/rand"
	"crypto/rsa"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Times used for an Authority's certificates and seals.
const (
	NotBefore = trust.Time(1704038400) // 2024-01-01 in China
	NotAfter  = trust.Time(1893427200) // 2030-01-01
	SignedAt  = trust.Time(1735660800) // 2025-01-01, the default signing time
	Now       = trust.Time(1767196800) // 2026-01-01
)

// T receives errors. It is usually a testing.TB. Fatal must not return.
type T interface {
	Helper()
	Fatal(args ...any)
}

// An Identity is a certificate with its key.
type Identity struct {
	Certificate *certs.Certificate
	Key         *sm2sig.PrivateKey
	RSAKey      *rsa.PrivateKey // instead of Key; see NewRSAIdentity
}

// An Authority is a CA together with a signer and a seal maker that it certified.
type Authority struct{ CA, Signer, Maker Identity }

// NewAuthority generates keys and certificates. code is the organization code in the signer's
// certificate.
func NewAuthority(t T, code string) *Authority {
	t.Helper()
	a := new(Authority)
	a.CA = NewRootCA(t, "Test Seal CA")
	a.Signer = a.Issue(t, certs.Template{
		CommonName:       "Test Signer",
		OrganizationCode: code,
		NotBefore:        NotBefore,
		NotAfter:         NotAfter,
	})
	a.Maker = a.Issue(t, certs.Template{CommonName: "Test Seal Maker", NotBefore: NotBefore, NotAfter: NotAfter})
	return a
}

// NewRootCA creates a self-signed CA.
func NewRootCA(t T, name string) Identity {
	t.Helper()
	key := newKey(t)
	der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: name,
		NotBefore:  NotBefore,
		NotAfter:   NotAfter,
		IsCA:       true,
		PathLen:    -1,
	}, key)
	return newIdentity(t, der, err, key)
}

// Issue creates a key and a certificate signed by the CA.
func (a *Authority) Issue(t T, template certs.Template) Identity {
	t.Helper()
	return a.CA.Issue(t, template)
}

// Issue creates a key and a certificate signed by h.
func (h Identity) Issue(t T, template certs.Template) Identity {
	t.Helper()
	key := newKey(t)
	der, err := certs.Issue(rand.Reader, template, key.Public(), h.Certificate, h.Key)
	return newIdentity(t, der, err, key)
}

func newKey(t T) *sm2sig.PrivateKey {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	requireNoError(t, err)
	return key
}

func newIdentity(t T, der []byte, err error, key *sm2sig.PrivateKey) Identity {
	t.Helper()
	requireNoError(t, err)
	c, err := certs.Parse(der)
	requireNoError(t, err)
	return Identity{Certificate: c, Key: key}
}

func requireNoError(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
