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
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// BenchmarkSingles has 64 writers append single events to three nodes over TCP: signed by 64
// authorities, and by the operator for one authority.
func BenchmarkSingles(b *testing.B) {
	b.Run("authorities", func(b *testing.B) {
		singles(b, func(ctx context.Context, m *Registry, w, n int) error {
			batch := statuslog.Batch{
				Province:  own,
				Authority: authorityOf(w),
				Number:    uint64(n + 1),
				Time:      consensustest.StartTime,
				Events:    []statuslog.Event{consensustest.Revocation(fmt.Sprint(w, n))},
			}
			signed, err := batch.Sign(consensustest.Key(writerKey(w)))
			if err != nil {
				return err
			}

			_, err = m.AppendBatch(ctx, signed)
			return err
		})
	})

	b.Run("operator", func(b *testing.B) {
		singles(b, func(ctx context.Context, m *Registry, w, n int) error {
			_, err := m.AppendEvents(ctx, consensustest.Labour, []statuslog.Event{
				consensustest.Revocation(fmt.Sprint(w, n)),
			})
			return err
		})
	})
}

func singles(b *testing.B, write func(ctx context.Context, m *Registry, writer, n int) error) {
	w := consensustest.NewWorld()
	_, started := threeOverTCP(b, w)
	nodes := started.nodes
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()

	m := nodes[leaderOf(b, ctx, nodes)]
	if err := m.AcceptNationalLists(ctx, w.RawNationalLists()); err != nil {
		b.Fatal(err)
	}

	if err := m.PublishTrustList(ctx, w.Provinces[trust.Province(own)].NextList(manyAuthorities).Raw); err != nil {
		b.Fatal(err)
	}

	var group sync.WaitGroup
	failed := make(chan error, writers)
	b.ResetTimer()
	for i := range writers {
		group.Go(func() {
			for n := range b.N/writers + 1 {
				if err := write(ctx, m, i, n); err != nil && !errors.Is(err, context.Canceled) {
					failed <- err
					return
				}
			}
		})
	}

	group.Wait()
	b.ReportMetric(float64(writers*(b.N/writers+1))/b.Elapsed().Seconds(), "singles/s")
	b.StopTimer()
	for _, r := range nodes {
		r.Close()
	}

	close(failed)
	if err := <-failed; err != nil {
		b.Fatal(err)
	}
}
