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

// isDelta is OpenSSL's configuration of deltaCRLIndicator.
const isDelta = "2.5.29.27 = critical,ASN1:INTEGER:1"

// Each anchor finds its delta CRL in another way. At first the CA serves only complete CRLs.
func TestDeltaCRLs(t *testing.T) {
	w := start(t, 1, time.Hour)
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
		w.ca.with(extensions...)
		w.enrol(id)
	}

	w.enrol("directory", w.slapd.URL(taxDN))
	plain := w.ca.crl("", 1, nil)
	for _, name := range []string{"1", "2", "4"} {
		files.Store(name, plain)
	}

	files.Store("3", w.ca.with("freshestCRL = "+uri("3-delta")).crl("", 1, nil))
	files.Store("5-delta", w.ca.with(isDelta).crl("", 2, nil))
	w.must(w.slapd.PutCRL(taxDN, w.ca.with("freshestCRL = point").crl(taxDN, 1, nil)))
	w.publish()

	const partitions = 6
	n := w.f.Nodes()[0]
	operator := trusttest.Must(n.AddOperator("operator"))
	w.must(nodetest.WaitUntil(w.ctx, "the node knows the token", func() (bool, error) {
		_, err := n.Client.Federation(w.ctx, operator)
		return err == nil, nil
	}))

	var all map[string]api.CRLPartition
	fetch := func() {
		trusttest.Must(n.Client.FetchCRLs(w.ctx, operator))
		all = w.settled(n, partitions)
	}

	want := func(id string, health api.CRLHealth, remedy string, result verdict.Result, code verdict.Finding) {
		t.Helper()
		p := all[id]
		_, got, gap := p.CoverageGap()
		if p.Health != health || gap != (remedy != "") || (gap && !strings.Contains(got.String(), remedy)) {
			t.Errorf("the CRL of %s = %+v with the remedy %q, want %s and %q", id, p, got, health, remedy)
		}

		w.wantVerdict(id, result, code)
	}

	fetch()
	for id, remedy := range map[string]string{
		"two-points": "Fix the failing address",
		"freshest":   "Fix the failing address",
		"copies":     "Fix the failing address",
		"by-the-crl": "Add " + web.URL + "/3-delta",
		"directory":  "Ask the CA",
	} {
		want(id, api.CRLPartial, remedy, verdict.Valid, verdict.CRLNotChecked)
	}

	want("only-delta", api.CRLNotLoaded, "the complete CRL", verdict.Indeterminate, verdict.CRLNotLoaded)

	empty := w.ca.with(isDelta).crl("", 2, nil)
	files.Store("1-delta", empty)
	files.Store("2-delta", empty)
	files.Store("4-copy", plain)
	w.must(w.slapd.PutDeltaCRL(taxDN, w.ca.with(isDelta).crl(taxDN, 2, nil)))
	fetch()
	for _, id := range []string{"two-points", "freshest", "copies", "directory"} {
		want(id, api.CRLFresh, "", verdict.Valid, "")
	}

	// A copy is an alternative. A delta CRL and its complete CRL are none for each other.
	for _, name := range []string{"1-delta", "2", "4"} {
		files.Delete(name)
	}

	fetch()
	want("two-points", api.CRLFailing, "", verdict.Valid, "")
	want("freshest", api.CRLFailing, "", verdict.Valid, "")
	want("copies", api.CRLFresh, "", verdict.Valid, "")

	revoking := func(id, point string) []byte {
		return w.ca.with(isDelta).crl(point, 3, reasons{w.certificates[id]: "keyCompromise"})
	}

	files.Store("1-delta", revoking("two-points", ""))
	files.Store("2-delta", revoking("freshest", web.URL+"/2-delta"))
	files.Store("2", plain)
	w.must(w.slapd.PutDeltaCRL(taxDN, revoking("directory", taxDN)))
	fetch()
	for _, id := range []string{"two-points", "freshest", "directory"} {
		want(id, api.CRLFresh, "", verdict.Invalid, verdict.CertificateRevoked)
	}

	size := func() uint64 { return trusttest.Must(n.Client.Node(w.ctx)).Provinces[0].Log.Size }
	before := size()
	fetch()
	if size() != before {
		t.Errorf("unchanged CRLs: %d leaves, want %d", size(), before)
	}
}
