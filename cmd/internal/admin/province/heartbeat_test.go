package province_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The trust list says since when an authority reports its statuses (its coverage). That time moves
// forward to the authority's first heartbeat, but never backward, into the future, or while a list
// is being signed. The change is stored only when the list is signed.
func TestRaiseCoverageStarts(t *testing.T) {
	w := newWorld(t, province.Options{}, licence)
	w.joinFederation()
	request, _ := w.newIssuerRequest("police")
	grant := province.AnchorGrant{Types: []string{licence}, HeartbeatInterval: 900}
	trustList := w.province.TrustList
	if _, err := trustList.AddAnchor(request, grant, protector, now); err != nil {
		t.Fatal(err)
	}

	published := w.publishTrustList(now)
	police := slices.IndexFunc(published.Anchors, func(a list.Anchor) bool { return a.ID == "police" })
	raiseAndAssertStart := func(firstAt, want trust.Time) {
		t.Helper()
		first := api.FirstHeartbeat{Authority: published.Anchors[police].Authority, Time: firstAt}
		trustList.RaiseCoverageStarts([]api.FirstHeartbeat{first}, now+100)
		if got := trustList.Draft.Anchors[police].StatusCoverage.Since; got != want {
			t.Fatalf("after a first heartbeat at %s, the coverage starts at %s, want %s", firstAt, got, want)
		}
	}

	assertStoredStart := func(want trust.Time) {
		t.Helper()
		stored := trusttest.Must(province.Load(w.province.Dir())).TrustList.Draft
		if got := stored.Anchors[police].StatusCoverage.Since; got != want {
			t.Fatalf("the stored coverage starts at %s, want %s", got, want)
		}
	}

	raiseAndAssertStart(now-1, now)
	raiseAndAssertStart(now+101, now) // in the future
	raiseAndAssertStart(now+50, now+50)
	assertStoredStart(now)

	next := trusttest.Must(trustList.ListToSign(now+100, signing.DefaultLifetimeDays))
	trusttest.Must(trustList.SignWith(next, nil))
	assertStoredStart(now + 50)
	raiseAndAssertStart(now+60, now+50) // the next officer must find the same list
}
