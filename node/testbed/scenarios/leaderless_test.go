//go:build integration

package scenarios_test

import (
	"context"
	"encoding/hex"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// With two of three nodes stopped, the third still gives verdicts but rejects writes. Writes
// succeed once a second node returns.
func TestWithoutLeader(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, threeNodes)
		nodes := p.Clusters[0].Nodes
		claims := p.police.Claims()
		operated := p.hospital.Claims()
		text := p.police.Encode(claims)
		signed := p.police.NextBatch(trusttest.Event(claims.Handle, statuslog.StatusRevoked))
		events := api.Events{
			Authority: p.hospital.Code,
			Events:    []api.Event{{Handle: hex.EncodeToString(operated.Handle[:]), Status: "revoked"}},
		}
		raw, err := p.homeProvince.DraftList().Sign(p.homeProvince.ListKey())
		if err != nil {
			t.Fatal(err)
		}

		nextNational := p.NextNational(func(*national.List) {})
		for _, n := range nodes {
			if err := p.WaitForLists(ctx, n); err != nil {
				t.Fatal(err)
			}
		}

		for _, n := range nodes[1:] {
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
		}

		waitForNoLeader(t, ctx, p.homeNode)
		assertVerdict(t, "without a leader",
			verifyAt(t, ctx, p.homeNode, verdict.Request{Credential: text}),
			verdict.Valid, noReasons)
		if ready, text, err := p.homeNode.Client.Ready(ctx); ready || err != nil {
			t.Errorf("Ready() = %v, %q, %v, want not ready", ready, text, err)
		}

		assertRefusedWithoutEffect(t, ctx, p, []refusalCase{
			{"a batch", func() error {
				_, err := p.homeNode.Client.PushBatch(ctx, p.police.Token, signed)
				return err
			}, 503, "no-leader"},
			{"events", func() error {
				_, err := p.homeNode.Client.PushEvents(ctx, p.hospital.Token, events)
				return err
			}, 503, "no-leader"},
			{"a trust list", func() error {
				_, err := p.homeNode.Client.PublishTrustList(ctx, raw)
				return err
			}, 503, "no-leader"},
			{"a national list", func() error {
				_, err := p.homeNode.Client.PublishNationalList(ctx, nextNational.Raw)
				return err
			}, 503, "no-leader"},
		})

		assertVerdict(t, "elsewhere",
			verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: text}),
			verdict.Valid, noReasons)

		if err := nodes[1].Start(); err != nil {
			t.Fatal(err)
		}

		if _, err := p.Clusters[0].WaitForLeader(ctx); err != nil {
			t.Fatal(err)
		}

		for _, n := range nodes[:2] { // one leads and the other forwards
			if receipt, err := n.Client.PushBatch(ctx, p.police.Token, signed); err != nil || receipt.Number != 1 {
				t.Errorf("PushBatch() at %s = %+v, %v, want number 1", n.Name, receipt, err)
			}
		}

		waitForVerdict(t, ctx, p.otherNode, text, verdict.Invalid, verdict.CredentialRevoked)
	})
}

// waitForNoLeader waits until the node has known no leader for some Raft heartbeats. A node to which
// leadership was handed by the last one that stopped leads for a moment, until it misses the others.
func waitForNoLeader(t *testing.T, ctx context.Context, n *nodetest.Node) {
	t.Helper()
	var since time.Time
	err := nodetest.WaitFor(ctx, n.Name+" knows that there is no leader", func() (bool, error) {
		state, err := n.Client.Node(ctx)
		switch {
		case err != nil || state.Leader != "" || state.Leading:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		}

		return err == nil && !since.IsZero() && time.Since(since) > 3*nodetest.DefaultRaftHeartbeat, err
	})
	if err != nil {
		t.Fatal(err)
	}
}
