package state

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A new trust list makes all status keys invalid from log position 4 on. The leader works out which
// leaves remain valid and sends the result (LeafCount) with the command. Apply rejects a result for
// another log, and otherwise reads only the leaves that arrived since. A restarted node, which
// reads all leaves, gets the same state.
func TestNewListIsCountedBeforehand(t *testing.T) {
	const code = consensustest.LocalProvince
	const replicaCount, extraBatches = 2, 7 // the root of eight leaves is stored
	r := newReplicas(t, replicaCount, extraBatches)
	m := r.all[0]
	p := r.world.Provinces[code]
	doc := p.NextList(func(l *list.List) {
		for i := range l.Anchors {
			for k := range l.Anchors[i].StatusKeys {
				l.Anchors[i].StatusKeys[k].Until = new(uint64(4))
			}
		}
	})

	national := r.world.National()
	entry, _ := national.Province(code)
	stored := m.View().Provinces[code]
	listMetadata := &ListMetadata{Facts: *EvaluateList(doc, entry, national.Roots), PreviousDigest: stored.List.Digest}
	v := consensustest.Must(m.store.View())
	defer v.Close()

	listMetadata.LeafCount = consensustest.Must(CountLeaves(v, stored, &listMetadata.Facts, nil))
	basis := r.basis()
	basis.LogSize = stored.Log.Size

	metadataOfOtherLog := *listMetadata
	counted := *listMetadata.LeafCount
	counted.Root = trust.Digest{1}
	metadataOfOtherLog.LeafCount = &counted
	staleCommand := &PublishTrustList{Now: later, Basis: basis, Raw: doc.Raw, Metadata: &metadataOfOtherLog}
	if reply := r.try(staleCommand); reply.Outcome != Stale {
		t.Errorf("a list that was counted under another log = %+v, want %v", reply, Stale)
	}

	r.apply(&AppendBatches{
		Now:     later,
		Batches: [][]byte{p.SignBatch(stored.Log.Size+1, consensustest.Revocation("meanwhile"))},
	})
	metadata := map[string][]byte{}
	first := store.LeafMetadataKey(code, 0)
	last := store.LeafMetadataKey(code, stored.Log.Size)
	err := v.Scan(first, last, func(key, value []byte) error {
		metadata[string(key)] = append([]byte(nil), value...)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	b := m.store.NewBulkBatch()
	b.DeleteRange(first, last) // reading them now fails
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	r.apply(&PublishTrustList{Now: later, Basis: basis, Raw: doc.Compressed(), Metadata: listMetadata})
	ignored := m.View().Provinces[code].IgnoredLeaves
	if len(ignored) != int(stored.Log.Size)-4+1 || ignored[0].Position != 4 {
		t.Errorf("%v do not count, want those from position 4 to the new one", ignored)
	}

	b = m.store.NewBulkBatch()
	for key, value := range metadata {
		b.Set([]byte(key), value)
	}

	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	m.reload()
	r.issueHead(later + 1)
	if m.Digest() != r.all[1].Digest() {
		t.Error("the restarted replica has a different digest")
	}
}
