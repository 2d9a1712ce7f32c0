// Package ofdtest makes OFD files with seals, for tests and measurements: a certificate authority, seals of every version,
// signatures of every form, and packages, each with the defects that are asked for.
package ofdtest

import (
	"crypto/rand"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

// The times of an Authority's certificates and seals.
const (
	Begin  = trust.Time(1704038400) // 2024-01-01 in China
	End    = trust.Time(1893427200) // 2030-01-01
	Signed = trust.Time(1735660800) // 2025-01-01, when signatures are made unless a test says otherwise
	Now    = trust.Time(1767196800) // 2026-01-01
)

// T is who is told when something cannot be made: a testing.TB, as a rule. Fatal does not return.
type T interface {
	Helper()
	Fatal(args ...any)
}

// A Holder is a certificate with its key.
type Holder struct {
	Certificate *certs.Certificate
	Key         *sm2sig.PrivateKey
}

// An Authority is a CA with a signer and a maker of seals under it.
type Authority struct{ CA, Signer, Maker Holder }

// NewAuthority makes new keys and certificates. code stands in the signer's certificate as its organization code.
func NewAuthority(t T, code string) *Authority {
	t.Helper()
	a := new(Authority)
	a.CA = Root(t, "Test Seal CA")
	a.Signer = a.Issue(t, certs.Template{CommonName: "Test Signer", OrganizationCode: code, NotBefore: Begin, NotAfter: End})
	a.Maker = a.Issue(t, certs.Template{CommonName: "Test Seal Maker", NotBefore: Begin, NotAfter: End})
	return a
}

// Root makes a CA of its own.
func Root(t T, name string) Holder {
	t.Helper()
	key := newKey(t)
	der, err := certs.SelfSigned(rand.Reader, certs.Template{CommonName: name, NotBefore: Begin, NotAfter: End, CA: true, PathLen: -1}, key)
	return holder(t, der, err, key)
}

// Issue makes a certificate under the CA.
func (a *Authority) Issue(t T, template certs.Template) Holder {
	t.Helper()
	return a.CA.Issue(t, template)
}

// Issue makes a certificate under h.
func (h Holder) Issue(t T, template certs.Template) Holder {
	t.Helper()
	key := newKey(t)
	der, err := certs.Issue(rand.Reader, template, key.Public(), h.Certificate, h.Key)
	return holder(t, der, err, key)
}

func newKey(t T) *sm2sig.PrivateKey {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	check(t, err)
	return key
}

func holder(t T, der []byte, err error, key *sm2sig.PrivateKey) Holder {
	t.Helper()
	check(t, err)
	c, err := certs.Parse(der)
	check(t, err)
	return Holder{c, key}
}

func check(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
