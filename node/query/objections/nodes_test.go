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
		assertNoError := func(err error) {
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
		filingNode := f.Clusters[1].Nodes[0]
		store := f.Stores["440000"]
		id, file, err := store.Issue("示例甲", "990000199001010017")
		assertNoError(err)
		unissued := trusttest.Must(identifier.NewLicence(nodetest.LicenceType, store.Authority.Code, "NEW", 1)).Text()

		filer := client.ObjectionClient{Client: filingNode.Client, Token: f.Requesters["310000"].Token}
		followerClient := func(token string) client.ObjectionClient {
			leader := trusttest.Must(home.WaitForLeader(ctx))
			i := slices.IndexFunc(home.Nodes, func(n *nodetest.Node) bool { return n != leader && n.IsRunning() })
			return client.ObjectionClient{Client: home.Nodes[i].Client, Token: token}
		}

		waitForState := func(want api.ObjectionState, call func() (api.Objection, error)) (o api.Objection) {
			t.Helper()
			assertNoError(nodetest.WaitFor(ctx, string(want), func() (_ bool, err error) {
				o, err = call()
				return o.State == want, err
			}))

			return o
		}

		fileAndWaitFor := func(at client.ObjectionClient, id string, want api.ObjectionState) api.Objection {
			key := client.NewIdempotencyKey()
			return waitForState(want, func() (api.Objection, error) {
				return at.File(ctx, key, api.Complaint{Identifier: id, Item: "姓名", Ground: "有误"})
			})
		}

		if o := fileAndWaitFor(filer, unissued, api.ObjectionRefused); o.Reason != "not-found" {
			t.Errorf("an objection to an unknown credential has the reason %q", o.Reason)
		}

		fileAndWaitFor(followerClient(store.HoldersToken), id, api.ObjectionFiled)
		filed := fileAndWaitFor(filer, id, api.ObjectionFiled).ID.String()
		decideAndWaitForVerdict := func(d api.Decision, result string, disputed bool) {
			t.Helper()
			waitForState(d.State, func() (api.Objection, error) {
				return followerClient(store.Authority.Token).Decide(ctx, filed, d)
			})

			waitForState(d.State, func() (api.Objection, error) { return filer.Find(ctx, filed) })
			assertNoError(nodetest.WaitFor(ctx, "上海 says "+result, func() (bool, error) {
				v, err := filingNode.Client.Verify(ctx, verdict.Request{Credential: string(file)})
				return err == nil && string(v.Result) == result && v.DisputedSince.IsZero() != disputed, err
			}))
		}

		const disputed, undisputed = true, false
		decideAndWaitForVerdict(api.Decision{State: api.ObjectionAccepted}, "valid", disputed)

		correction := api.Decision{State: api.ObjectionCorrected, Successor: unissued, Supersede: true}
		setApprovalThreshold := func(above uint32) {
			draft := f.Provinces[home.Province].DraftList()
			draft.ApprovalAbove = above
			assertNoError(f.Publish(ctx, draft))
		}

		setApprovalThreshold(1) // superseding now needs a second officer
		_, err = followerClient(store.Authority.Token).Decide(ctx, filed, correction)
		if err == nil || !strings.Contains(err.Error(), "approval-required") {
			t.Errorf("superseding without the second officer = %v", err)
		}

		setApprovalThreshold(0) // turns approval off

		leader := trusttest.Must(home.WaitForLeader(ctx))
		assertNoError(leader.Stop())
		decideAndWaitForVerdict(correction, "invalid", undisputed)

		assertNoError(leader.Start())
		restarted := client.ObjectionClient{Client: leader.Client, Token: store.Authority.Token}
		waitForState(api.ObjectionCorrected, func() (api.Objection, error) { return restarted.Find(ctx, filed) })
	})
}
