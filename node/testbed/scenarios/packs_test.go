package scenarios_test

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/offline/pack/packtest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// judgeOffline downloads a pack of the home province from n, and judges a credential as a phone
// would some time later.
func judgeOffline(t *testing.T, n *nodetest.Node, credential string, later time.Duration) *verdict.Verdict {
	t.Helper()
	request := fmt.Sprintf(`{"provinces":[{"province":%q}]}`, home)
	response := trusttest.Must(n.HTTP.Post(
		"http://"+n.APIAddress()+"/v1/offline-pack",
		"application/json",
		strings.NewReader(request),
	))
	p := packtest.MustOpenBody(response.Body)
	now := trust.TimeOf(time.Now())
	return trusttest.Must(p.Judge(verdict.Request{Credential: credential, AcceptStale: true}, pack.Clock{
		Now:        now.Add(later),
		ReceivedAt: now,
	}))
}

// One platform may sign for several provinces, and only one of them may have noticed the theft of
// its key (rule V8).
func TestTheftInAnotherProvinceReachesThePack(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		grants := []trusttest.AuthorityConfig{
			{ID: "police", Types: []string{"licence"}},
			{ID: "harbour", Types: []string{"licence"}},
		}
		f := nodetest.StartReady(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
			{Province: home, Authorities: grants}, {Province: elsewhere, Authorities: grants[:1]},
		}})
		n := f.Clusters[0].Nodes[0]
		police := f.Provinces[home].Authorities[0]
		text, _ := police.Issue()
		other, _ := f.Provinces[home].Authorities[1].Issue()
		if v := judgeOffline(t, n, text, 0); v.Result != verdict.Valid {
			t.Fatalf("before the theft: %s %v, want valid", v.Result, v.Reasons)
		}

		own := f.Provinces[home].DraftList()
		l := f.Provinces[elsewhere].DraftList()
		stolen := own.Anchors[slices.IndexFunc(own.Anchors, func(a list.Anchor) bool { return a.ID == "police" })]
		stolen.ID = "shared"
		stolen.StatusKeys = nil
		stolen.CompromisedSince = f.Now() - 1000
		stolen.LastTrustedIndex = new(uint64)
		l.Anchors = append(l.Anchors, stolen)
		if err := f.Publish(ctx, l); err != nil {
			t.Fatal(err)
		}

		becomes(t, ctx, n, text, verdict.Indeterminate, verdict.KeyInDoubt)
		wants(t, "the stolen key", judgeOffline(t, n, text, 0), verdict.Indeterminate, verdict.StatusMayHaveChanged)
		if v := judgeOffline(t, n, other, 0); v.Result != verdict.Valid {
			t.Errorf("another key: %s %v, want valid", v.Result, v.Reasons)
		}
	})
}

func TestImportedCRLReachesThePack(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		grants := []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}, Operated: true}}
		f := nodetest.StartReady(t, ctx, nodetest.Plan{
			Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: grants}},
		})
		n := f.Nodes()[0]
		police := f.Provinces[home].Authorities[0]
		text, _ := police.Issue()
		hold := []certs.RevokedEntry{{
			SerialDER: police.Certificate.SerialDER,
			RevokedAt: f.Now() - 100,
			Reason:    certs.CertificateHold,
		}}
		for i, entries := range [][]certs.RevokedEntry{nil, hold, nil} {
			crl := certs.CRLTemplate{
				Number:     big.NewInt(int64(i + 1)),
				ThisUpdate: f.Now() + trust.Time(i-10),
				NextUpdate: f.Now().Add(time.Hour),
				Entries:    entries,
			}
			trusttest.Must(n.Client.ImportCRL(ctx, police.Token, f.Provinces[home].CA.SignCRL(crl)))
			check(nodetest.WaitUntil(ctx, fmt.Sprint("the pack follows CRL ", i+1), func() (bool, error) {
				v := judgeOffline(t, n, text, 0)
				return v.HasFinding(verdict.StatusMayHaveChanged) == (entries != nil) &&
					(v.Result == verdict.Valid) == (entries == nil), nil
			}))
		}

		if v := judgeOffline(t, n, text, 2*time.Hour); !v.HasFinding(verdict.CRLStale) {
			t.Errorf("after the CRL's next update: %s %v, want %s", v.Result, v.Reasons, verdict.CRLStale)
		}
	})
}
