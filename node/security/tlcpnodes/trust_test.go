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

func issue(ca *tlcpcert.CA, s tlcpcert.Subject) *tlcp.Peer {
	all := trusttest.Must(
		certs.ParsePEM(
			trusttest.Must(ca.IssuePair(s, trusttest.NewKey().Public(), trusttest.NewKey().Public(), time.Now())),
		),
	)
	return &tlcp.Peer{SignCert: all[0], EncryptCert: all[1], Chain: all[2:]}
}

func TestWhichPairsTheFederationTrusts(t *testing.T) {
	const (
		sh = "310000"
		zj = "330000"
	)
	w := trusttest.NewWorld(trusttest.Config{})
	below := func(parent *trusttest.CA, name string) *tlcpcert.CA {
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

	shanghai := below(w.Root, w.Admit(sh).Entry.NameZH)
	zhejiang := below(w.Root, w.Admit(zj).Entry.NameZH)
	outside := tlcpcerttest.New(t)
	list := w.NextNational(nil)
	node := NodeSubject(sh, "n1")
	f := trusttest.Must(OpenFederation(tlcpcert.Config{Paths: tlcpcert.Paths{CA: outside.File}}, zj, "",
		func() *national.Document { return list }))
	check := func(name string, p *tlcp.Peer, at time.Time, want string) {
		t.Helper()
		got, err := f.verifyPeer(p, true, at)
		if (want == "" && (err != nil || got != sh)) ||
			(want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
			t.Errorf("verifyPeer(%s) = %q, %v, want error %q", name, got, err, want)
		}
	}

	good := issue(shanghai, node)
	now := time.Now()
	check("a pair of its province", good, now, "")
	check("a pair of the configured CA", issue(outside.CA, node), now, "")
	check("an expired pair", good, now.AddDate(3, 0, 0), "not in force")
	check("a pair of an unknown CA", issue(tlcpcerttest.New(t).CA, node), now, "no path")
	check("a pair of another province's CA", issue(zhejiang, node), now, "no path")
	disguised := issue(below(asCA(zhejiang), w.Provinces[sh].Entry.NameZH), node)
	disguised.Chain = append(disguised.Chain, zhejiang.Certificate)
	check("a pair below another province's CA", disguised, now, "no path")
	check("an unlisted province", issue(outside.CA, NodeSubject("340000", "n1")), now, "does not admit")
	check("a web server", issue(shanghai, tlcpcert.Subject{Name: "310000/n1"}), now, "common name")
	mixed := *good
	mixed.EncryptCert = issue(shanghai, NodeSubject(sh, "another")).EncryptCert
	check("another node's encryption certificate", &mixed, now, "common name")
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
		check("an authority with a node's name", &authority, now, "purposes")
	}

	for _, c := range []*certs.Certificate{good.SignCert, good.EncryptCert} {
		_, err := certs.NewPool(list.Roots, good.Chain).FindPath(c, certs.PathOptions{Use: certs.SignDocuments}, nil)
		if !errors.Is(err, certs.ErrExtendedUsage) {
			t.Errorf("FindPath(a node's certificate, for credentials) = %v, want ErrExtendedUsage", err)
		}
	}

	list = w.NextNational(func(l *national.List) { l.Roots = [][]byte{tlcpcerttest.New(t).Certificate.Raw} })
	check("a pair under a dropped root", good, now, "no path")
	list = w.NextNational(func(l *national.List) { l.Provinces[0].Status = national.Suspended })
	check("a suspended province as the server", issue(outside.CA, node), now, "")
	_, err := f.verifyPeer(issue(outside.CA, node), false, now)
	if err == nil || !strings.Contains(err.Error(), "does not admit") {
		t.Errorf("verifyPeer(a suspended province as the client) = %v, want an error", err)
	}

	list = nil
	check("without a national list", issue(outside.CA, node), now, "no national list")
	if got, err := f.verifyPeer(good, false, now); got != "" || err != nil {
		t.Errorf("verifyPeer(a client, without a national list) = %q, %v, want no province and no error", got, err)
	}
}

func TestOpenChecksTheLocalPair(t *testing.T) {
	ca := tlcpcerttest.New(t)
	cfg := tlcpcert.Config{Paths: ca.Issue(t, NodeSubject("310000", "n1")), LoadKey: tlcpcerttest.LoadKey}
	for _, c := range []struct {
		own      trust.Province
		node, ca string
		ok       bool
	}{
		{"310000", "n1", ca.File, true},
		{"310000", "n2", ca.File, false},
		{"330000", "n1", ca.File, false},
		{"310000", "n1", tlcpcerttest.New(t).File, false},
	} {
		cfg.CA = c.ca
		if _, err := OpenCluster(cfg, c.own, c.node); (err == nil) != c.ok {
			t.Errorf("OpenCluster(%+v) = %v", c, err)
		}
	}
}

func FuzzNodeName(f *testing.F) {
	good := issue(tlcpcerttest.New(f).CA, NodeSubject("310000", "n1"))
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

func TestPrivateCACertifiesOnlyItsOwner(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{})
	w.Admit("310000")
	w.Admit("330000")
	list := w.NextNational(nil)
	file := filepath.Join(t.TempDir(), "ca.pem")
	private := trusttest.Must(tlcpcert.NewCA(PrivateCAPrefix+"330000", trusttest.NewKey(), time.Now()))
	if err := os.WriteFile(file, private.PEM(), 0o600); err != nil || private.Certificate.PathLen != 0 {
		t.Fatalf("writing the CA: %v; path length %d, want 0", err, private.Certificate.PathLen)
	}

	f := trusttest.Must(OpenFederation(tlcpcert.Config{Paths: tlcpcert.Paths{CA: file}}, "", "",
		func() *national.Document { return list }))
	for code, want := range map[trust.Province]bool{"330000": true, "310000": false} {
		if _, err := f.verifyPeer(issue(private, NodeSubject(code, "n1")), true, time.Now()); (err == nil) != want {
			t.Errorf("verifyPeer(a node of %s) = %v, want success %t", code, err, want)
		}
	}

	// The CA chooses how a certificate spells its issuer, and a path accepts each of these spellings.
	for _, name := range []string{"HUTONG-TLCP-330000", " hutong-tlcp-330000"} {
		disguised := issue(
			trusttest.Must(tlcpcert.NewCA(name, private.Key, time.Now())),
			NodeSubject("310000", "n1"),
		)
		_, err := f.verifyPeer(disguised, true, time.Now())
		if err == nil || !strings.Contains(err.Error(), "cannot certify") {
			t.Errorf("verifyPeer(a node of 310000 with the issuer %q) = %v, want a refusal of the private CA",
				name, err)
		}
	}
}

type absentKeyServer struct{ sm2sig.Remote }

func (absentKeyServer) Sign([]byte) ([]byte, error) { return nil, sm2sig.ErrUnavailable }

// The remedy for a rejected node is to replace it.
func TestAbsentKeysAreNotARejection(t *testing.T) {
	c := &ClusterChannel{tlcpcerttest.New(t).Open(t, NodeSubject("310000", "n1"))}
	c.Identity().SignKey = sm2sig.NewRemote(c.Identity().SignKey.Public(), absentKeyServer{})
	a, b := net.Pipe()
	server := make(chan error)
	go func() { server <- c.Secure(b, true, nil).HandshakeContext(t.Context()) }()
	for _, err := range []error{c.Secure(a, false, nil).HandshakeContext(t.Context()), <-server} {
		if !errors.Is(err, transport.ErrKeysUnavailable) || errors.Is(err, transport.ErrHandshakeRejected) {
			t.Errorf("HandshakeContext() = %v, want only ErrKeysUnavailable", err)
		}
	}
}
