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
	home      trust.Province = "310000"
	elsewhere trust.Province = "330000"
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

type revocations = map[*certs.Certificate]string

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

func startWorld(t *testing.T, nodes int, interval time.Duration) *world {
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
			{Province: elsewhere},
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

// addAnchor drafts an anchor with the addresses that its new certificate names.
func (w *world) addAnchor(id string, point ...string) *certs.Certificate {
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

func (w *world) publishTrustList() {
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

func (w *world) foreignNode() *nodetest.Node { return w.f.Nodes()[len(w.f.Nodes())-1] }

const noCRLFinding verdict.Finding = ""

// waitForVerdict waits until the other province gives the result and finding for an anchor's
// licence. noCRLFinding requires that the CRL was checked and is not stale.
func (w *world) waitForVerdict(id string, result verdict.Result, code verdict.Finding) {
	w.Helper()
	var last *verdict.Verdict
	err := nodetest.WaitFor(w.ctx, "the verdict", func() (_ bool, err error) {
		last, err = w.foreignNode().Client.Verify(w.ctx, verdict.Request{Credential: w.licences[id]})
		return err == nil &&
			last.Result == result &&
			((code == "" && !last.HasFinding(verdict.CRLStale) && !last.HasFinding(verdict.CRLNotChecked)) ||
				last.HasFinding(code)), nil
	})
	if err != nil {
		w.Fatalf("the verdict on %s = %+v, want %s %s", id, last, result, code)
	}
}

// waitForFetches waits until n shows results for the given number of partitions, and returns the CRL
// partitions by anchor.
func (w *world) waitForFetches(n *nodetest.Node, partitions int) map[string]api.CRLPartition {
	w.Helper()
	byAnchor := map[string]api.CRLPartition{}
	w.must(nodetest.WaitFor(w.ctx, "the fetches", func() (bool, error) {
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

func (w *world) assertHealth(all map[string]api.CRLPartition, id string, health api.CRLHealth, wantErr string) {
	w.Helper()
	p := all[id]
	a := p.Addresses[0]
	if p.Health != health {
		w.Errorf("the CRL of %s: Health = %s, want %s; partition: %+v", id, p.Health, health, p)
	}

	if !strings.Contains(a.Error, wantErr) || (a.Error == "") != (wantErr == "") {
		w.Errorf("the CRL of %s: Error = %q, want %q", id, a.Error, wantErr)
	}

	if wantErr == "" && a.LastSuccess == 0 {
		w.Errorf("the CRL of %s: LastSuccess = 0, want a time", id)
	}
}

// A cluster fetches OpenSSL's CRLs from OpenLDAP under many forms of address. Old, forged and
// misplaced CRLs are refused, and the others change verdicts in another province. addAnchor lists
// an issuer whose certificate names the given CRL addresses, and waitForVerdict verifies a licence
// of that issuer. The CA issues each CRL for a distribution point and with a CRL number.
func TestSlapd(t *testing.T) {
	const nodeCount, fetchInterval = 3, time.Hour

	w := startWorld(t, nodeCount, fetchInterval)
	var downloads atomic.Int32
	webCRL := w.ca.issueEmptyCRL(noPoint, 1)
	web := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		downloads.Add(1)
		_, _ = out.Write(webCRL)
	}))

	defer web.Close()

	server := w.slapd.Address
	query := "?certificateRevocationList,*?base?cn=crl1603"
	tax := w.addAnchor("tax", "ldap://"+server+"/"+taxDN+query)
	w.addAnchor("http-in-ldap-syntax", "http://"+server+"/"+taxDN+query)
	w.addAnchor("other", w.slapd.URL(otherDN))
	chinese := w.addAnchor("chinese", w.slapd.URL(chineseDN))
	w.addAnchor("directory-name", sealDN, "Ldap://"+server+"/c=cn")
	w.addAnchor("base", "ldap://"+server+"/o=Small CA,c=cn")
	w.addAnchor("wide-base", "Ldap://"+server+"/c=cn")
	w.addAnchor("web-1", web.URL+"/SM2 CA.crl")
	w.addAnchor("web-2", web.URL+"/SM2%20CA.crl")
	w.addAnchor("alternatives", w.slapd.URL("cn=none,c=cn"), web.URL+"/SM2 CA.crl")
	w.addAnchor("referral", w.slapd.URL("cn=moved,c=cn"))
	overrideCRLAddress := func(address string) {
		anchors := w.f.Provinces[home].NewAnchors
		anchors[len(anchors)-1].CRLs = []string{address}
	}

	w.addAnchor("wrong-address", w.slapd.URL("cn=crl8,c=cn"))
	overrideCRLAddress(w.slapd.URL(otherDN))
	w.addAnchor("wrong-address-no-name", w.slapd.URL("cn=crl9,c=cn"))
	overrideCRLAddress(w.slapd.URL(chineseDN))
	w.addAnchor("entry-below-base", "ldap://"+server+"/o=Seal CA,c=cn")
	overrideCRLAddress(w.slapd.URL(sealDN))
	old := w.ca.issueEmptyCRL(taxDN, 5)
	w.must(errors.Join(
		w.slapd.PutCRL(taxDN, old),
		w.slapd.PutCRL(otherDN, w.ca.issueEmptyCRL(w.slapd.URL(otherDN), 900)),
		w.slapd.PutCRL(chineseDN, w.ca.issueEmptyCRL(noPoint, 3)),
		w.slapd.PutCRL(sealDN, w.ca.issueEmptyCRL(sealDN, 0)),
		w.slapd.PutCRL(aloneDN, w.ca.issueEmptyCRL(noPoint, 70)),
		w.slapd.PutReferral("cn=moved,c=cn", "ldap://"+server+"/"+aloneDN),
	))
	w.publishTrustList()

	const partitions = 11
	n := w.follower()
	all := w.waitForFetches(n, partitions)
	for _, id := range []string{"tax", "other", "chinese", "directory-name", "base", "entry-below-base", "web-1"} {
		w.assertHealth(all, id, api.CRLFresh, noFetchError)
		w.waitForVerdict(id, verdict.Valid, noCRLFinding)
	}

	w.assertHealth(all, "alternatives", api.CRLFresh, "no such entry")
	both := all["http-in-ldap-syntax"].Addresses
	if len(both) != 2 || both[0].Error+both[1].Error != "" {
		t.Errorf("addresses = %+v, want two without errors", both)
	}

	if got := downloads.Load(); got != 1 {
		t.Errorf("downloads = %v, want 1", got)
	}

	got := all["referral"]
	if got.ThisUpdate != 0 {
		t.Errorf("a referral: ThisUpdate = %v, want 0", got.ThisUpdate)
	}

	if !strings.Contains(got.Addresses[0].Error, "a referral") {
		t.Errorf("a referral: Error = %q, want it to mention the referral", got.Addresses[0].Error)
	}

	w.waitForVerdict("referral", verdict.Indeterminate, verdict.CRLNotLoaded)
	w.assertHealth(w.waitForFetches(n, partitions), "wide-base", api.CRLNotLoaded, "several LDAP entries")
	for id, want := range map[string]string{
		"wrong-address":         "wrong CRL partition",
		"wrong-address-no-name": "different CRL partition",
	} {
		w.assertHealth(all, id, api.CRLNotLoaded, want)
		w.waitForVerdict(id, verdict.Indeterminate, verdict.CRLNotLoaded)
	}

	operator := trusttest.Must(n.AddOperator("operator"))
	w.must(nodetest.WaitFor(w.ctx, "the node knows the token", func() (bool, error) {
		_, err := n.Client.Federation(w.ctx, operator)
		return err == nil, nil
	}))

	serveAndFetch := func(dn string, crl []byte) map[string]api.CRLPartition {
		t.Helper()
		w.must(w.slapd.PutCRL(dn, crl))
		trusttest.Must(n.Client.FetchCRLs(w.ctx, operator))
		return w.waitForFetches(n, partitions)
	}

	logSize := func() uint64 { return trusttest.Must(n.Client.Node(w.ctx)).Provinces[0].Log.Size }
	before := logSize()
	serveAndFetch(taxDN, old)
	if got := logSize(); got != before {
		t.Errorf("unchanged CRLs: log size = %v, want %v", got, before)
	}

	if got := downloads.Load(); got != 2 {
		t.Errorf("unchanged CRLs: downloads = %v, want 2", got)
	}

	// A hold stays whatever else the server returns, and ends with the partition's next CRL.
	serveAndFetch(taxDN, w.ca.issueCRL(taxDN, 6, revocations{tax: "holdInstruction,holdInstructionNone"}))
	w.waitForVerdict("tax", verdict.Invalid, verdict.CertificateSuspended)
	before = logSize()
	w.assertHealth(serveAndFetch(taxDN, old), "tax", api.CRLFailing, "rollback")
	w.assertHealth(serveAndFetch(taxDN, w.ca.issueEmptyCRL(otherDN, 901)), "tax", api.CRLFailing, "wrong CRL partition")
	w.assertHealth(serveAndFetch(taxDN, w.ca.issueEmptyCRL(noPoint, 902)), "tax", api.CRLFailing, "rollback")
	forged := w.ca.issueEmptyCRL(taxDN, 7)
	forged[len(forged)-1] ^= 1
	w.assertHealth(serveAndFetch(taxDN, forged), "tax", api.CRLFailing, "bad-signature")
	if logSize() != before {
		t.Errorf("refused CRLs: %d leaves, want %d", logSize(), before)
	}

	w.assertHealth(serveAndFetch(taxDN, w.ca.issueEmptyCRL(taxDN, 7)), "tax", api.CRLFresh, noFetchError)
	w.waitForVerdict("tax", verdict.Valid, noCRLFinding)

	// This partition has no name. A CRL of a different partition with a high number does not block
	// later CRLs. Once an anchor is revoked, a CRL that omits the anchor is recognized as wrong.
	serveAndFetch(chineseDN, w.ca.issueEmptyCRL(noPoint, 950))
	w.assertHealth(serveAndFetch(chineseDN, w.ca.issueCRL(noPoint, 4, revocations{chinese: "keyCompromise"})),
		"chinese", api.CRLFresh, "")
	w.waitForVerdict("chinese", verdict.Invalid, verdict.CertificateRevoked)
	w.assertHealth(serveAndFetch(chineseDN, w.ca.issueEmptyCRL(noPoint, 951)),
		"chinese", api.CRLFailing, "wrong CRL partition")

	w.assertOneNodeExports(fmt.Sprintf(`hutong_crl_last_success_timestamp_seconds{address=%q} 0`, w.slapd.URL("cn=moved,c=cn")))
	w.assertOneNodeExports(fmt.Sprintf(`hutong_crl_next_update_timestamp_seconds{address=%q}`, w.slapd.URL(chineseDN)))
}

// assertOneNodeExports checks that exactly one node has a sample.
func (w *world) assertOneNodeExports(sample string) {
	all := ""
	for _, n := range w.f.Nodes() {
		all += string(trusttest.Must(n.Client.FetchRaw(w.ctx, "/metrics")))
	}

	if got := strings.Count(all, sample); got != 1 {
		w.Errorf("%d nodes report %s, want one", got, sample)
	}
}

// Periodic fetches import a new CRL even if more addresses hang than the node fetches concurrently.
// The issuers tax and other share a CA. Revoking the certificate of tax makes only its licence
// invalid, and the root's revocation of the CA then reaches other's too.
func TestNewCRLCountsWhileAServerHangs(t *testing.T) {
	const nodeCount, fetchInterval = 1, time.Second

	w := startWorld(t, nodeCount, fetchInterval)
	silent := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()

	for i := range 20 {
		w.addAnchor(fmt.Sprint("hangs-", i), fmt.Sprintf("ldap://%s/cn=crl%d,c=cn", silent.Addr(), i))
	}

	tax := w.addAnchor("tax", w.slapd.URL(taxDN))
	w.addAnchor("other", w.slapd.URL(taxDN))
	w.f.Provinces[home].NewAnchors[0].CRLs = []string{w.slapd.URL(rootDN)} // of the role ca
	rootCRL := func(made trust.Time, entries ...certs.RevokedEntry) []byte {
		return w.f.Root.SignCRL(certs.CRLTemplate{ThisUpdate: made, NextUpdate: made + trusttest.Day, Entries: entries})
	}

	w.must(errors.Join(
		w.slapd.PutCRL(taxDN, w.ca.issueEmptyCRL(taxDN, 1)),
		w.slapd.PutCRL(rootDN, rootCRL(w.f.Now()-10)),
	))
	w.publishTrustList()
	w.waitForVerdict("tax", verdict.Valid, noCRLFinding)
	w.must(w.slapd.PutCRL(taxDN, w.ca.issueCRL(taxDN, 2, revocations{tax: "keyCompromise"})))
	w.waitForVerdict("tax", verdict.Invalid, verdict.CertificateRevoked)
	w.waitForVerdict("other", verdict.Valid, noCRLFinding)
	w.must(w.slapd.PutCRL(rootDN, rootCRL(w.f.Now(), certs.RevokedEntry{
		SerialDER: w.ca.certificate.SerialDER,
		RevokedAt: w.f.Now() - trusttest.Day,
		Reason:    certs.CACompromise,
	})))
	w.waitForVerdict("other", verdict.Invalid, verdict.CertificateRevoked)
	for _, p := range trusttest.Must(w.f.Nodes()[0].Client.CRLs(w.ctx)).Partitions {
		if strings.HasPrefix(p.Anchors[0], "hangs") && p.Health != api.CRLWaiting {
			t.Errorf("the CRL of %s = %+v, want that its first fetch still hangs", p.Anchors[0], p)
		}
	}
}
