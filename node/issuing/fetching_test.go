package issuing_test

// These tests of package crls are here because it links Pebble, and so has no untagged test program.
// docs/formats/crl.md has the rules.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509/pkix"
	"fmt"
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

// A fetching is a province of its own whose node fetches CRLs.
type fetching struct {
	t        *testing.T
	world    apitest.World
	web      *webServer
	now      trust.Time
	anchors  []list.Anchor
	operator string       // token
	ahead    atomic.Int64 // seconds by which the node's clock is ahead

	front   *apitest.TestServer // set by start, like metrics
	metrics *prometheus.Registry
}

func newFetching(t *testing.T) *fetching {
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
	return &fetching{
		t:        t,
		world:    apitest.World{Province: p, Tokens: tokens},
		web:      newWebServer(t),
		now:      trust.TimeOf(time.Now()),
		operator: token,
	}
}

// enrol drafts an anchor with addresses, and returns its certificate.
func (f *fetching) enrol(id string, template certs.Template, addresses ...string) *certs.Certificate {
	template.CommonName = id
	c := f.world.CA.Certify(template, trusttest.NewKey().Public())
	a := trusttest.Anchor(id, f.world.Issuers[0].Code, c)
	a.CRLs = addresses
	f.anchors = append(f.anchors, a)
	return c
}

// start publishes the anchors, and runs the feature on a node whose cluster has one member.
func (f *fetching) start(member string, allow ...string) {
	err := f.world.Publish(f.t.Context(), func(l *list.List) {
		l.Anchors = append(l.Anchors, f.anchors...)
		slices.SortFunc(l.Anchors, func(a, b list.Anchor) int { return strings.Compare(a.ID, b.ID) })
	})
	if err != nil {
		f.t.Fatal(err)
	}

	host := f.world.NewFeatureHost()
	host.Config.Cluster.Members = []config.Member{{Address: member}}
	host.Config.CRLs = config.CRLs{Interval: config.Duration(time.Hour), Allow: allow}
	host.Clock = func() time.Time { return time.Now().Add(time.Duration(f.ahead.Load()) * time.Second) }

	fetcher := new(crls.Service).Feature()
	f.front = f.world.NewServerWith(f.t, apitest.WithFeature(f.t, fetcher, host))
	f.metrics = host.Metrics

	stop := sample.RunInBackground(fetcher.Run, func() error { return nil })
	f.t.Cleanup(func() { _ = stop() })
}

// settled waits until no fetch is pending, and returns the CRL partitions by anchor.
func (f *fetching) settled() map[string]api.CRLPartition {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*time.Minute)
	defer cancel()

	for poll := time.Tick(20 * time.Millisecond); ; <-poll {
		var state api.CRLs
		apitest.ReadJSON(f.t, f.front.Send(apitest.Request{Path: "/v1/crls"}), &state)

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

// fetchNow fetches all CRLs again, and returns like settled.
func (f *fetching) fetchNow() map[string]api.CRLPartition {
	f.t.Helper()
	request := apitest.Request{Method: http.MethodPost, Path: "/v1/crls/fetch", Token: f.operator}
	apitest.ReadJSON(f.t, f.front.Send(request), new(api.CRLs))
	return f.settled()
}

// status returns the last status that CRLs have given a certificate of the CA, or zero.
func (f *fetching) status(serial []byte) statuslog.Status {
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

// revoking returns a complete CRL that revokes serialOf(n). It has the number n.
func (f *fetching) revoking(n int) certs.CRLTemplate {
	entry := certs.RevokedEntry{SerialDER: serialOf(n), RevokedAt: f.now - 5000, Reason: certs.KeyCompromise}
	return crl(int64(n), f.now-1000+trust.Time(n), entry)
}

// named gives a CRL an issuingDistributionPoint.
func named(template certs.CRLTemplate, uri string) certs.CRLTemplate {
	point := der.Sequence(der.Tagged(0, der.Tagged(0, der.Element(0x86, []byte(uri)))))
	template.ExtraExtensions = append(
		template.ExtraExtensions,
		pkix.Extension{Id: []int{2, 5, 29, 28}, Critical: true, Value: point},
	)
	return template
}

// asDelta turns a CRL into a delta to the CRL with the number 1.
func asDelta(template certs.CRLTemplate) certs.CRLTemplate {
	template.BaseNumber = crl(1, 0).Number
	return template
}

func checkPartition(t *testing.T, name string, p api.CRLPartition, health api.CRLHealth, fault string) {
	t.Helper()
	var got string
	for _, a := range p.Addresses {
		got += a.Error
	}

	wrongFault := !strings.Contains(got, fault) || (got == "") != (fault == "")
	if p.Health != health || wrongFault || strings.Contains(got, serversWords) {
		t.Errorf("%s: the CRL is %q with the error %q, want %s and %q", name, p.Health, got, health, fault)
	}
}

// Each CRL revokes a serial number of its own, so the log shows which of them were imported.
func TestFetchImportsOnlyThePartitionsCRL(t *testing.T) {
	f := newFetching(t)
	want := map[int]bool{}
	next := func(imported bool) certs.CRLTemplate {
		want[len(want)+1] = imported
		return f.revoking(len(want))
	}
	right := func() certs.CRLTemplate { return next(true) }
	wrong := func() certs.CRLTemplate { return next(false) }
	sign := f.world.CA.SignCRL
	at := func(dn string) string { return "ldap://ca.example/" + dn }
	complete := func(dn string, c certs.CRLTemplate) []byte {
		return ldapEntry(dn, completeAttribute, der.OctetString(sign(c)))
	}
	delta := func(dn string, c certs.CRLTemplate) []byte {
		return ldapEntry(dn, deltaAttribute, der.OctetString(sign(asDelta(c))))
	}
	ofCAs := func(dn string) []byte { return ldapEntry(dn, authorityAttribute, der.OctetString(sign(wrong()))) }
	ldap := func(response []byte) string { return "ldap://" + serveResponses(t, response) + "/" }

	forged := sign(wrong())
	forged[len(forged)-1] ^= 1
	otherCA := ldapEntry("cn=1,o=two-cas",
		completeAttribute, der.OctetString(f.world.CA.NewSubordinate("other").SignCRL(wrong())))
	nested := der.Sequence(der.Sequence(der.Sequence(der.Sequence(der.Sequence(der.Sequence(der.Int(1)))))))
	otherPort := newWebServer(t).file("/crl", sign(wrong()))

	tests := []struct {
		name    string
		point   string // that the certificate names; by default the address
		address string
		fault   string // "": a CRL is imported
	}{
		{name: "HTTP", address: f.web.file("/plain", sign(right()))},
		{name: "three redirects", address: f.web.redirects("/three", 3, f.web.file("/near", sign(right())))},
		{name: "an entry", address: serveEntries(t, "cn=entry", complete("cn=entry", right()))},
		{
			name:    "an HTTP address of an LDAP server",
			address: "http" + serveEntries(t, "cn=1,o=http", complete("cn=1,o=http", right()))[len("ldap"):],
		},
		{
			name:    "an entry with a CRL of CAs too",
			address: serveEntries(t, "cn=both", ofCAs("cn=both"), complete("cn=both", right())),
		},
		{name: "one entry below a base", address: serveBelow(t, "o=one", complete("cn=1,o=one", right()))},
		{
			name:    "an entry below the base that the certificate names",
			point:   at("o=base"),
			address: serveEntries(t, "cn=1,o=base", complete("cn=1,o=base", right())),
		},
		{
			name:    "another CA's entry below a base",
			address: serveBelow(t, "o=two-cas", otherCA, complete("cn=2,o=two-cas", right())),
		},
		{
			name:  "a name that fits, another name and no name",
			point: at("cn=2,o=names"),
			address: serveBelow(t, "o=names",
				complete("cn=1,o=names", named(wrong(), at("cn=1,o=names"))),
				complete("cn=2,o=names", named(right(), at("cn=2,o=names"))),
				complete("cn=3,o=names", wrong())),
		},
		{
			name: "a delta in the CRL's entry and one in another",
			address: serveBelow(t, "o=deltas",
				complete("cn=1,o=deltas", right()),
				delta("cn=1,o=deltas", right()),
				delta("cn=2,o=deltas", wrong())),
		},
		{
			name:    "two entries without names",
			address: serveBelow(t, "o=two", complete("cn=1,o=two", wrong()), complete("cn=2,o=two", wrong())),
			fault:   "several LDAP entries",
		},
		{
			name:    "another partition's name",
			address: serveEntries(t, "cn=own", complete("cn=own", named(wrong(), at("cn=other")))),
			fault:   "wrong CRL partition",
		},
		{
			name:    "no name, in another entry than the certificate's",
			point:   at("cn=named"),
			address: serveEntries(t, "cn=listed", complete("cn=listed", wrong())),
			fault:   "different CRL partition",
		},
		{name: "only another CA's CRL", address: serveEntries(t, "cn=foreign", otherCA), fault: "unknown-authority"},
		{name: "only a CRL of CAs", address: serveEntries(t, "cn=cas", ofCAs("cn=cas")), fault: "CRL of CAs"},
		{name: "a forged CRL", address: f.web.file("/forged", forged), fault: "bad-signature"},
		{name: "a web page", address: f.web.file("/page", []byte("<html>")), fault: "CRL"},
		{name: "no file", address: f.web.url + "/none", fault: "404"},
		{
			name:    "neither protocol",
			address: ldap([]byte(serversWords+"\r\n\r\n")) + "cn=banner",
			fault:   "not valid LDAP",
		},
		{name: "no CRL", address: serveBelow(t, "o=empty"), fault: "no CRL"},
		{name: "no entry", address: ldap(ldapResponse(1, ldapNoSuchObject)) + "cn=none", fault: "no such entry"},
		{name: "a referral", address: ldap(ldapResponse(1, ldapReferral)) + "cn=moved", fault: "returned a referral"},
		{name: "no access", address: ldap(ldapResponse(1, ldapInsufficientAccess)) + "cn=closed", fault: "result 50"},
		{
			name:    "a part of the entries",
			address: ldap(ldapResponse(1, ldapSizeLimitExceeded, complete("cn=1,o=many", wrong()))) + "o=many",
			fault:   "several LDAP entries",
		},
		{name: "a gigabyte", address: ldap([]byte{0x30, 0x84, 0x40, 0, 0, 0}) + "cn=large", fault: "exceeds"},
		{name: "no length", address: ldap([]byte{0x30, 0x80}) + "cn=endless", fault: "not valid LDAP"},
		{name: "deep nesting", address: ldap(nested) + "cn=deep", fault: "too many elements"},
		{name: "an OID", address: ldap(der.Sequence(der.OID(2, 5))) + "cn=oid", fault: "not valid LDAP"},
		{
			name: "many values",
			address: serveEntries(t, "cn=values",
				ldapEntry("", deltaAttribute, bytes.Repeat(der.OctetString(nil), 5000))),
			fault: "too many elements",
		},
		{
			name:    "four redirects",
			address: f.web.redirects("/four", 4, f.web.file("/far", sign(wrong()))),
			fault:   "redirects",
		},
		{name: "a redirect to another port", address: f.web.redirects("/port", 1, otherPort), fault: "redirects"},
		{name: "a link-local address", address: "http://169.254.169.254/crl", fault: "crls.allow"},
		{name: "a shared address", address: "ldap://100.64.0.1/cn=shared", fault: "crls.allow"},
	}
	for i, test := range tests {
		f.enrol(
			fmt.Sprint("a", i),
			certs.Template{CRLAddresses: []string{cmp.Or(test.point, test.address)}},
			test.address,
		)
	}

	// For a CA, the CRL of CAs is preferred.
	forCAs := ldapEntry("cn=ca", authorityAttribute, der.OctetString(sign(right())))
	f.enrol("subordinate", certs.Template{IsCA: true}, serveEntries(t, "cn=ca", complete("cn=ca", wrong()), forCAs))

	f.start("127.0.0.1:7101")
	all := f.settled()
	for i, test := range tests {
		health := api.CRLFresh
		if test.fault != "" {
			health = api.CRLNotLoaded
		}

		checkPartition(t, test.name, all[fmt.Sprint("a", i)], health, test.fault)
	}

	for n, imported := range want {
		if got := f.status(serialOf(n)) == statuslog.StatusRevoked; got != imported {
			t.Errorf("CRL %d of the test was imported: %v, want %v", n, got, imported)
		}
	}
}

func TestFetchFromLoopbackNeedsAllowInARealCluster(t *testing.T) {
	f := newFetching(t)
	f.enrol("a", certs.Template{}, f.web.file("/crl", f.world.CA.SignCRL(f.revoking(1))))

	f.start("10.31.0.1:7101")
	checkPartition(t, "by default", f.settled()["a"], api.CRLNotLoaded, "crls.allow")

	f.start("10.31.0.1:7101", "127.0.0.1/32")
	checkPartition(t, "with crls.allow", f.settled()["a"], api.CRLFresh, "")
}

func TestFetchedHoldEndsOnlyWithANewerCRL(t *testing.T) {
	f := newFetching(t)
	address := f.web.url + "/crl"
	c := f.enrol("a", certs.Template{CRLAddresses: []string{address}}, address)
	hold := certs.RevokedEntry{SerialDER: c.SerialDER, RevokedAt: f.now - 500, Reason: certs.CertificateHold}
	sign := func(number int64, entries ...certs.RevokedEntry) []byte {
		return f.world.CA.SignCRL(named(crl(number, f.now-100+trust.Time(number), entries...), address))
	}

	f.start("127.0.0.1:7101")
	for _, step := range []struct {
		name   string
		served []byte
		health api.CRLHealth
		fault  string
		status statuslog.Status
	}{
		{"no hold", sign(1), api.CRLFresh, "", 0},
		{"a hold", sign(3, hold), api.CRLFresh, "", statuslog.StatusSuspended},
		{"the same again", sign(3, hold), api.CRLFresh, "", statuslog.StatusSuspended},
		{"an older CRL", sign(2), api.CRLFailing, "rollback", statuslog.StatusSuspended},
		{"an empty file", nil, api.CRLFailing, "CRL", statuslog.StatusSuspended},
		{"a newer CRL", sign(4), api.CRLFresh, "", statuslog.StatusValid},
	} {
		f.web.file("/crl", step.served)
		checkPartition(t, step.name, f.fetchNow()["a"], step.health, step.fault)
		if got := f.status(c.SerialDER); got != step.status {
			t.Errorf("%s: the status = %d, want %d", step.name, got, step.status)
		}
	}
}

func TestHealthOfFetchedCRLs(t *testing.T) {
	const hour = 3600
	f := newFetching(t)
	sign := f.world.CA.SignCRL
	serve := func(path string, n int) string { return f.web.file(path, sign(f.revoking(n))) }

	// A CRL lasts a day, and so does the grace period.
	unread := f.web.url + "/delta"
	freshest := der.Sequence(der.Sequence(der.Tagged(0, der.Tagged(0, der.Element(0x86, []byte(unread))))))
	namesDelta := f.revoking(1)
	namesDelta.ExtraExtensions = []pkix.Extension{{Id: []int{2, 5, 29, 46}, Value: freshest}}

	f.enrol("plain", certs.Template{}, serve("/plain", 1))
	f.enrol("expiring", certs.Template{NotAfter: f.now + hour}, serve("/expiring", 1))
	f.enrol("with-copy", certs.Template{}, f.web.url+"/none", serve("/copy", 1))
	f.enrol("unread-delta", certs.Template{}, f.web.file("/names-delta", sign(namesDelta)))
	f.enrol("lost-delta", certs.Template{}, serve("/base", 1), f.web.file("/lost", sign(asDelta(f.revoking(2)))))
	f.start("127.0.0.1:7101")
	f.settled()
	f.web.paths.Delete("/lost")

	if got := f.fetchNow()["unread-delta"].Unlisted; !slices.Equal(got, []string{unread}) {
		t.Errorf("the unlisted addresses = %q, want %s", got, unread)
	}

	for _, test := range []struct {
		id    string
		hours int64
		want  api.CRLHealth
	}{
		{"plain", 0, api.CRLFresh},
		{"plain", 23, api.CRLFresh},
		{"plain", 25, api.CRLStale},
		{"plain", 47, api.CRLStale},
		{"plain", 49, api.CRLPastGrace},
		{"expiring", 0, api.CRLFresh},
		{"expiring", 49, api.CRLUnneeded},
		{"with-copy", 0, api.CRLFresh},
		{"unread-delta", 0, api.CRLPartial},
		{"lost-delta", 0, api.CRLFailing},
	} {
		f.ahead.Store(test.hours * hour)
		if got := f.settled()[test.id].Health; got != test.want {
			t.Errorf("the CRL of %s after %d hours = %s, want %s", test.id, test.hours, got, test.want)
		}
	}

	// Only the addresses of the two CRLs with a problem appear in the metrics.
	f.ahead.Store(0)
	var labelled []string
	for _, family := range trusttest.Must(f.metrics.Gather()) {
		if family.GetName() == "hutong_crl_last_success_timestamp_seconds" {
			for _, m := range family.GetMetric() {
				labelled = append(labelled, strings.TrimPrefix(m.GetLabel()[0].GetValue(), f.web.url))
			}
		}
	}

	if want := []string{"/base", "/lost", "/names-delta"}; !slices.Equal(labelled, want) {
		t.Errorf("the metrics name the addresses %q, want %q", labelled, want)
	}
}
