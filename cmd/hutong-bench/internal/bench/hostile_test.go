package bench

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The attacker's updates must parse and follow each other, because a rejection would cost the cluster nothing.
func TestAttackerSignsWhatIsAccepted(t *testing.T) {
	a := newAttacker(trusttest.NewWorld(trusttest.Config{}), 12)
	for round := range 2 {
		a.publish()
		a.appendBatches(8)
		u := a.next()
		if size := u.Head.Log.Size; size < 8 || size != uint64(len(u.Leaves)) {
			t.Errorf("round %d: the head covers %d batches, want %d", round, size, len(u.Leaves))
		}
		if l, err := list.Read(u.List); err != nil || len(l.Anchors) != 12 {
			t.Errorf("round %d: list.Read() = %v", round, err)
		}
	}
}

func TestClusterAcceptsReplicatedAttacks(t *testing.T) {
	tier.Integration.Require(t)
	if testing.Short() {
		t.Skip("starts nodes")
	}
	ctx := t.Context()
	if err := withCluster(ctx, "", 1, func(c *cluster) error {
		h, err := newHostileRun(ctx, c, 12)
		if err != nil {
			return err
		}
		for _, kind := range hostileKinds {
			if !kind.replicated {
				continue
			}
			if got, err := kind.build(h).send(ctx); err != nil || !strings.HasPrefix(got, "accepted") {
				t.Errorf("sending %s = %q, %v, want accepted", kind.name, got, err)
			}
		}
		for thousands, want := range map[int]string{hostilePaths: "drawn", 1000: "too-costly"} {
			if got, err := showing(thousands)(h).send(ctx); err != nil || !strings.HasPrefix(got, want) {
				t.Errorf("showing %d thousand paths = %q, %v, want %s", thousands, got, err, want)
			}
		}
		waits, err := h.waitsDuring(ctx, func() error { return h.waitApplied(ctx) })
		if waits.Revocation <= 0 {
			t.Errorf("waitsDuring() = %+v, want a measured revocation", waits)
		}
		return err
	}, followInbox); err != nil {
		t.Error(err)
	}
}
