package admission

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
)

// Each peer and each province has a byte budget, so additional peers do not get a province more
// bytes.
func TestBudgetOfBytesAndProvinces(t *testing.T) {
	now := time.Unix(1e9, 0)
	var b Budgets
	ids := make([]peer.ID, 20)
	for i := range ids {
		ids[i] = peer.ID(string(rune('a' + i)))
	}

	if !b.TryChargeStream(ids[0], "310000", now) {
		t.Fatal("a first stream was refused")
	}

	b.ChargeBytes(ids[0], "310000", int64(peerByteRate.Burst)+1, now)
	if b.TryChargeStream(ids[0], "310000", now) {
		t.Error("a stream was begun by a peer whose bytes are spent")
	}

	if !b.TryChargeStream(ids[1], "310000", now) {
		t.Error("another peer of the same province was refused")
	}

	if !b.TryChargeStream(ids[2], "330000", now) {
		t.Error("a peer of another province was refused")
	}

	if !b.TryChargeStream(ids[0], "310000", now.Add(time.Second)) {
		t.Error("a second later the peer is still refused")
	}

	for _, id := range ids[1:5] {
		b.ChargeBytes(id, "310000", int64(peerByteRate.Burst), now)
	}

	if b.TryChargeStream(ids[10], "310000", now) {
		t.Error("a province whose bytes are spent got more by another peer")
	}

	if !b.TryChargeStream(ids[11], "330000", now) {
		t.Error("another province was refused")
	}

	b.Prune(&PeerSet{Peers: map[peer.ID]*Peer{ids[3]: {Account: "310000"}, ids[19]: {Account: "330000"}}})
	if len(b.budgetsByOwner) != 3 { // one peer, two provinces
		t.Errorf("budgets kept = %d, want 3", len(b.budgetsByOwner))
	}
}

func TestStreamCountsAreReleased(t *testing.T) {
	var counts StreamLimiter
	p := wire.Protocol{MaxStreamsPerPeer: 1, MaxStreamsPerAccount: 1}
	release, _ := counts.Acquire(p, "a", "310000")
	if _, ok := counts.Acquire(p, "b", "310000"); ok {
		t.Error("Acquire() beyond the account's limit = true, want false")
	}

	release()
	if len(counts.openCounts) != 0 {
		t.Errorf("counts after the stream ended = %v, want none", counts.openCounts)
	}
}
