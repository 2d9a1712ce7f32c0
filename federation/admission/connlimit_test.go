package admission

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/multiformats/go-multiaddr"

	"github.com/hutong-project/hutong/federation/ipgroup"
)

// unlistedAddr returns the i-th address of an unlisted range.
func unlistedAddr(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)})
}

type rejectionCounts map[string]int

func (c rejectionCounts) record(reason string) { c[reason]++ }

// All provinces can reconnect at once from one unlisted address.
func TestManyPeersBehindOneAddress(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, peers := range []int{25, 34, 160, 1000} {
		counts := rejectionCounts{}
		limiter := newConnLimiter(counts.record)
		limiter.resize(peers, nil)
		gateway := netip.MustParseAddr("198.51.100.7")
		admitted := 0
		for range peers { // each handshake finishes immediately
			if p := limiter.acquire(gateway, now); p != nil {
				p.markAuthenticated()
				admitted++
			}
		}

		if admitted != peers {
			t.Errorf("%d peers behind one address: admitted = %v, want %v", peers, admitted, peers)
		}

		if len(counts) != 0 {
			t.Errorf("%d peers behind one address: rejections = %v, want none", peers, counts)
		}

		admittedAgain := 0
		for range peers { // a second connection each, as when both sides dial
			if p := limiter.acquire(gateway, now.Add(time.Minute)); p != nil {
				p.markAuthenticated()
				admittedAgain++
			}
		}

		if admittedAgain != peers {
			t.Errorf("of %d second connections %d came in, refused %v; want all", peers, admittedAgain, counts)
		}
	}
}

// The limits change with the lists while connections are open.
func TestConnLimiterFollowsTheLists(t *testing.T) {
	const listedPeersAtAddr = 0
	now := time.Unix(1e9, 0)
	counts := rejectionCounts{}
	limiter := newConnLimiter(counts.record)
	openConnections := func(n int) (admitted int) {
		for range n {
			if p := limiter.acquire(unlistedAddr(1), now); p != nil {
				p.markAuthenticated()
				admitted++
			}

			now = now.Add(time.Second)
		}

		return admitted
	}

	initialLimit, _, _ := limiter.addrLimits(listedPeersAtAddr)
	if got := openConnections(1000); got != initialLimit {
		t.Errorf("with no peers %d connections of one address came in, want %d", got, initialLimit)
	}

	limiter.resize(400, nil)
	largerLimit, _, _ := limiter.addrLimits(listedPeersAtAddr)
	got := openConnections(1000)
	if got != largerLimit-initialLimit {
		t.Errorf("with 400 peers: additional connections = %v, want %v", got, largerLimit-initialLimit)
	}

	if largerLimit <= initialLimit {
		t.Errorf("with 400 peers: limit per address = %v, want more than %v", largerLimit, initialLimit)
	}

	if counts[ReasonAddressBusy] != 2000-largerLimit {
		t.Errorf("refused = %v, want %d as %s", counts, 2000-largerLimit, ReasonAddressBusy)
	}
}

// Stalled handshakes cannot lock out listed addresses. One unlisted address gets a quarter of the
// pending handshakes, and all of them together get half.
func TestFloodLeavesRoom(t *testing.T) {
	const peerCount = 20
	now := time.Unix(1e9, 0)
	counts := rejectionCounts{}
	limiter := newConnLimiter(counts.record)
	listed := netip.MustParseAddr("10.0.0.1")
	limiter.resize(peerCount, map[netip.Addr]int{listed: 1})
	pendingOfOne := 0
	for range 10_000 {
		if limiter.acquire(unlistedAddr(0), now) != nil {
			pendingOfOne++
		}

		now = now.Add(10 * time.Millisecond)
	}

	if want := maxTotalPending(peerCount) / 4; pendingOfOne != want {
		t.Errorf("one address holds %d handshakes, want %d", pendingOfOne, want)
	}

	pendingOfAll := pendingOfOne
	for i := range 10_000 {
		if limiter.acquire(unlistedAddr(i+1), now) != nil {
			pendingOfAll++
		}
	}

	if want := maxTotalPending(peerCount) / 2; pendingOfAll != want {
		t.Errorf("all unknown addresses hold %d handshakes, want %d", pendingOfAll, want)
	}

	p := limiter.acquire(listed, now)
	if p == nil {
		t.Fatalf("a listed address was turned away during a flood: %v", counts)
	}

	if len(limiter.statesByPrefix) > maxTrackedAddrs {
		t.Errorf("addresses = %d, want at most %d", len(limiter.statesByPrefix), maxTrackedAddrs)
	}

	if len(counts) != 1 || counts[ReasonAddressBusy] == 0 {
		t.Errorf("refused = %v, want all as %s", counts, ReasonAddressBusy)
	}
}

// A flood from a listed address affects only that address.
func TestFloodFromAListedAddress(t *testing.T) {
	const peerCount, listedPeersAtAddr = 20, 1
	now := time.Unix(1e9, 0)
	limiter := newConnLimiter(rejectionCounts{}.record)
	bad := netip.MustParseAddr("10.0.0.1")
	good := netip.MustParseAddr("10.0.0.2")
	limiter.resize(peerCount, map[netip.Addr]int{bad: 1, good: 1})
	pending := 0
	for range 1000 {
		if limiter.acquire(bad, now) != nil {
			pending++
		}

		now = now.Add(time.Second)
	}

	if _, want, _ := limiter.addrLimits(listedPeersAtAddr); pending != want {
		t.Errorf("handshakes held from a listed address = %d, want %d", pending, want)
	}

	if limiter.acquire(good, now) == nil {
		t.Error("another listed address was rejected")
	}

	if limiter.acquire(unlistedAddr(1), now) == nil {
		t.Error("an unlisted address was rejected")
	}
}

// New connections that end at once are bounded by their rate, which recovers.
func TestConnLimiterRate(t *testing.T) {
	const listedPeersAtAddr = 0
	now := time.Unix(1e9, 0)
	counts := rejectionCounts{}
	limiter := newConnLimiter(counts.record)
	admitted := 0
	for range 1000 {
		if p := limiter.acquire(unlistedAddr(0), now); p != nil {
			admitted++
			p.release()
			p.release() // libp2p ends a connection more than once
		}
	}

	_, _, rate := limiter.addrLimits(listedPeersAtAddr)
	if admitted != int(rate.Burst) {
		t.Errorf("1000 connections at once: admitted = %v, want %v", admitted, int(rate.Burst))
	}

	if counts[ReasonAddressRate] != 1000-admitted {
		t.Errorf("1000 connections at once: rejections for the rate = %v, want %v", counts[ReasonAddressRate], 1000-admitted)
	}

	if limiter.acquire(unlistedAddr(1), now) == nil {
		t.Error("another address was turned away")
	}

	if limiter.acquire(unlistedAddr(0), now.Add(time.Second)) == nil {
		t.Error("an address was turned away a second after its burst")
	}

	state := limiter.statesByPrefix[ipgroup.PrefixOf(unlistedAddr(0))]
	if state.openCount != 1 || state.pendingCount != 1 {
		t.Errorf("address has %d open, %d pending, want 1 and 1", state.openCount, state.pendingCount)
	}
}

// Idle addresses are evicted when the table is full.
func TestConnLimiterForgets(t *testing.T) {
	now := time.Unix(1e9, 0)
	limiter := newConnLimiter(rejectionCounts{}.record)
	for i := range maxTrackedAddrs {
		limiter.acquire(netip.AddrFrom4([4]byte{20, byte(i >> 16), byte(i >> 8), byte(i)}), now).release()
	}

	if limiter.acquire(unlistedAddr(0), now) != nil {
		t.Errorf("one more than %d addresses at once came in", maxTrackedAddrs)
	}

	p := limiter.acquire(unlistedAddr(0), now.Add(time.Hour))
	if p == nil {
		t.Error("an hour later: a new address was rejected")
	}

	if len(limiter.statesByPrefix) != 1 {
		t.Errorf("an hour later: tracked addresses = %d, want 1", len(limiter.statesByPrefix))
	}
}

// In libp2p's resource manager, 25 peers behind one address can open two connections each. The
// system-wide limit grows with the number of listed peers.
func TestResourcesFollowTheLists(t *testing.T) {
	const exemptLoopback, usesFD = false, true
	peerSetOfSize := func(n int) *PeerSet {
		peers := &PeerSet{Peers: make(map[peer.ID]*Peer)}
		for i := range n {
			id := peer.ID(fmt.Sprint("behind ", i))
			peers.Peers[id] = &Peer{
				Addrs: []multiaddr.Multiaddr{multiaddr.StringCast(fmt.Sprintf("/ip4/10.0.%d.%d/tcp/1", i/250, i%250))},
			}
		}

		return peers
	}

	counts := rejectionCounts{}
	peers := peerSetOfSize(25)
	r, err := NewResourceLimiter(exemptLoopback, nil, counts.record)
	if err == nil {
		err = r.Resize(peers)
	}

	if err != nil {
		t.Fatal(err)
	}

	defer r.Close()

	var scopes []network.ConnManagementScope
	connectEachTwice := func(peers *PeerSet) (admitted int) {
		for id := range peers.Peers {
			for range 2 {
				scope, err := r.OpenConnection(
					network.DirInbound,
					usesFD,
					multiaddr.StringCast("/ip4/198.51.100.7/tcp/4242"),
				)
				if err != nil {
					continue
				}

				if err := scope.SetPeer(id); err != nil {
					t.Fatal(err)
				}

				scopes = append(scopes, scope)
				admitted++
			}
		}

		return admitted
	}

	got := connectEachTwice(peers)
	if got != 50 {
		t.Errorf("25 peers behind one address: connections = %v, want 50", got)
	}

	if len(counts) != 0 {
		t.Errorf("25 peers behind one address: rejections = %v, want none", counts)
	}

	for _, s := range scopes {
		s.Done()
	}

	morePeers := peerSetOfSize(600)
	if err := r.Resize(morePeers); err != nil {
		t.Fatal(err)
	}

	systemLimit := func() (n int) {
		_ = r.ViewSystem(func(s network.ResourceScope) error {
			n = s.(rcmgr.ResourceScopeLimiter).Limit().GetConnLimit(network.DirInbound)
			return nil
		})

		return n
	}

	if got := systemLimit(); got != 4*600 {
		t.Errorf("limit of connections after the list grew = %d, want %d", got, 4*600)
	}

	state := r.connLimiter.statesByPrefix[ipgroup.PrefixOf(netip.MustParseAddr("198.51.100.7"))]
	if state.openCount != 0 || state.pendingCount != 0 {
		t.Errorf("after all connections ended: %d open, %d pending, want none", state.openCount, state.pendingCount)
	}

	scopes = nil
	if got := connectEachTwice(morePeers); got < 600 {
		t.Errorf("600 peers behind one address have %d connections at once, want at least one each; refused %v",
			got, counts)
	}

	for _, s := range scopes {
		s.Done()
	}
}
