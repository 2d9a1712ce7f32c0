//go:build integration

package bench

import (
	"testing"

	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The attacker's updates must parse and follow each other, because a rejection would cost the
// cluster nothing.
func TestAttackerSignsWhatIsAccepted(t *testing.T) {
	const anchorCount = 12
	a := newAttacker(trusttest.NewWorld(trusttest.Config{}), anchorCount)
	for round := range 2 {
		a.signNextList()
		a.appendBatches(8)
		u := a.signUpdate()
		if size := u.Head.Log.Size; size < 8 || size != uint64(len(u.Leaves)) {
			t.Errorf("round %d: the head covers %d batches, want %d", round, size, len(u.Leaves))
		}

		if l, err := list.Read(u.List); err != nil || len(l.Anchors) != anchorCount {
			t.Errorf("round %d: list.Read() = %v", round, err)
		}
	}
}
