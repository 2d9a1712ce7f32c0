//go:build integration

package consensus

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// BenchmarkAppend appends batches of 1,000 events to three nodes over TCP, one after the other.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{1, 1000} {
		b.Run(fmt.Sprintf("events=%d", size), func(b *testing.B) {
			w := consensustest.NewWorld()
			_, started := openThreeTCPNodes(b, w)
			nodes := started.nodes
			ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
			defer cancel()

			m := nodes[waitForLeaderID(b, ctx, nodes)]
			if err := m.AcceptNationalLists(ctx, w.RawNationalLists()); err != nil {
				b.Fatal(err)
			}

			if err := m.PublishTrustList(ctx, w.Provinces[local].NextList(nil).Raw); err != nil {
				b.Fatal(err)
			}

			number := uint64(0)
			for b.Loop() {
				number++
				b.StopTimer()
				events := make([]statuslog.Event, size)
				for i := range events {
					events[i] = consensustest.Revocation(fmt.Sprintf("%d %d", number, i))
				}

				signed := w.Provinces[local].SignBatch(number, events...)
				b.StartTimer()
				if _, err := m.AppendBatch(ctx, signed); err != nil {
					b.Fatal(err)
				}
			}

			b.ReportMetric(float64(number)*float64(size)/b.Elapsed().Seconds(), "events/s")
			b.StopTimer()
			for _, r := range nodes {
				r.Close()
			}
		})
	}
}

// BenchmarkAbsentSubject looks up a subject without events, as nearly every check of a credential does.
func BenchmarkAbsentSubject(b *testing.B) {
	w := consensustest.NewWorld()
	_, started := openThreeTCPNodes(b, w)
	nodes := started.nodes
	ctx := b.Context()
	m := nodes[waitForLeaderID(b, ctx, nodes)]
	if err := m.AcceptNationalLists(ctx, w.RawNationalLists()); err != nil {
		b.Fatal(err)
	}

	if err := m.PublishTrustList(ctx, w.Provinces[local].NextList(nil).Raw); err != nil {
		b.Fatal(err)
	}

	for number := range uint64(100) {
		events := make([]statuslog.Event, 2000)
		for i := range events {
			events[i] = consensustest.Revocation(fmt.Sprintf("%d %d", number, i))
		}

		if _, err := m.AppendBatch(ctx, w.Provinces[local].SignBatch(number+1, events...)); err != nil {
			b.Fatal(err)
		}
	}

	for b.Loop() {
		tx := m.ReadTx()
		e, err := tx.Events(local, anyAuthority, statuslog.KindCredential, trust.Subject{1})
		if err != nil || len(e) != 0 {
			b.Fatal(e, err)
		}

		tx.Close()
	}

	b.StopTimer()
	for _, r := range nodes {
		r.Close()
	}
}

// BenchmarkPublish revokes a credential on three idle nodes over TCP. It reports the time until the
// head is signed, and until a majority has confirmed it for publication.
func BenchmarkPublish(b *testing.B) {
	w := consensustest.NewWorld()
	_, started := openThreeTCPNodes(b, w)
	nodes := started.nodes
	for _, r := range nodes {
		go r.Run(b.Context())
	}

	m := nodes[waitForLeaderID(b, b.Context(), nodes)]
	if err := m.AcceptNationalLists(b.Context(), w.RawNationalLists()); err != nil {
		b.Fatal(err)
	}

	if err := m.PublishTrustList(b.Context(), w.Provinces[local].NextList(nil).Raw); err != nil {
		b.Fatal(err)
	}

	var signed, published time.Duration
	number := uint64(0)
	for b.Loop() {
		number++
		time.Sleep(2 * leader.MaxHeadSpacing) // idle: else the distance between heads is measured
		batch := w.Provinces[local].SignBatch(number, consensustest.Revocation(fmt.Sprint(number)))
		began := time.Now()
		if _, err := m.AppendBatch(b.Context(), batch); err != nil {
			b.Fatal(err)
		}

		headCoversBatch := func(v *registry.View) bool {
			h := v.Provinces[local].Head
			return h != nil && h.Log.Size >= number
		}

		for first := true; ; {
			changed := m.Changed()
			tx := m.ReadTx()
			if first && headCoversBatch(tx.View) {
				signed += time.Since(began)
				first = false
			}

			done := headCoversBatch(tx.PublishedView())
			tx.Close()
			if done {
				published += time.Since(began)
				break
			}

			<-changed
		}
	}

	b.ReportMetric(signed.Seconds()*1000/float64(number), "ms-signed")
	b.ReportMetric(published.Seconds()*1000/float64(number), "ms-published")
	b.StopTimer()
	for _, r := range nodes {
		r.Close()
	}
}
