//go:build release

package benchmarks

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	floodWriters = 4 // authorities in each province, each with one request in flight

	probeInterval     = time.Second            // between the starts of two revocations
	probePollInterval = 400 * time.Millisecond // long, because polls compete with the load
)

// BenchmarkOverload measures the capacity of a federation in events per second, and then offers it
// twice as much in each iteration. It reports the events per second that were accepted, the longest
// time in seconds from sending a revocation until every verdict is invalid, and the longest time
// from the end of the load until every node has every log. The target for both times is 10 s.
func BenchmarkOverload(b *testing.B) {
	duration := shortOr(2*time.Second, 30*time.Second)
	for _, provinces := range selectSizes(3, 34) {
		b.Run(fmt.Sprintf("provinces=%d", provinces), func(b *testing.B) {
			f := startProvinces(b, provinces, loadIssuerIndex+floodWriters, memnet.Link{})
			load := &flood{federation: f}
			load.run(b, duration/3, 0) // fills the queues, which accept events faster than they drain
			capacity := max(1, load.run(b, duration*2/3, 0))
			waitForAllLogs(b, f)

			probes := &prober{federation: f, writer: &load.writer}
			var acceptedRates []float64
			var drainTimes latencies
			for b.Loop() {
				var probeGroup errgroup.Group
				probeGroup.Go(func() error { return probes.run(b.Context(), duration) })
				acceptedRates = append(acceptedRates, load.run(b, duration, 2*capacity))

				loadEndedAt := time.Now()
				waitForAllLogs(b, f)
				drainTimes = append(drainTimes, time.Since(loadEndedAt))
				if err := probeGroup.Wait(); err != nil {
					b.Fatal(err)
				}
			}

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(capacity, "capacity-events/s")
			b.ReportMetric(median(acceptedRates), "accepted-events/s")
			b.ReportMetric(slices.Max(probes.singleDelays).Seconds(), "single-revocation-max-sec")
			b.ReportMetric(slices.Max(probes.batchDelays).Seconds(), "batch-revocation-max-sec")
			b.ReportMetric(slices.Max(drainTimes).Seconds(), "drain-max-sec")
		})
	}
}

func waitForAllLogs(b *testing.B, f *nodetest.Federation) {
	waitFor(b, "every node has every log", func() (bool, error) {
		sizes := map[string]uint64{}
		for _, n := range f.Nodes() {
			state, err := n.Client.Node(b.Context())
			if err != nil {
				return false, err
			}

			for _, p := range state.Provinces {
				if size, isKnown := sizes[string(p.Province)]; isKnown && size != p.Log.Size {
					return false, delay.Sleep(b.Context(), probePollInterval)
				}

				sizes[string(p.Province)] = p.Log.Size
			}
		}

		return true, nil
	})
}

// A flood is a load of revocations from floodWriters authorities in every province.
type flood struct {
	federation *nodetest.Federation
	writer     writer

	// unconfirmed maps an authority to the batch that it was sending when the last run ended. The
	// node may have accepted that batch, so the next run must send it again unchanged.
	unconfirmed sync.Map
}

// run offers rate events per second nationwide, or as many as possible if rate is 0, and returns the
// accepted events per second. A writer that is behind its schedule never pauses.
func (l *flood) run(b *testing.B, duration time.Duration, rate float64) float64 {
	ctx, cancel := context.WithTimeout(b.Context(), duration)
	defer cancel()

	var gap time.Duration // between two batches nationwide
	if rate > 0 {
		gap = time.Duration(loadBatchSize / rate * float64(time.Second))
	}

	clusters := l.federation.Clusters
	writerCount := len(clusters) * floodWriters
	var acceptedEvents atomic.Int64
	var group errgroup.Group
	for i := range writerCount {
		home := clusters[i%len(clusters)]
		authority := l.federation.Provinces[home.Province].Authorities[loadIssuerIndex+i/len(clusters)]
		group.Go(func() error {
			dueAt := time.Now().Add(gap * time.Duration(i))
			for delay.Sleep(ctx, time.Until(dueAt)) == nil {
				err := l.send(ctx, home.Nodes[0], authority)
				if ctx.Err() != nil {
					return nil
				}

				if err != nil {
					return err
				}

				acceptedEvents.Add(loadBatchSize)
				dueAt = dueAt.Add(gap * time.Duration(writerCount))
			}

			return nil
		})
	}

	if err := group.Wait(); err != nil {
		b.Fatal(err)
	}

	return float64(acceptedEvents.Load()) / duration.Seconds()
}

// send sends a batch and retries immediately after a busy response, as the least considerate client
// would.
func (l *flood) send(ctx context.Context, n *localnet.Node, authority *trusttest.Authority) error {
	signedBatch, ok := l.unconfirmed.LoadAndDelete(authority)
	if !ok {
		signedBatch = authority.NextBatch(newRevocations(l.writer.reserveHandles(loadBatchSize), loadBatchSize)...)
	}

	for {
		_, err := pushBatch(ctx, n.Client, authority, signedBatch.([]byte))
		if ctx.Err() != nil {
			l.unconfirmed.Store(authority, signedBatch)
			return ctx.Err()
		}

		if !client.IsBusy(err) {
			return err
		}
	}
}

// A prober times revocations during a flood.
type prober struct {
	federation *nodetest.Federation
	writer     *writer

	mu                        sync.Mutex
	singleDelays, batchDelays latencies
}

// run starts a revocation every probeInterval, in each province in turn. Every second revocation is
// part of a batch, which cannot use the capacity that a node reserves for small writes. There is at
// least one of each kind. A province is skipped while its previous revocation is still propagating.
func (p *prober) run(ctx context.Context, duration time.Duration) error {
	clusters := p.federation.Clusters
	provinceLocks := make([]sync.Mutex, len(clusters))
	deadline := time.Now().Add(duration)
	tick := time.Tick(probeInterval)

	var group errgroup.Group
	probeCount := 0
	for i := 0; probeCount < 2 || time.Now().Before(deadline); i = (i + 1) % len(clusters) {
		if provinceLocks[i].TryLock() {
			batchSize := []int{1, loadBatchSize}[probeCount%2]
			probeCount++
			group.Go(func() error {
				defer provinceLocks[i].Unlock()
				return p.probe(ctx, clusters[i], batchSize)
			})
		}

		<-tick
	}

	return group.Wait()
}

// probe revokes a new credential in the last event of a batch, and records the time until every node
// reports the revocation. It polls all nodes at once, because each request waits for the busy cores.
func (p *prober) probe(ctx context.Context, home *localnet.Cluster, batchSize int) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()

	authority := p.federation.Provinces[home.Province].Authorities[sampleIssuerIndex]
	code, handle := authority.Issue()
	events := newRevocations(p.writer.reserveHandles(batchSize-1), batchSize-1)
	for i := range events {
		events[i].Status = statuslog.StatusValid
	}

	signedBatch := authority.NextBatch(append(events, trusttest.Event(handle, statuslog.StatusRevoked))...)
	start := time.Now()
	if err := pushPolitely(ctx, home.Nodes[0], authority, signedBatch); err != nil {
		return err
	}

	err := localnet.Parallel(p.federation.Nodes(), func(n *localnet.Node) error {
		return nodetest.WaitFor(ctx, n.Name+" has the revocation", func() (bool, error) {
			_ = delay.Sleep(ctx, probePollInterval) // Verify checks ctx
			return isRevokedAt(ctx, n, code), nil
		})
	})

	p.mu.Lock()
	defer p.mu.Unlock()

	if batchSize == 1 {
		p.singleDelays = append(p.singleDelays, time.Since(start))
	} else {
		p.batchDelays = append(p.batchDelays, time.Since(start))
	}

	return err
}

// pushPolitely is like pushBatch, but obeys Retry-After while the node is busy.
func pushPolitely(ctx context.Context, n *localnet.Node, authority *trusttest.Authority, signedBatch []byte) error {
	send := func() (api.Receipt, error) { return n.Client.PushBatch(ctx, authority.Token, signedBatch) }
	for {
		_, err := client.RetryWhileBusy(ctx, send)
		if !isRetryable(err) || ctx.Err() != nil {
			return err
		}
	}
}

// isRevokedAt reports whether n responds that a code is revoked. It ignores errors, because an
// overloaded node may refuse a request.
func isRevokedAt(ctx context.Context, n *localnet.Node, code string) bool {
	v, err := n.Client.Verify(ctx, verdict.Request{Credential: code})
	return err == nil && expectRevoked(v) == nil
}
