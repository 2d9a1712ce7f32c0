//go:build integration

package consensus

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// BenchmarkReceive compares appending local batches of 1,000 events, eight at a time, with
// accepting the same batches as a foreign log. It uses one node with a real disk.
func BenchmarkReceive(b *testing.B) {
	const (
		batches = 200
		events  = 1000
	)
	openNode := func(b *testing.B) (*consensustest.World, *Registry, context.Context) {
		w := consensustest.NewWorld()
		r := openSingleNodeOnDisk(b, w)
		ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
		b.Cleanup(cancel)
		if err := r.AcceptNationalLists(ctx, w.RawNationalLists()); err != nil {
			b.Fatal(err)
		}

		return w, r, ctx
	}

	signBatches := func(p *consensustest.Province) (all [][]byte) {
		for number := range uint64(batches) {
			var e []statuslog.Event
			for i := range events {
				e = append(e, consensustest.Revocation(fmt.Sprintf("%d %d", number, i)))
			}

			all = append(all, p.SignBatch(number+1, e...))
		}

		return all
	}

	b.Run("own", func(b *testing.B) {
		for b.Loop() {
			b.StopTimer()
			w, r, ctx := openNode(b)
			p := w.Provinces[local]
			if err := r.PublishTrustList(ctx, p.NextList(addWriterAuthorities).Raw); err != nil {
				b.Fatal(err)
			}

			var all [8][][]byte
			for number := range uint64(batches) {
				var e []statuslog.Event
				for i := range events {
					e = append(e, consensustest.Revocation(fmt.Sprintf("%d %d", number, i)))
				}

				batch := statuslog.Batch{
					Province:  local,
					Authority: writerAuthority(int(number % 8)),
					Number:    number/8 + 1,
					Time:      consensustest.StartTime,
					Events:    e,
				}
				all[number%8] = append(
					all[number%8],
					consensustest.Must(batch.Sign(consensustest.Key(writerKeyName(int(number%8))))),
				)
			}

			b.StartTimer()
			var group errgroup.Group
			for _, writerBatches := range all {
				group.Go(func() error {
					for _, signed := range writerBatches {
						if _, err := r.AppendBatch(ctx, signed); err != nil {
							return err
						}
					}

					return nil
				})
			}

			if err := group.Wait(); err != nil {
				b.Fatal(err)
			}

			b.StopTimer()
			r.Close()
			b.StartTimer()
		}

		b.ReportMetric(float64(b.N)*batches*events/b.Elapsed().Seconds(), "events/s")
	})

	b.Run("foreign", func(b *testing.B) {
		for b.Loop() {
			b.StopTimer()
			w, r, ctx := openNode(b)
			p := w.Provinces[foreign]
			l := p.NextList(nil)
			for _, batch := range signBatches(p) {
				p.Append(consensustest.StartTime, batch)
			}

			p.NextHead(consensustest.StartTime, nil)
			u := newFullUpdate(p, l)
			b.StartTimer()
			const leavesPerUpdate = 100 // leaves, as many as the federation delivers at a time
			for from := 0; from < len(p.Leaves); from += leavesPerUpdate {
				piece := registry.Update{
					Province:       foreign,
					Head:           u.Head,
					List:           u.List,
					FirstLeafIndex: uint64(from),
					Leaves:         p.Leaves[from:min(from+leavesPerUpdate, len(p.Leaves))],
				}
				if err := r.StageLeaves(ctx, piece); err != nil {
					b.Fatal(err)
				}
			}

			u.FirstLeafIndex = uint64(len(p.Leaves))
			u.Leaves = nil
			if err := r.AcceptUpdate(ctx, u); err != nil {
				b.Fatal(err)
			}

			b.StopTimer()
			r.Close()
			b.StartTimer()
		}

		b.ReportMetric(float64(b.N)*batches*events/b.Elapsed().Seconds(), "events/s")
	})
}

// openSingleNodeOnDisk opens a single-node cluster in a temporary directory.
func openSingleNodeOnDisk(b *testing.B, w *consensustest.World) *Registry {
	b.Helper()
	cfg := newDiskConfig(b, w, filepath.Join(b.TempDir(), "node"))
	cfg.HeartbeatTimeout = 150 * time.Millisecond
	r, err := Open(cfg)
	if err != nil {
		b.Fatal(err)
	}

	b.Cleanup(func() { r.Close() })
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()

	waitForLeaderID(b, ctx, registriesByID{cfg.NodeID: r})
	return r
}
