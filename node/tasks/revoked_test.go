package tasks_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The police's certificate is revoked, and its anchor is then suspended and withdrawn. The operator,
// the doctor and the police's officers see each step within a minute, and other officers see nothing.
func TestRevokedCertificateBecomesATask(t *testing.T) {
	t.Parallel()
	types := []string{"licence"}
	authorities := []trusttest.AuthorityConfig{
		{ID: "police", Types: types, Operated: true},
		{ID: "health", Types: types},
	}
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: authorities}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		node := f.Clusters[0].Nodes[0]
		province := f.Provinces[home]
		police, health := province.Authorities[0], province.Authorities[1]
		assertKinds := func(path, token string, want ...string) {
			t.Helper()
			assertTaskKinds(t, f, path, token, want...)
		}

		subject := statuslog.CertificateSubject(police.Certificate.Issuer(), police.Certificate.SerialDER)
		effectiveAt := trust.TimeOf(time.Now().Add(50 * time.Second))
		event := api.Event{Kind: "certificate", Subject: &subject, Status: "revoked", Effective: &effectiveAt}
		events := api.Events{Authority: police.Code, Events: []api.Event{event}}
		trusttest.Must(node.Client.PushEvents(ctx, police.Token, events))
		time.Sleep(45 * time.Second) // the revocation has not taken effect yet
		assertKinds(doctorPath, "")
		assertKinds(officerPath, police.Token)

		time.Sleep(time.Minute)
		operatorToken := trusttest.Must(node.AddOperator("engineer"))
		assertKinds(doctorPath, "", "revoked")
		assertKinds("/v1/authorities/"+police.Code, operatorToken, "revoked")
		assertKinds(officerPath, police.Token, "revoked")
		assertKinds(officerPath, health.Token)
		assertKinds("/v1/authorities/"+health.Code, operatorToken)
		stopped := trusttest.Must(node.Client.ExpiringCertificates(ctx, operatorToken))
		if len(stopped) != 1 || stopped[0].Anchor != "police" {
			t.Errorf("the anchors that need a successor are %v, want only police", stopped)
		}

		publishStatusOfPolice(ctx, f, list.Suspended)
		assertKinds(doctorPath, "", "anchor-suspended")
		assertKinds(officerPath, police.Token, "anchor-suspended")

		publishStatusOfPolice(ctx, f, list.Withdrawn)
		assertKinds(doctorPath, "")
		assertKinds(officerPath, police.Token, "anchors-withdrawn")
	})
}

// The trust list itself can stop an anchor, without any event in the status log.
func TestSuspendedAnchorBecomesATask(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: twoAuthorities}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		publishStatusOfPolice(ctx, f, list.Suspended)

		authorities := f.Provinces[home].Authorities
		assertTaskKinds(t, f, officerPath, authorities[0].Token, "anchor-suspended")
		assertTaskKinds(t, f, officerPath, authorities[1].Token)
	})
}

func TestListedIdentityNumberBecomesATask(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: twoAuthorities}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		province := f.Provinces[home]
		employee := province.CA.Certify(
			certs.Template{CommonName: "041@011010519491231002X@张三@00000001"},
			province.Authorities[0].StatusKey.Public(),
		)
		anchor := trusttest.Anchor("employee", province.Authorities[0].Code, employee)
		province.NewAnchors = append(province.NewAnchors, anchor)
		trusttest.Must(0, f.Publish(ctx, province.DraftList()))
		time.Sleep(time.Minute)

		assertTaskKinds(t, f, doctorPath, "", "identity-number")
	})
}

func TestOfficerLearnsThatTheAuthorityIsNotListed(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home, Authorities: twoAuthorities}}}
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartForTest(t, ctx, plan)
		province := f.Provinces[home]
		draft := province.DraftList()
		draft.Anchors = slices.DeleteFunc(slices.Clone(draft.Anchors), isPolice)
		trusttest.Must(0, f.Publish(ctx, draft))
		time.Sleep(time.Minute)

		assertTaskKinds(t, f, officerPath, province.Authorities[0].Token, "not-listed")
	})
}

func isPolice(a list.Anchor) bool { return a.ID == "police" }

func publishStatusOfPolice(ctx context.Context, f *nodetest.Federation, status list.Status) {
	draft := f.Provinces[home].DraftList()
	draft.Anchors = slices.Clone(draft.Anchors)
	a := &draft.Anchors[slices.IndexFunc(draft.Anchors, isPolice)]
	a.History = append(slices.Clone(a.History), list.Period{Status: a.Status, Since: a.Since})
	a.Status = status
	a.Since = f.Now()
	trusttest.Must(0, f.Publish(ctx, draft))
	time.Sleep(time.Second)
}
