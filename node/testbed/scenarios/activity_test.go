//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestActivityNamesOfficers makes changes through all nodes of a cluster, and reads the names at
// every node. The names must not be in the batches, which are what other provinces and mirrors get.
func TestActivityNamesOfficers(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, threeNodes)
		nodes := p.Clusters[0].Nodes
		addOfficer := func(n *nodetest.Node, principal access.Principal) officer {
			o := officer{t, n, trusttest.Must(nodes[0].AddToken(principal))}
			for _, n := range nodes {
				o.waitFor("the token is loaded", func() bool {
					return officer{t, n, o.token}.call("authority", nil, nil) == "ok"
				})
			}

			return o
		}
		li := addOfficer(nodes[0], access.Principal{Name: "officer-li", Authority: p.hospital.Code})
		wang := addOfficer(nodes[1], access.Principal{Name: "officer-wang", Authority: p.hospital.Code})
		robot := addOfficer(nodes[2], access.Principal{
			Name:      "officer-robot",
			Authority: p.hospital.Code,
			Machine:   true,
		})
		zhao := addOfficer(nodes[1], access.Principal{Name: "officer-zhao", Authority: p.police.Code})

		// The leader may merge these requests into one batch. Their sizes tell them apart.
		suspensionBy := func(o officer, subjects ...byte) func() string {
			events := api.Events{Authority: p.hospital.Code}
			for _, subject := range subjects {
				events.Events = append(events.Events, api.Event{Subject: &trust.Subject{subject}, Status: "suspended"})
			}

			return func() string { return o.call("status-batches", events, nil) }
		}
		runConcurrently(suspensionBy(li, 1), suspensionBy(wang, 2, 3), suspensionBy(robot, 4, 5, 6))

		hospital := officers{T: t, authority: p.hospital, li: li}
		revocation := hospital.statusChange(hospital.newCredential(), "revoked")
		wang.assertCall("ok", hospital.propose(revocation)+"/approve", "", nil)

		// A signed batch that somebody else sends again keeps its first submitter.
		signed := p.police.NextBatch(trusttest.Event(p.police.Claims().Handle, statuslog.StatusRevoked))
		trusttest.Must(nodes[1].Client.PushBatch(ctx, fmt.Sprint(zhao.token), signed))
		trusttest.Must(nodes[2].Client.PushBatch(ctx, p.police.Token, signed))

		for _, n := range nodes {
			assertActivity(officer{t, n, li.token},
				"1 revoked by officer-li, approved by officer-wang",
				"1 suspended by officer-li",
				"2 suspended by officer-wang",
				"3 suspended by officer-robot (program)")
			assertActivity(officer{t, n, zhao.token}, "1 revoked by officer-zhao")
		}

		page := trusttest.Must(nodes[0].Client.AuthorityBatches(ctx, fmt.Sprint(li.token), ""))
		hasName := func(batch api.AuthorityBatch) bool { return bytes.Contains(batch.Signed, []byte("officer-")) }
		if len(page.Batches) == 0 {
			t.Error("AuthorityBatches() returned no batches")
		}

		if slices.ContainsFunc(page.Batches, hasName) {
			t.Errorf("batches = %+v, want no officer's name in them", page.Batches)
		}
	})
}

// assertActivity compares the authority's activity with want, which must be sorted.
func assertActivity(o officer, want ...string) {
	o.t.Helper()
	var activity api.Activity
	o.assertCall("ok", "authority/activity", nil, &activity)
	var got []string
	for _, change := range activity.Changes {
		text := fmt.Sprintf("%d %s by %s", change.Events, change.Status, change.Submitter)
		if change.Machine {
			text += " (program)"
		}

		if change.Approver != "" {
			text += ", approved by " + change.Approver
		}

		got = append(got, text)
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		o.t.Errorf("activity at %s = %q, want %q", o.node.Name, got, want)
	}
}
