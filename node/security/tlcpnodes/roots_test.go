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

func TestCAKeysAndRevokedCAs(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{})
	selfSigned := func() *tlcpcert.CA {
		ca := trusttest.Must(tlcpcert.NewCA("nodes", trusttest.NewKey(), time.Now()))
		ca.IncludeRoot = true
		return ca
	}

	named := selfSigned()
	key := trusttest.NewKey()
	w.Admit("310000").Entry.CAKey = named.Key.Public()
	chained := &tlcpcert.CA{
		Key: key,
		Certificate: w.Root.Certify(certs.Template{
			CommonName:   "ca",
			Organization: w.Admit("330000").Entry.NameZH,
			IsCA:         true,
		}, key.Public()),
	}
	list := w.NextNational(nil)
	f := trusttest.Must(OpenFederation(tlcpcert.Config{}, "", "", func() *national.Document { return list }))
	check := func(name string, p *tlcp.Peer, want bool) {
		t.Helper()
		if _, err := f.verifyPeer(p, true, time.Now()); (err == nil) != want {
			t.Errorf("verifyPeer(%s) = %v, want success %t", name, err, want)
		}
	}

	check("a pair of the named key", issue(named, NodeSubject("310000", "n1")), true)
	check("its pair for another province", issue(named, NodeSubject("330000", "n1")), false)
	forged := issue(selfSigned(), NodeSubject("310000", "n1"))
	forged.Chain = append(forged.Chain, named.Certificate)
	check("a namesake that sends the real certificate along", forged, false)

	pair := issue(chained, NodeSubject("330000", "n1"))
	check("a pair under the root", pair, true)
	list = w.NextNational(func(l *national.List) {
		l.RevokedCertificates = []national.RootCRL{{
			Issuer:     w.Root.Certificate.RawSubject,
			Series:     trust.Digest{1},
			ThisUpdate: l.Issued,
			Entries: []national.Revocation{{
				Serial: national.SerialOf(chained.Certificate.SerialDER),
				Since:  l.Issued - 60,
				Reason: certs.Superseded,
			}},
		}}
	})

	check("a pair of a revoked CA", pair, false)
}
