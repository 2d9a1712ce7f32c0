//go:build integration

package state

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Large foreign leaves are staged, that is, stored ahead of their head, and then have to be
// deleted. The command is repeated until all are gone, and never writes more than staging the
// largest leaf did. An update is Stale until its last repetition.
func TestStagedLeavesAreDroppedInParts(t *testing.T) {
	const largeLeafCount = 4 // leaves with the maximum number of events
	for name, c := range map[string]struct {
		// true: a head causes the drop; false: it is requested
		byHead bool
		// seconds between the staged leaves and the head, which pins the first of them; at 0 it
		// pins another leaf
		issued trust.Time
	}{
		"asked for":         {},
		"of another log":    {byHead: true},
		"older than a head": {byHead: true, issued: 1},
	} {
		t.Run(name, func(t *testing.T) {
			const replicaCount, extraBatches = 2, 0
			r := newReplicas(t, replicaCount, extraBatches)
			p := r.world.Provinces[consensustest.ForeignProvince]
			doc := p.NextList(nil)
			first := p.SignBatch(1, consensustest.Revocation("first"))
			p.Append(consensustest.StartTime, first)
			for number := range uint64(largeLeafCount) {
				var events []statuslog.Event
				for i := range statuslog.MaxEvents {
					events = append(events, consensustest.Revocation(fmt.Sprint(number, " ", i)))
				}

				p.Append(consensustest.StartTime, p.SignBatch(number+2, events...))
			}

			maxBytes := 0 // bytes written for the largest leaf
			for i, leaf := range p.Leaves {
				r.apply(&StageLeaves{
					Now:        later,
					Province:   p.Code,
					ListDigest: doc.Digest,
					FirstIndex: uint64(i),
					Leaves:     [][]byte{leaf},
				})
				maxBytes = max(maxBytes, r.lastWriteBytes)
			}

			var command any = &StageLeaves{Now: later, Province: p.Code, ListDigest: doc.Digest}
			if c.byHead {
				if c.issued == 0 {
					first = p.SignBatch(1, consensustest.Revocation("other"))
				}

				p.ResetLog().Append(consensustest.StartTime, first)
				entry, _ := r.world.National().Province(p.Code)
				update := &AcceptUpdate{
					Now:        later,
					Basis:      r.basis(),
					Province:   p.Code,
					Head:       p.NextHead(consensustest.StartTime+c.issued, nil).Raw,
					List:       doc.Raw,
					Leaves:     p.Leaves,
					StagedList: doc.Digest,
					Metadata:   &ListMetadata{Facts: *EvaluateList(doc, entry, r.world.National().Roots)},
				}
				if c.issued > 0 {
					update.Basis.LogSize = 1 // the first leaf is staged
				}

				command = update
			}

			commands := 0
			for done := false; !done; commands++ {
				reply := r.try(command)
				if r.lastWriteBytes > maxBytes {
					t.Errorf("command %d writes %d bytes, want at most %d", commands, r.lastWriteBytes, maxBytes)
				}

				r.all[1].reload() // the remainder must be on disk
				done = r.all[0].provinces[p.Code].log.stagedTree == nil
				if want := map[bool]Outcome{true: Applied, false: Stale}[done || !c.byHead]; reply.Outcome != want {
					t.Fatalf("command %d = %+v, want outcome %d", commands, reply, want)
				}
			}

			if commands < largeLeafCount {
				t.Errorf("%d leaves went with %d commands", largeLeafCount, commands)
			}

			r.assertEqualAndReload("afterwards")
		})
	}
}

// A restarted replica works out which leaves are valid, starting from its last checkpoint. It
// agrees with a replica that kept running both if the checkpoint is corrupt, and if the checkpoint
// is intact but the leaves before it are unreadable.
func TestRestartCountsFewLeaves(t *testing.T) {
	const code = consensustest.LocalProvince
	const replicaCount, extraBatches = 2, 2
	r := newReplicas(t, replicaCount, extraBatches)
	m := r.all[0]
	p := r.world.Provinces[code]
	for size := m.View().Provinces[code].Log.Size; size < checkpointInterval+100; {
		var batches [][]byte
		for range MaxBatchesPerCommand {
			size++
			batches = append(batches, p.SignBatch(size, consensustest.Revocation(fmt.Sprint(size))))
		}

		r.apply(&AppendBatches{Now: later, Batches: batches})
	}

	key := store.CountCheckpointKey(code, checkpointInterval)
	v := consensustest.Must(m.store.View())
	checkpoint := consensustest.Must(v.Load(key))
	v.Close()
	editDatabase := func(f func(b *store.Batch)) {
		b := m.store.NewBulkBatch()
		f(b)
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	corrupt := bytes.Clone(checkpoint)
	corrupt[len(corrupt)/2]++
	editDatabase(func(b *store.Batch) { b.Set(key, corrupt) })
	m.reload()
	r.issueHead(later + 1)
	if m.Digest() != r.all[1].Digest() {
		t.Error("a replica that restarted with a corrupt checkpoint has a different digest")
	}

	editDatabase(func(b *store.Batch) {
		b.Set(key, checkpoint)
		// reading them now fails
		b.DeleteRange(store.LeafMetadataKey(code, 0), store.LeafMetadataKey(code, checkpointInterval))
	})

	m.reload()
	r.issueHead(later + 2)
	if m.Digest() != r.all[1].Digest() {
		t.Error("a replica that restarted with a valid checkpoint has a different digest")
	}
}
