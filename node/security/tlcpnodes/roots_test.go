package tlcpnodes

import (
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A province's CA is trusted if the national list pins its key, or if a root certifies it and has
// not revoked it.
func TestCAKeysAndRevokedCAs(t *testing.T) {
	const noLocalProvince, noLocalNode = "", ""
	w := trusttest.NewWorld(trusttest.Config{})
	newSelfSignedCA := func() *tlcpcert.CA {
		ca := trusttest.Must(tlcpcert.NewCA("nodes", trusttest.NewKey(), time.Now()))
		ca.IncludeRoot = true
		return ca
	}

	pinnedCA := newSelfSignedCA()
	key := trusttest.NewKey()
	w.Admit("310000").Entry.CAKey = pinnedCA.Key.Public()
	caUnderRoot := &tlcpcert.CA{
		Key: key,
		Certificate: w.Root.Certify(certs.Template{
			CommonName:   "ca",
			Organization: w.Admit("330000").Entry.NameZH,
			IsCA:         true,
		}, key.Public()),
	}
	list := w.NextNational(nil)
	f := trusttest.Must(OpenFederation(tlcpcert.Config{}, noLocalProvince, noLocalNode,
		func() *national.Document { return list }))
	assertTrusted := func(name string, p *tlcp.Peer) {
		t.Helper()
		if _, err := f.verifyPeer(p, asServer, time.Now()); err != nil {
			t.Errorf("verifyPeer(%s) = %v, want nil", name, err)
		}
	}
	assertRejected := func(name string, p *tlcp.Peer) {
		t.Helper()
		if _, err := f.verifyPeer(p, asServer, time.Now()); err == nil {
			t.Errorf("verifyPeer(%s) = nil, want an error", name)
		}
	}

	assertTrusted("a pair of the named key", issuePeerPair(pinnedCA, NodeSubject("310000", "n1")))
	assertRejected("its pair for another province", issuePeerPair(pinnedCA, NodeSubject("330000", "n1")))
	forged := issuePeerPair(newSelfSignedCA(), NodeSubject("310000", "n1"))
	forged.Chain = append(forged.Chain, pinnedCA.Certificate)
	assertRejected("a namesake that sends the real certificate along", forged)

	pair := issuePeerPair(caUnderRoot, NodeSubject("330000", "n1"))
	assertTrusted("a pair under the root", pair)
	list = w.NextNational(func(l *national.List) {
		l.RevokedCertificates = []national.RootCRL{{
			Issuer:     w.Root.Certificate.RawSubject,
			Series:     trust.Digest{1},
			ThisUpdate: l.Issued,
			Entries: []national.Revocation{{
				Serial: national.SerialOf(caUnderRoot.Certificate.SerialDER),
				Since:  l.Issued - 60,
				Reason: certs.Superseded,
			}},
		}}
	})

	assertRejected("a pair of a revoked CA", pair)
}
