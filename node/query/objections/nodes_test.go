//go:build integration

package objections_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// An office in 上海 objects to a licence of 广东, which has three nodes and loses its leader on the
// way.
func TestAcrossProvinces(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		f := nodetest.StartReady(t, ctx, nodetest.Plan{
			EnableQueries: true,
			Clusters: []nodetest.ClusterPlan{
				{Province: "440000", NodeCount: 3, StoreDialect: "gbt36906"}, {Province: "310000"},
			},
		})
		home := f.Clusters[0]
		counter := f.Clusters[1].Nodes[0]
		store := f.Stores["440000"]
		id, file, err := store.Issue("示例甲", "990000199001010017")
		check(err)
		unissued := trusttest.Must(identifier.NewLicence(nodetest.LicenceType, store.Authority.Code, "NEW", 1)).Text()

		hall := client.ObjectionClient{Client: counter.Client, Token: f.Requesters["310000"].Token}
		follower := func(token string) client.ObjectionClient {
			leader := trusttest.Must(home.WaitForLeader(ctx))
			i := slices.IndexFunc(home.Nodes, func(n *nodetest.Node) bool { return n != leader && n.IsRunning() })
			return client.ObjectionClient{Client: home.Nodes[i].Client, Token: token}
		}

		reach := func(want api.ObjectionState, call func() (api.Objection, error)) (o api.Objection) {
			t.Helper()
			check(nodetest.WaitUntil(ctx, string(want), func() (_ bool, err error) {
				o, err = call()
				return o.State == want, err
			}))

			return o
		}

		object := func(at client.ObjectionClient, id string, want api.ObjectionState) api.Objection {
			key := client.NewIdempotencyKey()
			return reach(want, func() (api.Objection, error) {
				return at.File(ctx, key, api.Complaint{Identifier: id, Item: "姓名", Ground: "有误"})
			})
		}

		if o := object(hall, unissued, api.ObjectionRefused); o.Reason != "not-found" {
			t.Errorf("an objection to an unknown credential has the reason %q", o.Reason)
		}

		object(follower(store.HoldersToken), id, api.ObjectionFiled)
		filed := object(hall, id, api.ObjectionFiled).ID.String()
		decide := func(d api.Decision, result string, disputed bool) {
			t.Helper()
			reach(d.State, func() (api.Objection, error) {
				return follower(store.Authority.Token).Decide(ctx, filed, d)
			})

			reach(d.State, func() (api.Objection, error) { return hall.Find(ctx, filed) })
			check(nodetest.WaitUntil(ctx, "上海 says "+result, func() (bool, error) {
				v, err := counter.Client.Verify(ctx, verdict.Request{Credential: string(file)})
				return err == nil && string(v.Result) == result && v.DisputedSince.IsZero() != disputed, err
			}))
		}

		decide(api.Decision{State: api.ObjectionAccepted}, "valid", true)

		correction := api.Decision{State: api.ObjectionCorrected, Successor: unissued, Supersede: true}
		setRule := func(above uint32) {
			draft := f.Provinces[home.Province].DraftList()
			draft.ApprovalAbove = above
			check(f.Publish(ctx, draft))
		}

		setRule(1)
		_, err = follower(store.Authority.Token).Decide(ctx, filed, correction)
		if err == nil || !strings.Contains(err.Error(), "approval-required") {
			t.Errorf("superseding without the second officer = %v", err)
		}

		setRule(0)

		leader := trusttest.Must(home.WaitForLeader(ctx))
		check(leader.Stop())
		decide(correction, "invalid", false)

		check(leader.Start())
		restarted := client.ObjectionClient{Client: leader.Client, Token: store.Authority.Token}
		reach(api.ObjectionCorrected, func() (api.Objection, error) { return restarted.Find(ctx, filed) })
	})
}
