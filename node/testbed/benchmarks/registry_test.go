//go:build release

package benchmarks

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkWriteBatches measures the events per second that a cluster accepts from bulkSenders
// authorities. Each iteration writes half of the events in full batches, and half in batches of
// 1,000. It then reports a node's bytes on disk per event, the resident memory of the largest node,
// and the seconds that a follower needs to become ready after a restart. disk-B/event includes the
// emergency reserve of 64 MiB, so for a short log look at state-B/event instead.
func BenchmarkWriteBatches(b *testing.B) {
	for _, events := range selectEventCounts(100_000, 1_000_000) {
		b.Run(fmt.Sprintf("events=%d", events), func(b *testing.B) {
			c := startCluster(b, bulkSenders, useProductionSettings)

			var fullBatchRates, smallBatchRates []float64
			for b.Loop() {
				fullBatchRates = append(fullBatchRates, c.write(b, c.signers, events-events/2, statuslog.MaxEvents))
				smallBatchRates = append(smallBatchRates, c.write(b, c.signers, events/2, smallBatchSize))
			}

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(fullBatchRates), "batch4096-events/s")
			b.ReportMetric(median(smallBatchRates), "batch1000-events/s")
			c.reportSize(b)
			b.ReportMetric(c.timeRestart(b).Seconds(), "restart-sec")
			c.assertEventsStored(b)
		})
	}
}

// BenchmarkWriteSingleEvents measures the events per second that a cluster accepts from writers that
// each send one event at a time. Either the cluster signs the events with the operator key, or each
// writer is an authority that signs its own.
func BenchmarkWriteSingleEvents(b *testing.B) {
	const writerCount = 64
	eventsPerWriter := shortOr(5, 100)
	for _, signer := range []string{"operator", "authority"} {
		b.Run(fmt.Sprintf("writers=%d/signer=%s", writerCount, signer), func(b *testing.B) {
			c := startCluster(b, writerCount, useProductionSettings)
			senders := c.signers
			if signer == "operator" {
				senders = slices.Repeat([]*trusttest.Authority{c.operatedAuthority}, writerCount)
			}

			var rates []float64
			for b.Loop() {
				rates = append(rates, c.write(b, senders, writerCount*eventsPerWriter, 1))
			}

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(rates), "events/s")
			c.assertEventsStored(b)
		})
	}
}

// write writes events, waits until all nodes have them, and returns the events per second.
func (c *cluster) write(b *testing.B, senders []*trusttest.Authority, eventCount, batchSize int) float64 {
	rate, err := c.writer.measureThroughput(b.Context(), c.Clusters[0], senders, eventCount, batchSize)
	if err != nil {
		b.Fatal(err)
	}

	c.waitForReplication(b)
	return rate
}

func (c *cluster) reportSize(b *testing.B) {
	eventCount := float64(c.writer.ackedEvents.Load())
	dataDir := c.Nodes()[0].DataDir()
	totalBytes := trusttest.Must(diskBytes(dataDir))
	stateBytes := trusttest.Must(diskBytes(filepath.Join(dataDir, "state")))
	b.ReportMetric(float64(totalBytes)/eventCount, "disk-B/event")
	b.ReportMetric(float64(stateBytes)/eventCount, "state-B/event")

	var resident int64
	for _, n := range c.Nodes() {
		resident = max(resident, memoryOf(n.Process().Pid).resident)
	}

	b.ReportMetric(float64(resident), "resident-B")
}

// timeRestart returns the median time from the start of a follower's process until it is ready.
func (c *cluster) timeRestart(b *testing.B) time.Duration {
	const restartCount = 3
	leader := c.waitForLeader(b)
	follower := slices.DeleteFunc(c.Nodes(), func(n *localnet.Node) bool { return n == leader })[0]

	var durations latencies
	for range restartCount {
		stopNode(b, follower)
		start := time.Now()
		startNode(b, follower)
		waitForReady(b, follower)
		durations = append(durations, time.Since(start))
	}

	return median(durations)
}

// assertEventsStored looks up a random event of every acknowledged write, at each node in turn.
func (c *cluster) assertEventsStored(b *testing.B) {
	nodes := c.Nodes()
	for i, p := range c.writer.ackedPushes {
		handle := handleAt(p.firstHandle + uint64(rand.N(p.eventCount)))
		status, err := nodes[i%len(nodes)].Client.Status(b.Context(), sample.Code, hex.EncodeToString(handle[:]))
		if err != nil {
			b.Fatal(err)
		}

		if err := p.checkStatuses(status.Statuses); err != nil {
			b.Fatal(err)
		}
	}
}

// checkStatuses checks the result of a lookup of one of the push's events.
func (p *push) checkStatuses(statuses []api.AuthorityStatus) error {
	if len(statuses) != 1 {
		return fmt.Errorf("%w: the lookup found %d statuses, want 1", errWrongResult, len(statuses))
	}

	got := statuses[0]
	isSameSigner := got.Authority == p.authority.Code && got.Operator == p.authority.Operated
	if !isSameSigner || got.Position.Position != p.position || got.Status != statuslog.StatusRevoked {
		return fmt.Errorf("%w: status = %+v, want revoked by %s in leaf %d",
			errWrongResult, got, p.authority.Code, p.position)
	}

	return nil
}

func newAcknowledgedPush() *push {
	return &push{
		authority:   &trusttest.Authority{Province: sample.Code, AuthorityConfig: trusttest.AuthorityConfig{Code: "A"}},
		batchNumber: 7,
		digest:      trust.Digest{1},
		position:    3,
	}
}

func TestLookupsAreChecked(t *testing.T) {
	p := newAcknowledgedPush()
	good := api.AuthorityStatus{Authority: "A", Status: statuslog.StatusRevoked, Position: api.Position{Position: 3}}
	if err := p.checkStatuses([]api.AuthorityStatus{good}); err != nil {
		t.Errorf("checkStatuses(the event's status) = %v, want nil", err)
	}

	if err := p.checkStatuses(nil); !errors.Is(err, errWrongResult) {
		t.Errorf("checkStatuses(nil) = %v, want %v", err, errWrongResult)
	}

	for field, change := range map[string]func(*api.AuthorityStatus){
		"authority": func(s *api.AuthorityStatus) { s.Authority = "B" },
		"signer":    func(s *api.AuthorityStatus) { s.Operator = true },
		"position":  func(s *api.AuthorityStatus) { s.Position.Position++ },
		"status":    func(s *api.AuthorityStatus) { s.Status = statuslog.StatusValid },
	} {
		bad := good
		change(&bad)
		if err := p.checkStatuses([]api.AuthorityStatus{bad}); !errors.Is(err, errWrongResult) {
			t.Errorf("checkStatuses(wrong %s) = %v, want %v", field, err, errWrongResult)
		}
	}
}

func TestReceiptsAreChecked(t *testing.T) {
	p := newAcknowledgedPush()
	good := api.Receipt{Province: sample.Code, Authority: "A", Number: 7, Index: 9, Digest: p.digest}
	if err := p.checkReceipt(good); err != nil {
		t.Errorf("checkReceipt(the batch's receipt) = %v, want nil", err)
	}

	for field, change := range map[string]func(*api.Receipt){
		"province":  func(r *api.Receipt) { r.Province = "330000" },
		"authority": func(r *api.Receipt) { r.Authority = "B" },
		"number":    func(r *api.Receipt) { r.Number++ },
		"digest":    func(r *api.Receipt) { r.Digest[5] ^= 1 },
		"index":     func(r *api.Receipt) { r.Index = 0 },
	} {
		bad := good
		change(&bad)
		if err := p.checkReceipt(bad); !errors.Is(err, errWrongResult) {
			t.Errorf("checkReceipt(wrong %s) = %v, want %v", field, err, errWrongResult)
		}
	}
}
