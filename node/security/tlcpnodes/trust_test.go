package tlcpnodes

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The roles in a handshake.
const (
	asServer = true
	asClient = false
)

func issuePeerPair(ca *tlcpcert.CA, s tlcpcert.Subject) *tlcp.Peer {
	pair := trusttest.Must(ca.IssuePair(s, trusttest.NewKey().Public(), trusttest.NewKey().Public(), time.Now()))
	all := trusttest.Must(certs.ParsePEM(pair))
	return &tlcp.Peer{SignCert: all[0], EncryptCert: all[1], Chain: all[2:]}
}

// A node in Zhejiang verifies the pair of TLCP certificates (signing and encryption) of a node in
// Shanghai. It trusts a pair from Shanghai's CA under a national root, or from the CA in its own
// configuration. Each call of NextNational replaces the national list that it consults.
func TestWhichPairsTheFederationTrusts(t *testing.T) {
	const (
		sh = "310000"
		zj = "330000"
	)
	w := trusttest.NewWorld(trusttest.Config{})
	newCAUnder := func(parent *trusttest.CA, name string) *tlcpcert.CA {
		key := trusttest.NewKey()
		return &tlcpcert.CA{
			Key: key,
			Certificate: parent.Certify(certs.Template{
				CommonName:   "ca",
				Organization: name,
				IsCA:         true,
				PathLen:      -1,
			}, key.Public()),
		}
	}

	asCA := func(a *tlcpcert.CA) *trusttest.CA {
		return &trusttest.CA{Certificate: a.Certificate, Key: a.Key}
	}

	shanghai := newCAUnder(w.Root, w.Admit(sh).Entry.NameZH)
	zhejiang := newCAUnder(w.Root, w.Admit(zj).Entry.NameZH)
	externalCA := tlcpcerttest.NewCA(t)
	list := w.NextNational(nil)
	node := NodeSubject(sh, "n1")
	f := trusttest.Must(OpenFederation(tlcpcert.Config{Paths: tlcpcert.Paths{CA: externalCA.File}}, zj, "",
		func() *national.Document { return list }))
	assertTrusted := func(name string, p *tlcp.Peer, at time.Time) {
		t.Helper()
		if got, err := f.verifyPeer(p, asServer, at); err != nil || got != sh {
			t.Errorf("verifyPeer(%s) = %q, %v, want %q", name, got, err, sh)
		}
	}
	assertRejected := func(name string, p *tlcp.Peer, at time.Time, want string) {
		t.Helper()
		if got, err := f.verifyPeer(p, asServer, at); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("verifyPeer(%s) = %q, %v, want error %q", name, got, err, want)
		}
	}

	good := issuePeerPair(shanghai, node)
	now := time.Now()
	assertTrusted("a pair of its province", good, now)
	assertTrusted("a pair of the configured CA", issuePeerPair(externalCA.CA, node), now)
	assertRejected("an expired pair", good, now.AddDate(3, 0, 0), "not in force")
	assertRejected("a pair of an unknown CA", issuePeerPair(tlcpcerttest.NewCA(t).CA, node), now, "no path")
	assertRejected("a pair of another province's CA", issuePeerPair(zhejiang, node), now, "no path")
	disguised := issuePeerPair(newCAUnder(asCA(zhejiang), w.Provinces[sh].Entry.NameZH), node)
	disguised.Chain = append(disguised.Chain, zhejiang.Certificate)
	assertRejected("a pair below another province's CA", disguised, now, "no path")
	assertRejected(
		"an unlisted province",
		issuePeerPair(externalCA.CA, NodeSubject("340000", "n1")),
		now,
		"does not admit",
	)
	assertRejected("a web server", issuePeerPair(shanghai, tlcpcert.Subject{Name: "310000/n1"}), now, "common name")
	mixed := *good
	mixed.EncryptCert = issuePeerPair(shanghai, NodeSubject(sh, "another")).EncryptCert
	assertRejected("another node's encryption certificate", &mixed, now, "common name")
	for _, purposes := range [][]string{
		nil,
		{tlcpcert.OIDClientAuth},
		{tlcpcert.OIDServerAuth, tlcpcert.OIDClientAuth, certs.DocumentSigning},
	} {
		authority := *good
		authority.SignCert = asCA(shanghai).Certify(
			certs.Template{CommonName: node.Name, ExtendedKeyUsage: purposes},
			trusttest.NewKey().Public(),
		)
		assertRejected("an authority with a node's name", &authority, now, "purposes")
	}

	for _, c := range []*certs.Certificate{good.SignCert, good.EncryptCert} {
		_, err := certs.NewPool(list.Roots, good.Chain).FindPath(c, certs.PathOptions{Use: certs.SignDocuments}, nil)
		if !errors.Is(err, certs.ErrExtendedUsage) {
			t.Errorf("FindPath(a node's certificate, for credentials) = %v, want ErrExtendedUsage", err)
		}
	}

	list = w.NextNational(func(l *national.List) { l.Roots = [][]byte{tlcpcerttest.NewCA(t).Certificate.Raw} })
	assertRejected("a pair under a dropped root", good, now, "no path")
	list = w.NextNational(func(l *national.List) { l.Provinces[0].Status = national.Suspended })
	assertTrusted("a suspended province as the server", issuePeerPair(externalCA.CA, node), now)
	_, err := f.verifyPeer(issuePeerPair(externalCA.CA, node), asClient, now)
	if err == nil || !strings.Contains(err.Error(), "does not admit") {
		t.Errorf("verifyPeer(a suspended province as the client) = %v, want an error", err)
	}

	list = nil
	assertRejected("without a national list", issuePeerPair(externalCA.CA, node), now, "no national list")
	if got, err := f.verifyPeer(good, asClient, now); got != "" || err != nil {
		t.Errorf("verifyPeer(a client, without a national list) = %q, %v, want no province and no error", got, err)
	}
}

// OpenCluster accepts the local pair only for the province, the node and the CA for which it was
// issued.
func TestOpenChecksTheLocalPair(t *testing.T) {
	ca := tlcpcerttest.NewCA(t)
	cfg := tlcpcert.Config{Paths: ca.Issue(t, NodeSubject("310000", "n1")), LoadKey: tlcpcerttest.LoadKey}
	for _, c := range []struct {
		own      trust.Province
		node, ca string
		ok       bool
	}{
		{"310000", "n1", ca.File, true},
		{"310000", "n2", ca.File, false},
		{"330000", "n1", ca.File, false},
		{"310000", "n1", tlcpcerttest.NewCA(t).File, false},
	} {
		cfg.CA = c.ca
		if _, err := OpenCluster(cfg, c.own, c.node); (err == nil) != c.ok {
			t.Errorf("OpenCluster(%+v) = %v", c, err)
		}
	}
}

func FuzzNodeName(f *testing.F) {
	good := issuePeerPair(tlcpcerttest.NewCA(f).CA, NodeSubject("310000", "n1"))
	f.Add(good.SignCert.RawSubject)
	f.Fuzz(func(t *testing.T, name []byte) {
		sign := *good.SignCert
		sign.RawSubject = name
		p, id, err := nodeOf(&tlcp.Peer{SignCert: &sign, EncryptCert: good.EncryptCert})
		if err == nil && NodeSubject(p, id).Name != nameAttribute(name, oidCommonName) {
			t.Errorf("nodeOf(%x) = %s, %q, which has another name", name, p, id)
		}
	})
}

// A configured CA whose name marks it as private to province 330000 can certify that province's
// nodes, but not those of 310000.
func TestPrivateCACertifiesOnlyItsOwner(t *testing.T) {
	const noLocalProvince, noLocalNode = "", ""
	w := trusttest.NewWorld(trusttest.Config{})
	w.Admit("310000")
	w.Admit("330000")
	list := w.NextNational(nil)
	file := filepath.Join(t.TempDir(), "ca.pem")
	private := trusttest.Must(tlcpcert.NewCA(PrivateCAPrefix+"330000", trusttest.NewKey(), time.Now()))
	if err := os.WriteFile(file, private.PEM(), 0o600); err != nil {
		t.Fatal(err)
	}

	if got := private.Certificate.PathLen; got != 0 {
		t.Fatalf("PathLen of a private CA = %d, want 0", got)
	}

	f := trusttest.Must(OpenFederation(tlcpcert.Config{Paths: tlcpcert.Paths{CA: file}}, noLocalProvince, noLocalNode,
		func() *national.Document { return list }))
	for code, want := range map[trust.Province]bool{"330000": true, "310000": false} {
		_, err := f.verifyPeer(issuePeerPair(private, NodeSubject(code, "n1")), asServer, time.Now())
		if (err == nil) != want {
			t.Errorf("verifyPeer(a node of %s) = %v, want success %t", code, err, want)
		}
	}

	// The CA chooses how a certificate spells its issuer, and a path accepts each of these spellings.
	for _, name := range []string{"HUTONG-TLCP-330000", " hutong-tlcp-330000"} {
		disguised := issuePeerPair(
			trusttest.Must(tlcpcert.NewCA(name, private.Key, time.Now())),
			NodeSubject("310000", "n1"),
		)
		_, err := f.verifyPeer(disguised, asServer, time.Now())
		if err == nil || !strings.Contains(err.Error(), "cannot certify") {
			t.Errorf("verifyPeer(a node of 310000 with the issuer %q) = %v, want a refusal of the private CA",
				name, err)
		}
	}
}

type absentKeyServer struct{ sm2sig.Remote }

func (absentKeyServer) Sign([]byte) ([]byte, error) { return nil, sm2sig.ErrUnavailable }

// An unavailable key server must not look like a rejected handshake, because operators are told to
// replace a rejected node.
func TestAbsentKeysAreNotARejection(t *testing.T) {
	c := &ClusterChannel{tlcpcerttest.NewCA(t).IssueAndOpen(t, NodeSubject("310000", "n1"))}
	c.Identity().SignKey = sm2sig.NewRemote(c.Identity().SignKey.Public(), absentKeyServer{})
	a, b := net.Pipe()
	server := make(chan error)
	go func() { server <- c.Secure(b, asServer, nil).HandshakeContext(t.Context()) }()
	for _, err := range []error{c.Secure(a, asClient, nil).HandshakeContext(t.Context()), <-server} {
		if !errors.Is(err, transport.ErrKeysUnavailable) || errors.Is(err, transport.ErrHandshakeRejected) {
			t.Errorf("HandshakeContext() = %v, want only ErrKeysUnavailable", err)
		}
	}
}
