//go:build release

package benchmarks

import (
	"context"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkBulkLoad lets one province, the origin, load batches of 1,000 events while every province
// is behind a link of 10 Mbit/s. The origin and one of its relays make single revocations meanwhile.
//
// It reports the events per second that reach all provinces, the median seconds from sending a
// revocation until the last verdict is invalid, and the bytes that the origin and the relay sent,
// divided by the size of the batches.
func BenchmarkBulkLoad(b *testing.B) {
	batchCount := shortOr(2, 10)

	// The origin serves three provinces itself, so five is the smallest number that needs a relay.
	for _, provinces := range selectSizes(5, 13, 34) {
		b.Run(fmt.Sprintf("provinces=%d", provinces), func(b *testing.B) {
			f := startProvinces(b, provinces, 2, slowLink)
			origin := &bulkProvince{federation: f, cluster: f.Clusters[0]}
			relay := &bulkProvince{federation: f, cluster: f.Clusters[1]} // the next code after the origin's

			// The origin uses relays only once it knows what each province has.
			origin.load(b, 1)
			originBytesBefore := origin.sentBytes()
			relayBytesBefore := relay.sentBytes()

			var loadedBytes float64
			var rates []float64
			for b.Loop() {
				loadCtx, endLoad := context.WithCancel(b.Context())
				var group errgroup.Group
				group.Go(func() error { return origin.timeRevocations(b.Context(), loadCtx.Done()) })
				group.Go(func() error { return relay.timeRevocations(b.Context(), loadCtx.Done()) })

				start := time.Now()
				loadedBytes += origin.load(b, batchCount)
				rates = append(rates, float64(batchCount*statuslog.MaxEvents)/time.Since(start).Seconds())

				endLoad()
				if err := group.Wait(); err != nil {
					b.Fatal(err)
				}
			}

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(rates), "events/s")
			b.ReportMetric(median(origin.revocationDelays).Seconds(), "origin-revocation-sec")
			b.ReportMetric(median(relay.revocationDelays).Seconds(), "relay-revocation-sec")
			b.ReportMetric((origin.sentBytes()-originBytesBefore)/loadedBytes, "origin-sent/loaded")
			b.ReportMetric((relay.sentBytes()-relayBytesBefore)/loadedBytes, "relay-sent/loaded")
		})
	}
}

// A bulkProvince is a province that is observed during a bulk load.
type bulkProvince struct {
	federation       *nodetest.Federation
	cluster          *localnet.Cluster
	writer           writer
	revocationDelays latencies
}

func (p *bulkProvince) authority(index int) *trusttest.Authority {
	return p.federation.Provinces[p.cluster.Province].Authorities[index]
}

// sentBytes returns all bytes that the province has sent to other provinces.
func (p *bulkProvince) sentBytes() float64 {
	sent, _ := p.cluster.Nodes[0].Host.Traffic()
	return float64(sent)
}

// load pushes batches, waits until every province has them, and returns their size in bytes.
func (p *bulkProvince) load(b *testing.B, batchCount int) (size float64) {
	authority := p.authority(loadIssuerIndex)
	for range batchCount {
		events := newRevocations(p.writer.reserveHandles(statuslog.MaxEvents), statuslog.MaxEvents)
		signedBatch := authority.NextBatch(events...)
		if err := pushPolitely(b.Context(), p.cluster.Nodes[0], authority, signedBatch); err != nil {
			b.Fatal(err)
		}

		size += float64(len(signedBatch))
	}

	waitForLog(b, p.cluster, p.federation.Nodes(), func() {})
	return size
}

// timeRevocations times one revocation after another, at most one per second, until stop is closed.
func (p *bulkProvince) timeRevocations(ctx context.Context, stop <-chan struct{}) error {
	for tick := time.Tick(time.Second); ; {
		<-tick // also before the first revocation, which must not overtake the load
		if err := p.revocationDelays.measure(func() error { return p.revokeEverywhere(ctx) }); err != nil {
			return err
		}

		select {
		case <-stop:
			return nil
		default:
		}
	}
}

// revokeEverywhere revokes a new credential, and waits until every province reports that. It polls
// one node at a time, because relays miss their time limits if the cores are busy.
func (p *bulkProvince) revokeEverywhere(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()

	authority := p.authority(sampleIssuerIndex)
	code, handle := authority.Issue()
	signedBatch := authority.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked))
	if err := pushPolitely(ctx, p.cluster.Nodes[0], authority, signedBatch); err != nil {
		return err
	}

	for _, n := range p.federation.Nodes() {
		isRevoked := func() (bool, error) { return isRevokedAt(ctx, n, code), nil }
		if err := nodetest.WaitFor(ctx, n.Name+" has the revocation", isRevoked); err != nil {
			return err
		}
	}

	return nil
}
