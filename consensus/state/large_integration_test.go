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

// Another province controls how much is staged and when it becomes useless. One command deletes at
// most as much as the largest leaf contains.
func TestStagedLeavesAreDroppedInParts(t *testing.T) {
	const large = 4 // leaves with the maximum number of events
	for name, c := range map[string]struct {
		// true: a head causes the drop; false: it is requested
		accepts bool
		// seconds between the staged leaves and the head, which pins the first of them; at 0 it
		// pins another leaf
		issued trust.Time
	}{
		"asked for":         {},
		"of another log":    {accepts: true},
		"older than a head": {accepts: true, issued: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplicas(t, 2, 0)
			p := r.world.Provinces[consensustest.ForeignProvince]
			doc := p.NextList(nil)
			first := p.SignBatch(1, consensustest.Revocation("first"))
			p.Append(consensustest.StartTime, first)
			for number := range uint64(large) {
				var events []statuslog.Event
				for i := range statuslog.MaxEvents {
					events = append(events, consensustest.Revocation(fmt.Sprint(number, " ", i)))
				}

				p.Append(consensustest.StartTime, p.SignBatch(number+2, events...))
			}

			most := 0 // bytes written for the largest leaf
			for i, leaf := range p.Leaves {
				r.apply(&StageLeaves{
					Now:        later,
					Province:   p.Code,
					ListDigest: doc.Digest,
					FirstIndex: uint64(i),
					Leaves:     [][]byte{leaf},
				})
				most = max(most, r.last)
			}

			var command any = &StageLeaves{Now: later, Province: p.Code, ListDigest: doc.Digest}
			if c.accepts {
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
				if r.last > most {
					t.Errorf("command %d writes %d bytes, want at most %d", commands, r.last, most)
				}

				r.all[1].reload() // the remainder must be on disk
				done = r.all[0].provinces[p.Code].log.stagedTree == nil
				if want := map[bool]Outcome{true: Applied, false: Stale}[done || !c.accepts]; reply.Outcome != want {
					t.Fatalf("command %d = %+v, want outcome %d", commands, reply, want)
				}
			}

			if commands < large {
				t.Errorf("%d leaves went with %d commands", large, commands)
			}

			r.checkEqual("afterwards")
		})
	}
}

// A restart reads only the leaves after the leaf count's last checkpoint. It ignores a corrupt
// checkpoint.
func TestRestartCountsFewLeaves(t *testing.T) {
	const code = consensustest.LocalProvince
	r := newReplicas(t, 2, 2)
	m := r.all[0]
	p := r.world.Provinces[code]
	for held := m.View().Provinces[code].Log.Size; held < checkpointInterval+100; {
		var batches [][]byte
		for range MaxBatchesPerCommand {
			held++
			batches = append(batches, p.SignBatch(held, consensustest.Revocation(fmt.Sprint(held))))
		}

		r.apply(&AppendBatches{Now: later, Batches: batches})
	}

	key := store.CountCheckpointKey(code, checkpointInterval)
	v := consensustest.Must(m.store.View())
	kept := consensustest.Must(v.Load(key))
	v.Close()
	change := func(f func(b *store.Batch)) {
		b := m.store.NewBulkBatch()
		f(b)
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	damaged := bytes.Clone(kept)
	damaged[len(damaged)/2]++
	change(func(b *store.Batch) { b.Set(key, damaged) })
	m.reload()
	r.issueHead(later + 1)
	if m.Digest() != r.all[1].Digest() {
		t.Error("a node that started with a corrupt count counts otherwise than one that did not start")
	}

	change(func(b *store.Batch) {
		b.Set(key, kept)
		// reading them now fails
		b.DeleteRange(store.LeafMetadataKey(code, 0), store.LeafMetadataKey(code, checkpointInterval))
	})

	m.reload()
	r.issueHead(later + 2)
	if m.Digest() != r.all[1].Digest() {
		t.Error("a node that started with what was kept counts otherwise than one that did not start")
	}
}
