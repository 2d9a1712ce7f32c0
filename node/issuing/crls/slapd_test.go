//go:build integration

package crls_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	home trust.Province = "310000"
	away trust.Province = "330000"
)

// The entries of the CA's directory.
const (
	taxDN     = "cn=crl1603,ou=crl16,ou=crl,c=cn"
	otherDN   = "cn=crl1604,ou=crl16,ou=crl,c=cn"
	chineseDN = "CN=crl 7, O=某省 数字认证,C=CN"
	sealDN    = "cn=crl2,o=Seal CA,c=cn"
	rootDN    = "CN=arl,OU=ARL,O=Root,C=CN"
	aloneDN   = "cn=only,o=Small CA,c=cn"
)

type reasons = map[*certs.Certificate]string

// A world is a province whose authorities have certificates of an OpenSSL CA, and a second province
// that verifies their licences.
type world struct {
	*testing.T
	ctx   context.Context
	f     *nodetest.Federation
	ca    *opensslCA
	slapd *servers.LDAP

	certificates map[string]*certs.Certificate // by anchor
	licences     map[string]string
}

func start(t *testing.T, nodes int, interval time.Duration) *world {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	w := &world{
		T:            t,
		ctx:          ctx,
		slapd:        servers.StartForTest(t, servers.StartLDAP),
		certificates: map[string]*certs.Certificate{},
		licences:     map[string]string{},
	}
	w.f = trusttest.Must(nodetest.Start(ctx, nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters: []nodetest.ClusterPlan{
			{
				Province:  home,
				NodeCount: nodes,
				Configure: func(c *config.Config) { c.CRLs.Interval = config.Duration(interval) },
			},
			{Province: away},
		},
	}))
	t.Cleanup(func() { w.must(w.f.Close()) })
	p := w.f.Provinces[home]
	w.ca = newOpenSSLCA(t, w.f.Root)
	anchor := trusttest.BareAnchor("licensed-ca", w.ca.certificate.Raw)
	anchor.Roles = []list.Role{list.RoleCA}
	p.NewAnchors = append(p.NewAnchors, anchor)
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// enrol drafts an anchor with the addresses that its new certificate names.
func (w *world) enrol(id string, point ...string) *certs.Certificate {
	p := w.f.Provinces[home]
	a := p.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: []string{"licence"}, Operated: true})
	a.Certificate = w.ca.certify(id, a.Key.Public(), point...)
	anchor := &p.NewAnchors[len(p.NewAnchors)-1]
	anchor.Certificate = a.Certificate.Raw
	anchor.CRLs = a.Certificate.CRLAddresses()
	claims := a.Claims()
	claims.IssuedAt = w.f.Now()
	w.certificates[id] = a.Certificate
	w.licences[id] = a.Encode(claims)
	return a.Certificate
}

func (w *world) publish() {
	l := w.f.Provinces[home].DraftList()
	l.ApprovalAbove = 1 // CRLs need no second officer
	w.must(w.f.Publish(w.ctx, l))
}

func (w *world) follower() *nodetest.Node {
	nodes := w.f.Nodes()
	return nodes[slices.IndexFunc(nodes, func(n *nodetest.Node) bool {
		return !trusttest.Must(n.Client.Node(w.ctx)).Leading
	})]
}

func (w *world) visitor() *nodetest.Node { return w.f.Nodes()[len(w.f.Nodes())-1] }

// wantVerdict waits until the other province judges the licence of an anchor so.
func (w *world) wantVerdict(id string, result verdict.Result, code verdict.Finding) {
	w.Helper()
	var last *verdict.Verdict
	err := nodetest.WaitUntil(w.ctx, "the verdict", func() (_ bool, err error) {
		last, err = w.visitor().Client.Verify(w.ctx, verdict.Request{Credential: w.licences[id]})
		return err == nil &&
			last.Result == result &&
			((code == "" && !last.HasFinding(verdict.CRLStale) && !last.HasFinding(verdict.CRLNotChecked)) ||
				last.HasFinding(code)), nil
	})
	if err != nil {
		w.Fatalf("the verdict on %s = %+v, want %s %s", id, last, result, code)
	}
}

// settled waits until n shows results for the given number of partitions, and returns the CRL
// partitions by anchor.
func (w *world) settled(n *nodetest.Node, partitions int) map[string]api.CRLPartition {
	w.Helper()
	byAnchor := map[string]api.CRLPartition{}
	w.must(nodetest.WaitUntil(w.ctx, "the fetches", func() (bool, error) {
		state, err := n.Client.CRLs(w.ctx)
		done := err == nil && state.Leader != "" && len(state.Partitions) == partitions
		for _, p := range state.Partitions {
			done = done && !slices.ContainsFunc(p.Addresses, func(a api.CRLAddress) bool { return a.Pending })
			for _, id := range p.Anchors {
				byAnchor[id] = p
			}
		}

		return done, nil
	}))

	return byAnchor
}

func (w *world) wantHealth(all map[string]api.CRLPartition, id string, health api.CRLHealth, fault string) {
	w.Helper()
	p := all[id]
	a := p.Addresses[0]
	if p.Health != health ||
		!strings.Contains(a.Error, fault) ||
		(a.Error == "") != (fault == "") ||
		(fault == "" && a.LastSuccess == 0) {
		w.Errorf("the CRL of %s = %+v, want %s and the error %q", id, p, health, fault)
	}
}

func TestSlapd(t *testing.T) {
	w := start(t, 3, time.Hour)
	var downloads atomic.Int32
	webCRL := w.ca.crl("", 1, nil)
	web := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		downloads.Add(1)
		_, _ = out.Write(webCRL)
	}))

	defer web.Close()

	server := w.slapd.Address
	query := "?certificateRevocationList,*?base?cn=crl1603"
	tax := w.enrol("tax", "ldap://"+server+"/"+taxDN+query)
	w.enrol("http-in-ldap-syntax", "http://"+server+"/"+taxDN+query)
	w.enrol("other", w.slapd.URL(otherDN))
	chinese := w.enrol("chinese", w.slapd.URL(chineseDN))
	w.enrol("directory-name", sealDN, "Ldap://"+server+"/c=cn")
	w.enrol("base", "ldap://"+server+"/o=Small CA,c=cn")
	w.enrol("wide-base", "Ldap://"+server+"/c=cn")
	w.enrol("web-1", web.URL+"/SM2 CA.crl")
	w.enrol("web-2", web.URL+"/SM2%20CA.crl")
	w.enrol("alternatives", w.slapd.URL("cn=none,c=cn"), web.URL+"/SM2 CA.crl")
	w.enrol("referral", w.slapd.URL("cn=moved,c=cn"))
	listAt := func(address string) {
		anchors := w.f.Provinces[home].NewAnchors
		anchors[len(anchors)-1].CRLs = []string{address}
	}

	w.enrol("wrong-address", w.slapd.URL("cn=crl8,c=cn"))
	listAt(w.slapd.URL(otherDN))
	w.enrol("wrong-address-no-name", w.slapd.URL("cn=crl9,c=cn"))
	listAt(w.slapd.URL(chineseDN))
	w.enrol("entry-below-base", "ldap://"+server+"/o=Seal CA,c=cn")
	listAt(w.slapd.URL(sealDN))
	old := w.ca.crl(taxDN, 5, nil)
	w.must(errors.Join(
		w.slapd.PutCRL(taxDN, old),
		w.slapd.PutCRL(otherDN, w.ca.crl(w.slapd.URL(otherDN), 900, nil)),
		w.slapd.PutCRL(chineseDN, w.ca.crl("", 3, nil)),
		w.slapd.PutCRL(sealDN, w.ca.crl(sealDN, 0, nil)),
		w.slapd.PutCRL(aloneDN, w.ca.crl("", 70, nil)),
		w.slapd.PutReferral("cn=moved,c=cn", "ldap://"+server+"/"+aloneDN),
	))
	w.publish()

	const partitions = 11
	n := w.follower()
	all := w.settled(n, partitions)
	for _, id := range []string{"tax", "other", "chinese", "directory-name", "base", "entry-below-base", "web-1"} {
		w.wantHealth(all, id, api.CRLFresh, "")
		w.wantVerdict(id, verdict.Valid, "")
	}

	w.wantHealth(all, "alternatives", api.CRLFresh, "no such entry")
	both := all["http-in-ldap-syntax"].Addresses
	if len(both) != 2 || both[0].Error+both[1].Error != "" || downloads.Load() != 1 {
		t.Errorf("addresses = %+v after %d downloads, want two that work and one download", both, downloads.Load())
	}

	if got := all["referral"]; got.ThisUpdate != 0 || !strings.Contains(got.Addresses[0].Error, "a referral") {
		t.Errorf("a referral = %+v, want no CRL", got)
	}

	w.wantVerdict("referral", verdict.Indeterminate, verdict.CRLNotLoaded)
	w.wantHealth(w.settled(n, partitions), "wide-base", api.CRLNotLoaded, "several LDAP entries")
	for id, want := range map[string]string{
		"wrong-address":         "wrong CRL partition",
		"wrong-address-no-name": "different CRL partition",
	} {
		w.wantHealth(all, id, api.CRLNotLoaded, want)
		w.wantVerdict(id, verdict.Indeterminate, verdict.CRLNotLoaded)
	}

	operator := trusttest.Must(n.AddOperator("operator"))
	w.must(nodetest.WaitUntil(w.ctx, "the node knows the token", func() (bool, error) {
		_, err := n.Client.Federation(w.ctx, operator)
		return err == nil, nil
	}))

	fetch := func(dn string, crl []byte) map[string]api.CRLPartition {
		t.Helper()
		w.must(w.slapd.PutCRL(dn, crl))
		trusttest.Must(n.Client.FetchCRLs(w.ctx, operator))
		return w.settled(n, partitions)
	}

	size := func() uint64 { return trusttest.Must(n.Client.Node(w.ctx)).Provinces[0].Log.Size }
	before := size()
	fetch(taxDN, old)
	if size() != before || downloads.Load() != 2 {
		t.Errorf("unchanged CRLs: %d leaves after %d downloads, want %d after 2", size(), downloads.Load(), before)
	}

	// A hold stays whatever else the server returns, and ends with the partition's next CRL.
	fetch(taxDN, w.ca.crl(taxDN, 6, reasons{tax: "holdInstruction,holdInstructionNone"}))
	w.wantVerdict("tax", verdict.Invalid, verdict.CertificateSuspended)
	before = size()
	w.wantHealth(fetch(taxDN, old), "tax", api.CRLFailing, "rollback")
	w.wantHealth(fetch(taxDN, w.ca.crl(otherDN, 901, nil)), "tax", api.CRLFailing, "wrong CRL partition")
	w.wantHealth(fetch(taxDN, w.ca.crl("", 902, nil)), "tax", api.CRLFailing, "rollback")
	forged := w.ca.crl(taxDN, 7, nil)
	forged[len(forged)-1] ^= 1
	w.wantHealth(fetch(taxDN, forged), "tax", api.CRLFailing, "bad-signature")
	if size() != before {
		t.Errorf("refused CRLs: %d leaves, want %d", size(), before)
	}

	w.wantHealth(fetch(taxDN, w.ca.crl(taxDN, 7, nil)), "tax", api.CRLFresh, "")
	w.wantVerdict("tax", verdict.Valid, "")

	// A partition without a name: another one's high number does no lasting harm, and a revoked
	// anchor gives the next one away.
	fetch(chineseDN, w.ca.crl("", 950, nil))
	w.wantHealth(fetch(chineseDN, w.ca.crl("", 4, reasons{chinese: "keyCompromise"})), "chinese", api.CRLFresh, "")
	w.wantVerdict("chinese", verdict.Invalid, verdict.CertificateRevoked)
	w.wantHealth(fetch(chineseDN, w.ca.crl("", 951, nil)), "chinese", api.CRLFailing, "wrong CRL partition")

	w.wantMetrics(fmt.Sprintf(`hutong_crl_last_success_timestamp_seconds{address=%q} 0`, w.slapd.URL("cn=moved,c=cn")))
	w.wantMetrics(fmt.Sprintf(`hutong_crl_next_update_timestamp_seconds{address=%q}`, w.slapd.URL(chineseDN)))
}

// wantMetrics checks that exactly one node has a sample.
func (w *world) wantMetrics(sample string) {
	all := ""
	for _, n := range w.f.Nodes() {
		all += string(trusttest.Must(n.Client.FetchRaw(w.ctx, "/metrics")))
	}

	if got := strings.Count(all, sample); got != 1 {
		w.Errorf("%d nodes report %s, want one", got, sample)
	}
}

// Nobody asks for a fetch here. More addresses hang than there are fetches at once.
func TestNewCRLCountsWhileAServerHangs(t *testing.T) {
	w := start(t, 1, time.Second)
	silent := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()

	for i := range 20 {
		w.enrol(fmt.Sprint("hangs-", i), fmt.Sprintf("ldap://%s/cn=crl%d,c=cn", silent.Addr(), i))
	}

	tax := w.enrol("tax", w.slapd.URL(taxDN))
	w.enrol("other", w.slapd.URL(taxDN))
	w.f.Provinces[home].NewAnchors[0].CRLs = []string{w.slapd.URL(rootDN)} // of the role ca
	rootCRL := func(made trust.Time, entries ...certs.RevokedEntry) []byte {
		return w.f.Root.SignCRL(certs.CRLTemplate{ThisUpdate: made, NextUpdate: made + trusttest.Day, Entries: entries})
	}

	w.must(errors.Join(w.slapd.PutCRL(taxDN, w.ca.crl(taxDN, 1, nil)), w.slapd.PutCRL(rootDN, rootCRL(w.f.Now()-10))))
	w.publish()
	w.wantVerdict("tax", verdict.Valid, "")
	w.must(w.slapd.PutCRL(taxDN, w.ca.crl(taxDN, 2, reasons{tax: "keyCompromise"})))
	w.wantVerdict("tax", verdict.Invalid, verdict.CertificateRevoked)
	w.wantVerdict("other", verdict.Valid, "")
	w.must(w.slapd.PutCRL(rootDN, rootCRL(w.f.Now(), certs.RevokedEntry{
		SerialDER: w.ca.certificate.SerialDER,
		RevokedAt: w.f.Now() - trusttest.Day,
		Reason:    certs.CACompromise,
	})))
	w.wantVerdict("other", verdict.Invalid, verdict.CertificateRevoked)
	for _, p := range trusttest.Must(w.f.Nodes()[0].Client.CRLs(w.ctx)).Partitions {
		if strings.HasPrefix(p.Anchors[0], "hangs") && p.Health != api.CRLWaiting {
			t.Errorf("the CRL of %s = %+v, want that its first fetch still hangs", p.Anchors[0], p)
		}
	}
}
