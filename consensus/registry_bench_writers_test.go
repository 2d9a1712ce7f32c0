//go:build integration

package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// BenchmarkSingles has 64 writers append single events to three nodes over TCP: signed by 64
// authorities, and by the operator for one authority.
func BenchmarkSingles(b *testing.B) {
	b.Run("authorities", func(b *testing.B) {
		benchmarkConcurrentWriters(b, func(ctx context.Context, m *Registry, w, n int) error {
			batch := statuslog.Batch{
				Province:  local,
				Authority: writerAuthority(w),
				Number:    uint64(n + 1),
				Time:      consensustest.StartTime,
				Events:    []statuslog.Event{consensustest.Revocation(fmt.Sprint(w, n))},
			}
			signed, err := batch.Sign(consensustest.Key(writerKeyName(w)))
			if err != nil {
				return err
			}

			_, err = m.AppendBatch(ctx, signed)
			return err
		})
	})

	b.Run("operator", func(b *testing.B) {
		benchmarkConcurrentWriters(b, func(ctx context.Context, m *Registry, w, n int) error {
			_, err := m.AppendEvents(ctx, consensustest.Labour, []statuslog.Event{
				consensustest.Revocation(fmt.Sprint(w, n)),
			})
			return err
		})
	})
}

func benchmarkConcurrentWriters(b *testing.B, write func(ctx context.Context, m *Registry, writer, n int) error) {
	w := consensustest.NewWorld()
	_, started := openThreeTCPNodes(b, w)
	nodes := started.nodes
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()

	m := nodes[waitForLeaderID(b, ctx, nodes)]
	if err := m.AcceptNationalLists(ctx, w.RawNationalLists()); err != nil {
		b.Fatal(err)
	}

	if err := m.PublishTrustList(ctx, w.Provinces[local].NextList(addWriterAuthorities).Raw); err != nil {
		b.Fatal(err)
	}

	var group sync.WaitGroup
	failed := make(chan error, writerCount)
	b.ResetTimer()
	for i := range writerCount {
		group.Go(func() {
			for n := range b.N/writerCount + 1 {
				if err := write(ctx, m, i, n); err != nil && !errors.Is(err, context.Canceled) {
					failed <- err
					return
				}
			}
		})
	}

	group.Wait()
	b.ReportMetric(float64(writerCount*(b.N/writerCount+1))/b.Elapsed().Seconds(), "singles/s")
	b.StopTimer()
	for _, r := range nodes {
		r.Close()
	}

	close(failed)
	if err := <-failed; err != nil {
		b.Fatal(err)
	}
}
