//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"math"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/probe"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// checkCounts counts the parses and checks that all nodes of both provinces perform for one
// revocation.
type checkCounts struct{ batchParses, batchSignatures, headParses, headSignatures, successions int }

// matches treats headParses as an upper bound: the sender's followers may apply the signed head
// after the receiver has.
func (w checkCounts) matches(want checkCounts) bool {
	w.headParses = max(w.headParses, want.headParses)
	return w == want
}

// TestChecksOfOneRevocation counts the parses and checks between an authority's request and the
// verdict "invalid" in another province.
//
// Each cluster verifies the signatures of batch and head once, whatever its size. The one exception
// is a head that arrives at a follower: the follower verifies it before it fetches anything, and
// the leader does not trust the follower. A node parses a document once when it arrives and once
// when it is applied from the Raft log. Package changes reads the batch once more, but no verdict
// waits for that.
//
// The test is not parallel, because the probe observes the whole process.
func TestChecksOfOneRevocation(t *testing.T) {
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		// The periodic exchange would deliver some heads a second time, so it must not occur during
		// the test.
		plan := twoProvincePlan(nodetest.ClusterPlan{
			NodeCount: 3,
			Configure: func(c *config.Config) { c.Federation.ExchangeInterval = config.Duration(time.Hour) },
		})
		plan.Clusters[1].Configure = plan.Clusters[0].Configure
		p := startTwoProvincesFromPlan(t, ctx, plan)
		leader, err := p.Clusters[0].WaitForLeader(ctx)
		if err != nil {
			t.Fatal(err)
		}

		nodes := p.Clusters[0].Nodes
		follower := nodes[(slices.Index(nodes, leader)+1)%len(nodes)]
		for _, test := range []struct {
			name      string
			authority *trusttest.Authority
			through   *nodetest.Node
			// One of these must match. headParses is an upper bound.
			want []checkCounts
		}{
			{
				"three nodes to one, through the leader",
				p.police,
				leader,
				[]checkCounts{
					{batchParses: 6, batchSignatures: 2, headParses: 9, headSignatures: 2, successions: 2},
				},
			},
			{
				"three nodes to one, through a follower",
				p.police,
				follower,
				[]checkCounts{
					{batchParses: 7, batchSignatures: 2, headParses: 9, headSignatures: 2, successions: 2},
				},
			},
			{
				"three nodes to one, signed by the operator",
				p.hospital,
				leader,
				[]checkCounts{
					{batchParses: 6, batchSignatures: 2, headParses: 9, headSignatures: 2, successions: 2},
				},
			},
			{
				"one node to three, received by the leader or by a follower",
				p.bureau,
				p.otherNode,
				[]checkCounts{
					{batchParses: 6, batchSignatures: 2, headParses: 7, headSignatures: 2, successions: 4},
					{batchParses: 6, batchSignatures: 2, headParses: 8, headSignatures: 3, successions: 5},
				},
			},
		} {
			got := countChecksOfRevocation(t, ctx, p, test.authority, test.through)
			if !slices.ContainsFunc(test.want, got.matches) {
				t.Errorf("%s: work = %+v, want one of %+v", test.name, got, test.want)
			}
		}
	})
}

// countChecksOfRevocation revokes a credential and returns the work on its batch and on the first head that
// pins the batch.
func countChecksOfRevocation(
	t *testing.T,
	ctx context.Context,
	p *twoProvinces,
	a *trusttest.Authority,
	through *nodetest.Node,
) (w checkCounts) {
	var mu sync.Mutex
	steps := map[string][3]int{}
	stop := probe.Observe(func(step probe.Step, document []byte) {
		if bytes.Contains(debug.Stack(), []byte("/node/coordinator/changes.")) {
			return
		}

		mu.Lock()
		defer mu.Unlock()

		n := steps[string(document)]
		n[step]++
		steps[string(document)] = n
	})

	defer stop()

	province, receipt := revokeEverywhere(t, ctx, p, a, through)
	stop()

	mu.Lock()
	defer mu.Unlock()

	first := uint64(math.MaxUint64)
	for document, n := range steps {
		if sm3.Sum([]byte(document)) == receipt.Digest {
			w.batchParses = n[probe.StepParse]
			w.batchSignatures = n[probe.StepSignature]
		}

		h, err := head.ReadPayload([]byte(document))
		if err == nil && h.Province == province && h.Log.Size > receipt.Position && h.Sequence < first {
			first = h.Sequence
			w.headParses = n[probe.StepParse]
			w.headSignatures = n[probe.StepSignature]
			w.successions = n[probe.StepSuccession]
		}
	}

	return w
}

// revokeEverywhere revokes a new credential and waits until every node rejects it.
func revokeEverywhere(
	t *testing.T,
	ctx context.Context,
	p *twoProvinces,
	a *trusttest.Authority,
	through *nodetest.Node,
) (trust.Province, api.Receipt) {
	claims := a.Claims()
	var receipt api.Receipt
	var signed []byte
	var err error
	if a == p.hospital {
		events := []api.Event{{Handle: hex.EncodeToString(claims.Handle[:]), Status: "revoked"}}
		receipt, err = through.Client.PushEvents(ctx, a.Token, api.Events{Authority: a.Code, Events: events})
	} else {
		signed = a.NextBatch(trusttest.Event(claims.Handle, statuslog.StatusRevoked))
		receipt, err = through.Client.PushBatch(ctx, a.Token, signed)
	}

	if err != nil {
		t.Fatal(err)
	}

	for _, n := range slices.Concat(p.Clusters[1].Nodes, p.Clusters[0].Nodes) {
		waitForVerdict(t, ctx, n, a.Encode(claims), verdict.Invalid, anyFinding)
	}

	return claims.Province, receipt
}
