package crls_test

// docs/formats/crl.md has the rules for these tests.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509/pkix"
	"encoding/binary"
	"fmt"
	"math/big"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/issuing/crls"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A fetchFixture is a province for a single test, whose node fetches CRLs.
type fetchFixture struct {
	t             *testing.T
	world         apitest.World
	web           *webServer
	now           trust.Time
	anchors       []list.Anchor
	operatorToken string
	proxy         string       // the value of crls.proxy
	clockOffset   atomic.Int64 // seconds by which the node's clock is ahead

	server  *apitest.TestServer // set by runFeatureAt, like metrics
	metrics *prometheus.Registry
}

func newFetchFixture(t *testing.T) *fetchFixture {
	t.Parallel() // most of the time is spent waiting for the cluster

	p := apitest.Must[*sample.Province](t)(sample.Open(t.Context(), sample.Config{
		Dir:         filepath.Join(t.TempDir(), "data"),
		IssuerCount: 1,
	}))
	t.Cleanup(func() { _ = p.Close() })

	token, digest := access.NewToken()
	tokens := access.NewTokens(time.Now)
	tokens.Set(
		access.SettingsInfo{},
		[]access.Principal{{Name: "li", Role: access.RoleOperator, Digest: digest.String()}},
	)
	return &fetchFixture{
		t:             t,
		world:         apitest.World{Province: p, Tokens: tokens},
		web:           newWebServer(t),
		now:           trust.TimeOf(time.Now()),
		operatorToken: token,
	}
}

// addAnchor drafts an anchor with addresses, and returns its certificate.
func (f *fetchFixture) addAnchor(id string, template certs.Template, addresses ...string) *certs.Certificate {
	template.CommonName = id
	c := f.world.CA.Certify(template, trusttest.NewKey().Public())
	a := trusttest.Anchor(id, f.world.Issuers[0].Code, c)
	a.CRLs = addresses
	f.anchors = append(f.anchors, a)
	return c
}

// startNodeAt publishes the anchors, and runs the feature on a node whose cluster has one member.
func (f *fetchFixture) startNodeAt(member string) {
	err := f.world.PublishList(f.t.Context(), func(l *list.List) {
		l.Anchors = append(l.Anchors, f.anchors...)
		slices.SortFunc(l.Anchors, func(a, b list.Anchor) int { return strings.Compare(a.ID, b.ID) })
	})
	if err != nil {
		f.t.Fatal(err)
	}

	f.runFeatureAt(member)
}

// runFeatureAt starts another instance of the feature on the same registry.
func (f *fetchFixture) runFeatureAt(member string, allow ...string) {
	host := f.world.NewFeatureHost()
	host.Config.Cluster.Members = []config.Member{{Address: member}}
	host.Config.CRLs = config.CRLs{Interval: config.Duration(time.Hour), Allow: allow, Proxy: f.proxy}
	host.Clock = func() time.Time { return time.Now().Add(time.Duration(f.clockOffset.Load()) * time.Second) }

	fetcher := new(crls.Service).Feature()
	f.server = f.world.NewServerWith(f.t, apitest.WithFeature(f.t, fetcher, host))
	f.metrics = host.Metrics

	stop := sample.RunInBackground(fetcher.Run, func() error { return nil })
	f.t.Cleanup(func() { _ = stop() })
}

// waitForFetches waits until no fetch is pending, and returns the CRL partitions by anchor.
func (f *fetchFixture) waitForFetches() map[string]api.CRLPartition {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*time.Minute)
	defer cancel()

	for poll := time.Tick(20 * time.Millisecond); ; <-poll {
		var state api.CRLs
		apitest.ReadJSON(f.t, f.server.Send(apitest.Request{Path: "/v1/crls"}), &state)

		byAnchor := map[string]api.CRLPartition{}
		pending := false
		for _, p := range state.Partitions {
			byAnchor[p.Anchors[0]] = p
			pending = pending || slices.ContainsFunc(p.Addresses, func(a api.CRLAddress) bool { return a.Pending })
		}

		if !pending {
			return byAnchor
		}

		if ctx.Err() != nil {
			f.t.Fatalf("fetches are still pending: %+v", state)
		}
	}
}

// fetchNow fetches all CRLs again, and returns the result of waitForFetches.
func (f *fetchFixture) fetchNow() map[string]api.CRLPartition {
	f.t.Helper()
	request := apitest.Request{Method: http.MethodPost, Path: "/v1/crls/fetch", Token: f.operatorToken}
	apitest.ReadJSON(f.t, f.server.Send(request), new(api.CRLs))
	return f.waitForFetches()
}

// labelledAddresses returns the addresses in the metrics, without the web server's URL.
func (f *fetchFixture) labelledAddresses() (addresses []string) {
	for _, family := range trusttest.Must(f.metrics.Gather()) {
		if family.GetName() == "hutong_crl_last_success_timestamp_seconds" {
			for _, m := range family.GetMetric() {
				addresses = append(addresses, strings.TrimPrefix(m.GetLabel()[0].GetValue(), f.web.url))
			}
		}
	}

	return addresses
}

// certificateStatus returns the last status that CRLs have given a certificate of the CA, or zero.
func (f *fetchFixture) certificateStatus(serial []byte) statuslog.Status {
	tx := f.world.Registry.ReadTx()
	defer tx.Close()

	log := trusttest.Must(tx.View.OpenLog(tx, sample.Code, f.now, nil))
	subject := statuslog.CertificateSubject(f.world.Issuers[0].Certificate.Issuer(), serial)
	entries := trusttest.Must(log.Events(statuslog.CRLAuthority, statuslog.KindCertificate, subject))
	if len(entries) == 0 {
		return 0
	}

	return entries[len(entries)-1].Status
}

// numberedCRL returns a complete CRL that is valid for a day.
func numberedCRL(number int64, issuedAt trust.Time, entries ...certs.RevokedEntry) certs.CRLTemplate {
	return certs.CRLTemplate{
		Number:     big.NewInt(number),
		ThisUpdate: issuedAt,
		NextUpdate: issuedAt.Add(24 * time.Hour),
		Entries:    entries,
	}
}

// serialNumber returns a distinct serial number for each n, in DER.
func serialNumber(n int) []byte { return binary.BigEndian.AppendUint32([]byte{2, 5, 1}, uint32(n)) }

// crlRevoking returns a complete CRL with the number n that revokes serialNumber(n).
func (f *fetchFixture) crlRevoking(n int) certs.CRLTemplate {
	entry := certs.RevokedEntry{SerialDER: serialNumber(n), RevokedAt: f.now - 5000, Reason: certs.KeyCompromise}
	return numberedCRL(int64(n), f.now-1000+trust.Time(n), entry)
}

// withPoint gives a CRL an issuingDistributionPoint.
func withPoint(template certs.CRLTemplate, uri string) certs.CRLTemplate {
	point := der.Sequence(der.Tagged(0, der.Tagged(0, der.Element(0x86, []byte(uri)))))
	template.ExtraExtensions = append(
		template.ExtraExtensions,
		pkix.Extension{Id: []int{2, 5, 29, 28}, Critical: true, Value: point},
	)
	return template
}

// asDelta turns a CRL into a delta to the CRL with the number 1.
func asDelta(template certs.CRLTemplate) certs.CRLTemplate {
	template.BaseNumber = numberedCRL(1, 0).Number
	return template
}

// noFetchError is the error text of a successful fetch.
const noFetchError = ""

func assertPartitionHealth(t *testing.T, name string, p api.CRLPartition, health api.CRLHealth, wantErr string) {
	t.Helper()
	var got string
	for _, a := range p.Addresses {
		got += a.Error
	}

	isWrongErr := !strings.Contains(got, wantErr) || (got == "") != (wantErr == "")
	if p.Health != health {
		t.Errorf("%s: Health = %s with the error %q, want %s", name, p.Health, got, health)
	}

	if isWrongErr {
		t.Errorf("%s: error = %q, want %q", name, got, wantErr)
	}

	if strings.Contains(got, serverSecret) {
		t.Errorf("%s: the error repeats the server's text: %q", name, got)
	}
}

// Each case gives one anchor a CRL address, most of them on a fake HTTP or LDAP server. The node
// must import the CRL that covers the anchor's certificate, or report the expected error. Each CRL
// revokes a serial number of its own, so the log shows that every wantedCRL and no unwantedCRL was
// imported.
func TestFetchImportsOnlyThePartitionsCRL(t *testing.T) {
	f := newFetchFixture(t)
	want := map[int]bool{}
	nextCRL := func(imported bool) certs.CRLTemplate {
		want[len(want)+1] = imported
		return f.crlRevoking(len(want))
	}
	wantedCRL := func() certs.CRLTemplate { return nextCRL(true) }
	unwantedCRL := func() certs.CRLTemplate { return nextCRL(false) }
	sign := f.world.CA.SignCRL
	ldapURL := func(dn string) string { return "ldap://ca.example/" + dn }
	crlEntry := func(dn string, c certs.CRLTemplate) []byte {
		return ldapEntry(dn, completeAttribute, der.OctetString(sign(c)))
	}
	deltaEntry := func(dn string, c certs.CRLTemplate) []byte {
		return ldapEntry(dn, deltaAttribute, der.OctetString(sign(asDelta(c))))
	}
	caCRLEntry := func(dn string) []byte {
		return ldapEntry(dn, authorityAttribute, der.OctetString(sign(unwantedCRL())))
	}
	serveLDAP := func(response []byte) string { return "ldap://" + serveResponses(t, response) + "/" }

	forged := sign(unwantedCRL())
	forged[len(forged)-1] ^= 1
	otherCA := ldapEntry("cn=1,o=two-cas",
		completeAttribute, der.OctetString(f.world.CA.NewSubordinate("other").SignCRL(unwantedCRL())))
	nested := der.Sequence(der.Sequence(der.Sequence(der.Sequence(der.Sequence(der.Sequence(der.Int(1)))))))
	otherPort := newWebServer(t).serveFile("/crl", sign(unwantedCRL()))

	tests := []struct {
		name    string
		point   string // that the certificate names; by default the address
		address string
		wantErr string // "": a CRL is imported
	}{
		{name: "HTTP", address: f.web.serveFile("/plain", sign(wantedCRL()))},
		{
			name:    "three redirects",
			address: f.web.serveRedirects("/three", 3, f.web.serveFile("/near", sign(wantedCRL()))),
		},
		{name: "an entry", address: serveEntries(t, "cn=entry", crlEntry("cn=entry", wantedCRL()))},
		{
			name:    "an HTTP address of an LDAP server",
			address: "http" + serveEntries(t, "cn=1,o=http", crlEntry("cn=1,o=http", wantedCRL()))[len("ldap"):],
		},
		{
			name:    "an entry with a CRL of CAs too",
			address: serveEntries(t, "cn=both", caCRLEntry("cn=both"), crlEntry("cn=both", wantedCRL())),
		},
		{name: "one entry below a base", address: serveBelowBase(t, "o=one", crlEntry("cn=1,o=one", wantedCRL()))},
		{
			name:    "an entry below the base that the certificate names",
			point:   ldapURL("o=base"),
			address: serveEntries(t, "cn=1,o=base", crlEntry("cn=1,o=base", wantedCRL())),
		},
		{
			name:    "another CA's entry below a base",
			address: serveBelowBase(t, "o=two-cas", otherCA, crlEntry("cn=2,o=two-cas", wantedCRL())),
		},
		{
			name:  "a name that fits, another name and no name",
			point: ldapURL("cn=2,o=names"),
			address: serveBelowBase(t, "o=names",
				crlEntry("cn=1,o=names", withPoint(unwantedCRL(), ldapURL("cn=1,o=names"))),
				crlEntry("cn=2,o=names", withPoint(wantedCRL(), ldapURL("cn=2,o=names"))),
				crlEntry("cn=3,o=names", unwantedCRL())),
		},
		{
			name: "a delta in the CRL's entry and one in another",
			address: serveBelowBase(t, "o=deltas",
				crlEntry("cn=1,o=deltas", wantedCRL()),
				deltaEntry("cn=1,o=deltas", wantedCRL()),
				deltaEntry("cn=2,o=deltas", unwantedCRL())),
		},
		{
			name: "two entries without names",
			address: serveBelowBase(t, "o=two",
				crlEntry("cn=1,o=two", unwantedCRL()), crlEntry("cn=2,o=two", unwantedCRL())),
			wantErr: "several LDAP entries",
		},
		{
			name:    "another partition's name",
			address: serveEntries(t, "cn=own", crlEntry("cn=own", withPoint(unwantedCRL(), ldapURL("cn=other")))),
			wantErr: "wrong CRL partition",
		},
		{
			name:    "no name, in another entry than the certificate's",
			point:   ldapURL("cn=named"),
			address: serveEntries(t, "cn=listed", crlEntry("cn=listed", unwantedCRL())),
			wantErr: "different CRL partition",
		},
		{name: "only another CA's CRL", address: serveEntries(t, "cn=foreign", otherCA), wantErr: "unknown-authority"},
		{name: "only a CRL of CAs", address: serveEntries(t, "cn=cas", caCRLEntry("cn=cas")), wantErr: "CRL of CAs"},
		{name: "a forged CRL", address: f.web.serveFile("/forged", forged), wantErr: "bad-signature"},
		{name: "a web page", address: f.web.serveFile("/page", []byte("<html>")), wantErr: "CRL"},
		{name: "no file", address: f.web.url + "/none", wantErr: "404"},
		{
			name:    "neither protocol",
			address: serveLDAP([]byte(serverSecret+"\r\n\r\n")) + "cn=banner",
			wantErr: "not valid LDAP",
		},
		{name: "no CRL", address: serveBelowBase(t, "o=empty"), wantErr: "no CRL"},
		{name: "no entry", address: serveLDAP(ldapResponse(1, ldapNoSuchObject)) + "cn=none", wantErr: "no such entry"},
		{
			name:    "a referral",
			address: serveLDAP(ldapResponse(1, ldapReferral)) + "cn=moved",
			wantErr: "returned a referral",
		},
		{
			name:    "no access",
			address: serveLDAP(ldapResponse(1, ldapInsufficientAccess)) + "cn=closed",
			wantErr: "result 50",
		},
		{
			name: "a part of the entries",
			address: serveLDAP(ldapResponse(1, ldapSizeLimitExceeded,
				crlEntry("cn=1,o=many", unwantedCRL()))) + "o=many",
			wantErr: "several LDAP entries",
		},
		{
			name:    "65 entries",
			address: serveBelowBase(t, "o=65", slices.Repeat([][]byte{crlEntry("cn=1,o=65", unwantedCRL())}, 65)...),
			wantErr: "several LDAP entries",
		},
		{name: "a gigabyte", address: serveLDAP([]byte{0x30, 0x84, 0x40, 0, 0, 0}) + "cn=large", wantErr: "exceeds"},
		{name: "no length", address: serveLDAP([]byte{0x30, 0x80}) + "cn=endless", wantErr: "not valid LDAP"},
		{name: "deep nesting", address: serveLDAP(nested) + "cn=deep", wantErr: "too many elements"},
		{name: "an OID", address: serveLDAP(der.Sequence(der.OID(2, 5))) + "cn=oid", wantErr: "not valid LDAP"},
		{
			name: "many values",
			address: serveEntries(t, "cn=values",
				ldapEntry("", deltaAttribute, bytes.Repeat(der.OctetString(nil), 5000))),
			wantErr: "too many elements",
		},
		{
			name:    "four redirects",
			address: f.web.serveRedirects("/four", 4, f.web.serveFile("/far", sign(unwantedCRL()))),
			wantErr: "redirects",
		},
		{
			name:    "a redirect to another port",
			address: f.web.serveRedirects("/port", 1, otherPort),
			wantErr: "redirects",
		},
		{name: "a link-local address", address: "http://169.254.169.254/crl", wantErr: "crls.allow"},
		{name: "a shared address", address: "ldap://100.64.0.1/cn=shared", wantErr: "crls.allow"},
	}
	for i, test := range tests {
		f.addAnchor(
			fmt.Sprint("a", i),
			certs.Template{CRLAddresses: []string{cmp.Or(test.point, test.address)}},
			test.address,
		)
	}

	// For a CA, the CRL of CAs is preferred.
	forCAs := ldapEntry("cn=ca", authorityAttribute, der.OctetString(sign(wantedCRL())))
	f.addAnchor("subordinate", certs.Template{IsCA: true},
		serveEntries(t, "cn=ca", crlEntry("cn=ca", unwantedCRL()), forCAs))

	f.startNodeAt("127.0.0.1:7101")
	all := f.waitForFetches()
	for i, test := range tests {
		health := api.CRLFresh
		if test.wantErr != "" {
			health = api.CRLNotLoaded
		}

		assertPartitionHealth(t, test.name, all[fmt.Sprint("a", i)], health, test.wantErr)
	}

	if got := f.labelledAddresses(); len(got) != 20 {
		t.Errorf("the metrics name %d of the failing addresses, want 20", len(got))
	}

	for n, imported := range want {
		if got := f.certificateStatus(serialNumber(n)) == statuslog.StatusRevoked; got != imported {
			t.Errorf("CRL %d of the test was imported: %v, want %v", n, got, imported)
		}
	}
}

func TestFetchFromLoopbackNeedsAllowInARealCluster(t *testing.T) {
	const (
		memberAddress = "10.31.0.1:7101" // not on loopback, unlike the web server
		allowLoopback = "127.0.0.1/32"   // the value of crls.allow
	)

	f := newFetchFixture(t)
	f.addAnchor("a", certs.Template{}, f.web.serveFile("/crl", f.world.CA.SignCRL(f.crlRevoking(1))))

	f.startNodeAt(memberAddress)
	assertPartitionHealth(t, "by default", f.waitForFetches()["a"], api.CRLNotLoaded, "crls.allow")

	f.runFeatureAt(memberAddress, allowLoopback)
	assertPartitionHealth(t, "with crls.allow", f.waitForFetches()["a"], api.CRLFresh, noFetchError)

	f.proxy = f.web.url // the web server also answers requests that are meant for a proxy
	f.runFeatureAt(memberAddress)
	assertPartitionHealth(t, "through a proxy", f.waitForFetches()["a"], api.CRLFresh, noFetchError)
}

// Each step serves a CRL with the given number and makes the node fetch it. A hold suspends the
// anchor's certificate. An older CRL or an empty file is reported as a failure and leaves it
// suspended, and a newer CRL without the hold makes it valid.
func TestFetchedHoldEndsOnlyWithANewerCRL(t *testing.T) {
	f := newFetchFixture(t)
	address := f.web.url + "/crl"
	c := f.addAnchor("a", certs.Template{CRLAddresses: []string{address}}, address)
	hold := certs.RevokedEntry{SerialDER: c.SerialDER, RevokedAt: f.now - 500, Reason: certs.CertificateHold}
	sign := func(number int64, entries ...certs.RevokedEntry) []byte {
		return f.world.CA.SignCRL(withPoint(numberedCRL(number, f.now-100+trust.Time(number), entries...), address))
	}

	f.startNodeAt("127.0.0.1:7101")
	for _, step := range []struct {
		name    string
		served  []byte
		health  api.CRLHealth
		wantErr string
		status  statuslog.Status
	}{
		{name: "no hold", served: sign(1), health: api.CRLFresh, wantErr: ""},
		{name: "a hold", served: sign(3, hold), health: api.CRLFresh, wantErr: "", status: statuslog.StatusSuspended},
		{
			name:    "the same again",
			served:  sign(3, hold),
			health:  api.CRLFresh,
			wantErr: "",
			status:  statuslog.StatusSuspended,
		},
		{
			name:    "an older CRL",
			served:  sign(2),
			health:  api.CRLFailing,
			wantErr: "rollback",
			status:  statuslog.StatusSuspended,
		},
		{name: "an empty file", health: api.CRLFailing, wantErr: "CRL", status: statuslog.StatusSuspended},
		{name: "a newer CRL", served: sign(4), health: api.CRLFresh, wantErr: "", status: statuslog.StatusValid},
	} {
		f.web.serveFile("/crl", step.served)
		assertPartitionHealth(t, step.name, f.fetchNow()["a"], step.health, step.wantErr)
		if got := f.certificateStatus(c.SerialDER); got != step.status {
			t.Errorf("%s: the status = %d, want %d", step.name, got, step.status)
		}
	}
}

// namingDelta adds the extension freshestCRL to a CRL.
func namingDelta(template certs.CRLTemplate, address string) certs.CRLTemplate {
	freshest := der.Sequence(der.Sequence(der.Tagged(0, der.Tagged(0, der.Element(0x86, []byte(address))))))
	template.ExtraExtensions = []pkix.Extension{{Id: []int{2, 5, 29, 46}, Value: freshest}}
	return template
}

// The trust list has only the addresses of the complete CRLs. An address that one of them names is
// fetched too, but only a delta CRL counts there.
func TestDeltaCRLThatACRLNamesIsRead(t *testing.T) {
	f := newFetchFixture(t)
	sign := f.world.CA.SignCRL
	for id, namedCRL := range map[string]certs.CRLTemplate{
		"delta":    asDelta(f.crlRevoking(2)),
		"complete": f.crlRevoking(2),
	} {
		namedAddress := f.web.serveFile("/named-"+id, sign(namedCRL))
		f.addAnchor(id, certs.Template{}, f.web.serveFile("/"+id, sign(namingDelta(f.crlRevoking(1), namedAddress))))
	}

	f.startNodeAt("127.0.0.1:7101")
	partitions := f.waitForFetches()
	for id, want := range map[string]api.CRLHealth{"delta": api.CRLFresh, "complete": api.CRLPartial} {
		p := partitions[id]
		if p.Health != want {
			t.Errorf("the CRL of %s: Health = %s, want %s", id, p.Health, want)
		}

		if len(p.Addresses) != 2 {
			t.Fatalf("the CRL of %s: Addresses = %+v, want the listed and the named one", id, p.Addresses)
		}

		if got := p.Addresses[1].Error != ""; got != (id == "complete") {
			t.Errorf("the named address of %s has the error %q", id, p.Addresses[1].Error)
		}
	}
}

// A CRL's health depends on its age, on whether its anchor has expired, and on whether its delta
// CRLs are fetched.
func TestHealthOfFetchedCRLs(t *testing.T) {
	const hour = 3600
	f := newFetchFixture(t)
	sign := f.world.CA.SignCRL
	serveCRL := func(path string, n int) string { return f.web.serveFile(path, sign(f.crlRevoking(n))) }

	// A CRL lasts a day, and so does the grace period.
	const unread = "ftp://ca.example/delta"
	namesDelta := namingDelta(f.crlRevoking(1), unread)

	f.addAnchor("plain", certs.Template{}, serveCRL("/plain", 1))
	f.addAnchor("expiring", certs.Template{NotAfter: f.now + hour}, serveCRL("/expiring", 1))
	f.addAnchor("with-copy", certs.Template{}, f.web.url+"/none", serveCRL("/copy", 1))
	f.addAnchor("unread-delta", certs.Template{}, f.web.serveFile("/names-delta", sign(namesDelta)))
	f.addAnchor("lost-delta", certs.Template{}, serveCRL("/base", 1),
		f.web.serveFile("/lost", sign(asDelta(f.crlRevoking(2)))))
	f.addAnchor("not-fetched", certs.Template{CRLAddresses: []string{f.web.url + "/unlisted"}})
	f.startNodeAt("127.0.0.1:7101")
	f.waitForFetches()

	var state api.CRLs
	apitest.ReadJSON(t, f.server.Send(apitest.Request{Path: "/v1/crls"}), &state)
	if state.UncheckedAnchors != 1 {
		t.Errorf("UncheckedAnchors = %d, want 1", state.UncheckedAnchors)
	}

	f.web.paths.Delete("/lost")

	if got := f.fetchNow()["unread-delta"].Unlisted; !slices.Equal(got, []string{unread}) {
		t.Errorf("the unlisted addresses = %q, want %s", got, unread)
	}

	for _, test := range []struct {
		id    string
		hours int64
		want  api.CRLHealth
	}{
		{id: "plain", hours: 0, want: api.CRLFresh},
		{id: "plain", hours: 23, want: api.CRLFresh},
		{id: "plain", hours: 25, want: api.CRLStale},
		{id: "plain", hours: 47, want: api.CRLStale},
		{id: "plain", hours: 49, want: api.CRLPastGrace},
		{id: "expiring", hours: 0, want: api.CRLFresh},
		{id: "expiring", hours: 49, want: api.CRLUnneeded},
		{id: "with-copy", hours: 0, want: api.CRLFresh},
		{id: "unread-delta", hours: 0, want: api.CRLPartial},
		{id: "lost-delta", hours: 0, want: api.CRLFailing},
	} {
		f.clockOffset.Store(test.hours * hour)
		if got := f.waitForFetches()[test.id].Health; got != test.want {
			t.Errorf("the CRL of %s after %d hours = %s, want %s", test.id, test.hours, got, test.want)
		}
	}

	// Only the addresses of the two CRLs with a problem appear in the metrics.
	f.clockOffset.Store(0)
	labelled := f.labelledAddresses()
	if want := []string{"/base", "/lost", "/names-delta"}; !slices.Equal(labelled, want) {
		t.Errorf("the metrics name the addresses %q, want %q", labelled, want)
	}
}
