package repair_test

import (
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

// n3 is stopped, and the others go on.
func TestResync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, inMemory)
		c.found()
		n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
		c.stop(n3)
		c.revoke()

		for _, sourceID := range []string{"n3", "n9"} {
			_, err := repair.Resync(t.Context(), n3.cfg, sourceID, nil)
			assertError(t, "Resync(from "+sourceID+")", err, repair.ErrResyncRefused, "not one of the other nodes")
		}

		if result, err := repair.Resync(t.Context(), n3.cfg, "", nil); err != nil || result.From != "" {
			t.Errorf("Resync(a node that is only behind) = %+v, %v, want nothing to be copied", result, err)
		}

		var receivedBytes uint64
		result, err := repair.Resync(t.Context(), n3.cfg, "n2", func(done, _ uint64) { receivedBytes = done })
		if err != nil || result.From != "n2" || receivedBytes == 0 {
			t.Errorf("Resync(from n2) = %+v, %v after %d bytes, want the state of n2", result, err, receivedBytes)
		}

		makeDiverged(n3)
		if result, err := repair.Resync(t.Context(), n3.cfg, "", nil); err != nil || result.From != "n1" {
			t.Errorf("Resync(a diverged node) = %+v, %v, want the state of n1", result, err)
		}

		c.stop(n1)
		if result, err := repair.Resync(t.Context(), n3.cfg, "", nil); err != nil || result.From != "" {
			t.Errorf("Resync(a node that agrees with the only other one) = %+v, %v, want nothing to be copied", result, err)
		}

		c.stop(n2)
		_, err = repair.Resync(t.Context(), n3.cfg, "", nil)
		assertError(t, "Resync(without the others)", err, repair.ErrResyncRefused, "no majority")

		c.start(n2, n3)
		c.revoke()
	})
}

// makeDiverged changes the digest of a stopped node's last entry, and marks the node as diverged.
func makeDiverged(n *node) {
	updateIdentity(n.cfg, func(id *datadir.Identity) { id.Diverged = "a test" })
	editState(n.cfg, func(db *store.Store, batch *store.Batch) {
		index, _, err := db.LastApplied()
		must(0, err)
		flipLastBit(batch, store.EntryDigestKey(index))
	})
}
