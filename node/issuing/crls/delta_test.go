//go:build integration

package crls_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// deltaIndicator is OpenSSL's configuration of deltaCRLIndicator.
const deltaIndicator = "2.5.29.27 = critical,ASN1:INTEGER:1"

// Each anchor finds its delta CRL in another way. At first the CA serves only complete CRLs.
// Coverage is then partial. It becomes fresh once the delta CRLs are served, and failing when a
// needed CRL disappears. Finally, revocations in delta CRLs make the anchors' licences invalid. The
// numbers passed to the CA are CRL numbers.
func TestDeltaCRLs(t *testing.T) {
	const nodeCount, fetchInterval = 1, time.Hour

	w := startWorld(t, nodeCount, fetchInterval)
	var files sync.Map
	web := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if crl, found := files.Load(r.URL.Path[1:]); found {
			_, _ = out.Write(crl.([]byte))
		} else {
			http.NotFound(out, r)
		}
	}))

	defer web.Close()

	uri := func(name string) string { return "URI:" + web.URL + "/" + name }
	for id, extensions := range map[string][]string{
		"two-points": {"crlDistributionPoints = " + uri("1") + "," + uri("1-delta")},
		"freshest":   {"crlDistributionPoints = " + uri("2"), "freshestCRL = " + uri("2-delta")},
		"by-the-crl": {"crlDistributionPoints = " + uri("3")},
		"copies":     {"crlDistributionPoints = " + uri("4") + "," + uri("4-copy")},
		"only-delta": {"freshestCRL = " + uri("5-delta")},
	} {
		w.ca.withExtensions(extensions...)
		w.addAnchor(id)
	}

	w.addAnchor("directory", w.slapd.URL(taxDN))
	plain := w.ca.issueEmptyCRL(noPoint, 1)
	for _, name := range []string{"1", "2", "4"} {
		files.Store(name, plain)
	}

	files.Store("3", w.ca.withExtensions("freshestCRL = "+uri("3-delta")).issueEmptyCRL(noPoint, 1))
	files.Store("5-delta", w.ca.withExtensions(deltaIndicator).issueEmptyCRL(noPoint, 2))
	w.must(w.slapd.PutCRL(taxDN, w.ca.withExtensions("freshestCRL = point").issueEmptyCRL(taxDN, 1)))
	w.publishTrustList()

	const partitions = 6
	n := w.f.Nodes()[0]
	operator := trusttest.Must(n.AddOperator("operator"))
	w.must(nodetest.WaitFor(w.ctx, "the node knows the token", func() (bool, error) {
		_, err := n.Client.Federation(w.ctx, operator)
		return err == nil, nil
	}))

	var byAnchor map[string]api.CRLPartition
	fetchAll := func() {
		trusttest.Must(n.Client.FetchCRLs(w.ctx, operator))
		byAnchor = w.waitForFetches(n, partitions)
	}

	assertHealthAndVerdict := func(
		id string, health api.CRLHealth, remedy string, result verdict.Result, code verdict.Finding,
	) {
		t.Helper()
		p := byAnchor[id]
		_, got, gap := p.CoverageGap()
		if p.Health != health {
			t.Errorf("the CRL of %s: Health = %s, want %s; partition: %+v", id, p.Health, health, p)
		}

		if gap != (remedy != "") {
			t.Errorf("the CRL of %s: has a coverage gap = %v, want %v", id, gap, remedy != "")
		}

		if gap && !strings.Contains(got.String(), remedy) {
			t.Errorf("the CRL of %s: remedy = %q, want %q", id, got, remedy)
		}

		w.waitForVerdict(id, result, code)
	}

	fetchAll()
	for id, remedy := range map[string]string{
		"two-points": "Fix the failing address",
		"freshest":   "Fix the failing address",
		"copies":     "Fix the failing address",
		"by-the-crl": "Fix the failing address",
		"directory":  "Ask the CA",
	} {
		assertHealthAndVerdict(id, api.CRLPartial, remedy, verdict.Valid, verdict.CRLNotChecked)
	}

	assertHealthAndVerdict("only-delta", api.CRLNotLoaded, "the complete CRL",
		verdict.Indeterminate, verdict.CRLNotLoaded)

	empty := w.ca.withExtensions(deltaIndicator).issueEmptyCRL(noPoint, 2)
	files.Store("1-delta", empty)
	files.Store("2-delta", empty)
	files.Store("3-delta", empty)
	files.Store("4-copy", plain)
	w.must(w.slapd.PutDeltaCRL(taxDN, w.ca.withExtensions(deltaIndicator).issueEmptyCRL(taxDN, 2)))
	fetchAll()
	for _, id := range []string{"two-points", "freshest", "by-the-crl", "copies", "directory"} {
		assertHealthAndVerdict(id, api.CRLFresh, "", verdict.Valid, noCRLFinding)
	}

	// A copy can replace a missing CRL, but a delta CRL and its complete CRL cannot replace each other.
	for _, name := range []string{"1-delta", "2", "4"} {
		files.Delete(name)
	}

	fetchAll()
	assertHealthAndVerdict("two-points", api.CRLFailing, "", verdict.Valid, noCRLFinding)
	assertHealthAndVerdict("freshest", api.CRLFailing, "", verdict.Valid, noCRLFinding)
	assertHealthAndVerdict("copies", api.CRLFresh, "", verdict.Valid, noCRLFinding)

	deltaRevoking := func(id, point string) []byte {
		return w.ca.withExtensions(deltaIndicator).issueCRL(point, 3, revocations{w.certificates[id]: "keyCompromise"})
	}

	files.Store("1-delta", deltaRevoking("two-points", ""))
	files.Store("2-delta", deltaRevoking("freshest", web.URL+"/2-delta"))
	files.Store("3-delta", deltaRevoking("by-the-crl", ""))
	files.Store("2", plain)
	w.must(w.slapd.PutDeltaCRL(taxDN, deltaRevoking("directory", taxDN)))
	fetchAll()
	for _, id := range []string{"two-points", "freshest", "by-the-crl", "directory"} {
		assertHealthAndVerdict(id, api.CRLFresh, "", verdict.Invalid, verdict.CertificateRevoked)
	}

	logSize := func() uint64 { return trusttest.Must(n.Client.Node(w.ctx)).Provinces[0].Log.Size }
	before := logSize()
	fetchAll()
	if logSize() != before {
		t.Errorf("unchanged CRLs: %d leaves, want %d", logSize(), before)
	}
}
