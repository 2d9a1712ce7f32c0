//go:build integration

package scenarios_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// slowLinkPlan returns three provinces with one authority each. They sign and exchange heads at the
// default intervals, so that idle traffic does not hide the bytes of a transfer.
func slowLinkPlan() nodetest.Plan {
	plan := nodetest.Plan{Policy: national.DefaultPolicy()}
	for _, province := range []trust.Province{"310000", "330000", "440000"} {
		plan.Clusters = append(plan.Clusters, nodetest.ClusterPlan{
			Province:    province,
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
			Configure: func(cfg *config.Config) {
				cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
			},
		})
	}

	return plan
}

func linkWithKbps(kbits int64) memnet.Link {
	return memnet.Link{BitsPerSecond: kbits * 1000, Latency: 15 * time.Millisecond}
}

// revokeMany appends batches of revocations to the log of a cluster. It returns the bytes of their
// subjects, which cannot be compressed and so are the least that a transfer of the log needs.
func revokeMany(t *testing.T, ctx context.Context, f *nodetest.Federation, cluster, batchCount int) (size int64) {
	t.Helper()
	authority := f.Provinces[f.Clusters[cluster].Province].Authorities[0]
	for range batchCount {
		events := make([]statuslog.Event, 1000)
		for i := range events {
			var handle trusttest.Handle
			rand.Read(handle[:])
			events[i] = trusttest.Event(handle, statuslog.StatusRevoked)
		}

		batch := authority.NextBatch(events...)
		if _, err := f.Clusters[cluster].Nodes[0].Client.PushBatch(ctx, authority.Token, batch); err != nil {
			t.Fatal(err)
		}

		size += int64(len(events) * trust.HashSize)
	}

	return size
}

// waitForLog waits until node has the whole log of a cluster.
func waitForLog(t *testing.T, ctx context.Context, f *nodetest.Federation, node *nodetest.Node, cluster int) {
	t.Helper()
	source := f.Clusters[cluster]
	want, _, err := source.Nodes[0].ProvinceState(ctx, source.Province)
	if err != nil {
		t.Fatal(err)
	}

	for {
		got, _, err := node.ProvinceState(ctx, source.Province)
		if err != nil {
			t.Fatalf("waiting until %s has the log of %s: %v", node.Name, source.Province, err)
		}

		if got.Log.Size == want.Log.Size {
			return
		}

		time.Sleep(time.Second)
	}
}

// The first list needs longer than a timeout to cross the link, and is sent only once. One more
// anchor then costs a fraction of the list.
func TestPublicationOverSlowLink(t *testing.T) {
	t.Parallel()
	nodetest.Run(t, slowLinkPlan(), func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		publisher := f.Nodes()[0]
		province := f.Provinces[f.Clusters[0].Province]
		publisher.Host.SetLink(linkWithKbps(100))
		publishAndMeasure := func(anchorCount int) (shareOfList float64) {
			for range anchorCount {
				id := fmt.Sprintf("bureau-%04d", len(province.Authorities))
				province.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: []string{"licence"}})
			}

			sentBefore, _ := publisher.Host.Traffic()
			if err := f.Publish(ctx, province.DraftList()); err != nil {
				t.Fatal(err)
			}

			receivers := f.Nodes()[1:]
			for _, node := range receivers {
				if err := f.WaitForLists(ctx, node); err != nil {
					t.Fatal(err)
				}
			}

			sent, _ := publisher.Host.Traffic()
			listBytes := len(province.Lists[len(province.Lists)-1].Raw)
			return float64(sent-sentBefore) / float64(len(receivers)*listBytes)
		}

		if got := publishAndMeasure(1000); got > 0.3 {
			t.Errorf("a new list cost %.3f times its size for each province, want at most 0.3", got)
		}

		if got := publishAndMeasure(1); got > 0.02 {
			t.Errorf("one more anchor cost %.3f times the list for each province, want at most 0.02", got)
		}
	})
}

// Each subtree needs longer than a timeout to cross the link, and none is sent twice.
func TestCatchUpOverSlowLink(t *testing.T) {
	t.Parallel()
	const firstCluster, secondCluster = 0, 1
	const batchCount = 16
	nodetest.Run(t, slowLinkPlan(), func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		returning := f.Nodes()[2]
		if err := returning.Stop(); err != nil {
			t.Fatal(err)
		}

		subjectBytes := revokeMany(t, ctx, f, firstCluster, batchCount)
		subjectBytes += revokeMany(t, ctx, f, secondCluster, batchCount)
		time.Sleep(10 * time.Second) // for the heads and their pushes
		returning.Host.SetLink(linkWithKbps(200))
		_, receivedBefore := returning.Host.Traffic()
		if err := returning.Start(); err != nil {
			t.Fatal(err)
		}

		waitForLog(t, ctx, f, returning, firstCluster)
		waitForLog(t, ctx, f, returning, secondCluster)
		_, received := returning.Host.Traffic()
		if got := received - receivedBefore; got < subjectBytes || got > subjectBytes*5/4 {
			t.Errorf("received %d bytes for subjects of %d, want 1 to 1.25 times as many", got, subjectBytes)
		}
	})
}

// A node fetches a log from a slow relay while the log's province is unreachable. It leaves the
// relay in the middle of a subtree as soon as that province pushes a head.
func TestTricklingRelayIsLeftForTheProvince(t *testing.T) {
	t.Parallel()
	const bothSides, sourceSide, farSide = 0, 1, 2
	const sourceCluster, batchCount = 0, 16
	nodetest.Run(t, slowLinkPlan(), func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		relay := f.Nodes()[1]
		receiver := f.Nodes()[2]
		f.Network.Partition(map[*memnet.Host]int{receiver.Host: farSide})
		subjectBytes := revokeMany(t, ctx, f, sourceCluster, batchCount)
		waitForLog(t, ctx, f, relay, sourceCluster)

		relay.Host.SetLink(linkWithKbps(60))
		sentBefore, _ := relay.Host.Traffic()
		f.Network.Partition(map[*memnet.Host]int{relay.Host: bothSides})
		err := nodetest.WaitFor(ctx, "the relay is sending the log", func() (bool, error) {
			sent, _ := relay.Host.Traffic()
			return sent-sentBefore > subjectBytes/4, nil
		})
		if err != nil {
			t.Fatal(err)
		}

		f.Network.Partition(map[*memnet.Host]int{receiver.Host: sourceSide})
		revokeMany(t, ctx, f, sourceCluster, 1)
		waitForLog(t, ctx, f, receiver, sourceCluster)
		if sent, _ := relay.Host.Traffic(); sent-sentBefore > subjectBytes/2 {
			t.Errorf("the relay sent %d bytes for subjects of %d, want at most half", sent-sentBefore, subjectBytes)
		}
	})
}
