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

// at returns the i-th address of an unlisted range.
func at(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)})
}

type rejections map[string]int

func (c rejections) count(reason string) { c[reason]++ }

// All provinces can reconnect at once from one unlisted address.
func TestManyPeersBehindOneAddress(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, peers := range []int{25, 34, 160, 1000} {
		counts := rejections{}
		d := newConnLimiter(counts.count)
		d.resize(peers, nil)
		gateway := netip.MustParseAddr("198.51.100.7")
		in := 0
		for range peers { // each handshake finishes immediately
			if p := d.acquire(gateway, now); p != nil {
				p.markAuthenticated()
				in++
			}
		}

		if in != peers || len(counts) != 0 {
			t.Errorf("of %d peers behind one address %d came in, refused %v; want all", peers, in, counts)
		}

		again := 0
		for range peers { // a second connection each, as when both sides dial
			if p := d.acquire(gateway, now.Add(time.Minute)); p != nil {
				p.markAuthenticated()
				again++
			}
		}

		if again != peers {
			t.Errorf("of %d second connections %d came in, refused %v; want all", peers, again, counts)
		}
	}
}

// The limits change with the lists while connections are open.
func TestConnLimiterFollowsTheLists(t *testing.T) {
	now := time.Unix(1e9, 0)
	counts := rejections{}
	d := newConnLimiter(counts.count)
	come := func(n int) (in int) {
		for range n {
			if p := d.acquire(at(1), now); p != nil {
				p.markAuthenticated()
				in++
			}

			now = now.Add(time.Second)
		}

		return in
	}

	few, _, _ := d.addrLimits(0)
	if got := come(1000); got != few {
		t.Errorf("with no peers %d connections of one address came in, want %d", got, few)
	}

	d.resize(400, nil)
	many, _, _ := d.addrLimits(0)
	if got := come(1000); got != many-few || many <= few {
		t.Errorf("with 400 peers %d more came in, want %d more", got, many-few)
	}

	if counts[ReasonAddressBusy] != 2000-many {
		t.Errorf("refused = %v, want %d as %s", counts, 2000-many, ReasonAddressBusy)
	}
}

// Stalled handshakes cannot lock out listed addresses.
func TestFloodLeavesRoom(t *testing.T) {
	now := time.Unix(1e9, 0)
	counts := rejections{}
	d := newConnLimiter(counts.count)
	listed := netip.MustParseAddr("10.0.0.1")
	d.resize(20, map[netip.Addr]int{listed: 1})
	one := 0
	for range 10_000 {
		if d.acquire(at(0), now) != nil {
			one++
		}

		now = now.Add(10 * time.Millisecond)
	}

	if want := maxTotalPending(20) / 4; one != want {
		t.Errorf("one address holds %d handshakes, want %d", one, want)
	}

	all := one
	for i := range 10_000 {
		if d.acquire(at(i+1), now) != nil {
			all++
		}
	}

	if want := maxTotalPending(20) / 2; all != want {
		t.Errorf("all unknown addresses hold %d handshakes, want %d", all, want)
	}

	p := d.acquire(listed, now)
	if p == nil {
		t.Fatalf("a listed address was turned away during a flood: %v", counts)
	}

	if len(d.statesByPrefix) > maxTrackedAddrs {
		t.Errorf("addresses = %d, want at most %d", len(d.statesByPrefix), maxTrackedAddrs)
	}

	if len(counts) != 1 || counts[ReasonAddressBusy] == 0 {
		t.Errorf("refused = %v, want all as %s", counts, ReasonAddressBusy)
	}
}

// A flood from a listed address affects only that address.
func TestFloodFromAListedAddress(t *testing.T) {
	now := time.Unix(1e9, 0)
	d := newConnLimiter(rejections{}.count)
	bad := netip.MustParseAddr("10.0.0.1")
	good := netip.MustParseAddr("10.0.0.2")
	d.resize(20, map[netip.Addr]int{bad: 1, good: 1})
	held := 0
	for range 1000 {
		if d.acquire(bad, now) != nil {
			held++
		}

		now = now.Add(time.Second)
	}

	if _, want, _ := d.addrLimits(1); held != want {
		t.Errorf("handshakes held from a listed address = %d, want %d", held, want)
	}

	if d.acquire(good, now) == nil || d.acquire(at(1), now) == nil {
		t.Error("another address was turned away")
	}
}

// New connections that end at once are bounded by their rate, which recovers.
func TestConnLimiterRate(t *testing.T) {
	now := time.Unix(1e9, 0)
	counts := rejections{}
	d := newConnLimiter(counts.count)
	in := 0
	for range 1000 {
		if p := d.acquire(at(0), now); p != nil {
			in++
			p.release()
			p.release() // libp2p ends a connection more than once
		}
	}

	_, _, rate := d.addrLimits(0)
	if in != int(rate.Burst) || counts[ReasonAddressRate] != 1000-in {
		t.Errorf("of 1000 connections at once %d came in, refused %v; want %v", in, counts, rate.Burst)
	}

	if d.acquire(at(1), now) == nil {
		t.Error("another address was turned away")
	}

	if d.acquire(at(0), now.Add(time.Second)) == nil {
		t.Error("an address was turned away a second after its burst")
	}

	if w := d.statesByPrefix[ipgroup.PrefixOf(at(0))]; w.openCount != 1 || w.pendingCount != 1 {
		t.Errorf("address has %d open, %d pending, want 1 and 1", w.openCount, w.pendingCount)
	}
}

// Idle addresses are evicted when the table is full.
func TestConnLimiterForgets(t *testing.T) {
	now := time.Unix(1e9, 0)
	d := newConnLimiter(rejections{}.count)
	for i := range maxTrackedAddrs {
		d.acquire(netip.AddrFrom4([4]byte{20, byte(i >> 16), byte(i >> 8), byte(i)}), now).release()
	}

	if d.acquire(at(0), now) != nil {
		t.Errorf("one more than %d addresses at once came in", maxTrackedAddrs)
	}

	if p := d.acquire(at(0), now.Add(time.Hour)); p == nil || len(d.statesByPrefix) != 1 {
		t.Errorf("an hour later: %v with %d addresses, want in and 1", p, len(d.statesByPrefix))
	}
}

// Through libp2p's own manager: 25 peers behind one address connect, keep two connections each, and
// the limits of the whole system follow the lists.
func TestResourcesFollowTheLists(t *testing.T) {
	listed := func(n int) *PeerSet {
		a := &PeerSet{Peers: make(map[peer.ID]*Peer)}
		for i := range n {
			id := peer.ID(fmt.Sprint("behind ", i))
			a.Peers[id] = &Peer{
				Addrs: []multiaddr.Multiaddr{multiaddr.StringCast(fmt.Sprintf("/ip4/10.0.%d.%d/tcp/1", i/250, i%250))},
			}
		}

		return a
	}

	counts := rejections{}
	a := listed(25)
	r, err := NewResourceLimiter(false, nil, counts.count)
	if err == nil {
		err = r.Resize(a)
	}

	if err != nil {
		t.Fatal(err)
	}

	defer r.Close()

	var scopes []network.ConnManagementScope
	connect := func(a *PeerSet) (in int) {
		for id := range a.Peers {
			for range 2 {
				scope, err := r.OpenConnection(
					network.DirInbound,
					true,
					multiaddr.StringCast("/ip4/198.51.100.7/tcp/4242"),
				)
				if err != nil {
					continue
				}

				if err := scope.SetPeer(id); err != nil {
					t.Fatal(err)
				}

				scopes = append(scopes, scope)
				in++
			}
		}

		return in
	}

	if got := connect(a); got != 50 || len(counts) != 0 {
		t.Errorf("25 peers behind one address have %d connections, refused %v; want 50", got, counts)
	}

	for _, s := range scopes {
		s.Done()
	}

	many := listed(600)
	if err := r.Resize(many); err != nil {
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

	if w := r.connLimiter.statesByPrefix[ipgroup.PrefixOf(netip.MustParseAddr("198.51.100.7"))]; w.openCount != 0 ||
		w.pendingCount != 0 {
		t.Errorf("address after all ended: %d open, %d pending, want none", w.openCount, w.pendingCount)
	}

	scopes = nil
	if got := connect(many); got < 600 {
		t.Errorf("600 peers behind one address have %d connections at once, want at least one each; refused %v",
			got, counts)
	}

	for _, s := range scopes {
		s.Done()
	}
}
