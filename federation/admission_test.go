package federation

import (
	"bytes"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// DerivePeerSet admits the peers that the national list or a trust list names, except for the local
// cluster and suspended provinces.
func TestAdmission(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang, guangdong)
	ids := make(map[trust.Province]peer.ID)
	for _, code := range w.provinces {
		ids[code] = w.at[code].id
	}

	trustListPeer := must(peer.IDFromPublicKey(identityOf("day").GetPublic()))
	reg := w.at[shanghai].reg
	second := w.signNextNational(suspend(guangdong))
	if err := reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
		t.Fatal(err)
	}

	doc := must(list.Read(must((&list.List{
		Version:    1,
		Province:   zhejiang,
		Epoch:      1,
		Number:     1,
		Issued:     1,
		NextUpdate: 2,
		Peers: []national.Peer{
			{ID: trustListPeer.String()},
			{ID: ids[guangdong].String()},
			{ID: ids[zhejiang].String(), Addrs: []string{"/ip4/10.3.3.3/tcp/1"}},
		},
	}).Sign(keyNamed(string(zhejiang) + " list")))))
	reg.editProvince(zhejiang, func(p *registry.Province) { p.List = (&list.Evaluated{Document: doc}).ToIndexed() })
	admitted := admission.DerivePeerSet(reg.View(), shanghai, ids[shanghai])
	for _, test := range []struct {
		what string
		id   peer.ID
		home trust.Province
		ok   bool
	}{
		{"itself", ids[shanghai], "", false},
		{"entry peer", ids[zhejiang], zhejiang, true},
		{"day-to-day peer", trustListPeer, zhejiang, true},
		{"suspended province's entry peer named by another's trust list", ids[guangdong], "", false},
		{"nobody", peer.ID("nobody"), "", false},
	} {
		if home, ok := admitted.ProvinceOf(test.id); home != test.home || ok != test.ok {
			t.Errorf("ProvinceOf(%s) = %q, %v; want %q, %v", test.what, home, ok, test.home, test.ok)
		}
	}

	if _, ok := admission.DerivePeerSet(reg.View(), zhejiang, ids[zhejiang]).ProvinceOf(trustListPeer); ok {
		t.Error("a node that was removed from the local cluster is admitted since a list still names it, want it rejected")
	}

	if got := admitted.PeerIDsByProvince[zhejiang]; !slices.Equal(got, []peer.ID{ids[zhejiang], trustListPeer}) {
		t.Errorf("peers of %s = %v, want the entry peer first", zhejiang, got)
	}

	if got := len(admitted.Peers[ids[zhejiang]].Addrs); got != 2 {
		t.Errorf("addresses of a peer named by both lists = %d, want 2", got)
	}

	if !slices.Equal(admitted.TargetProvinces, []trust.Province{zhejiang}) {
		t.Errorf("targets = %v, want %s alone", admitted.TargetProvinces, zhejiang)
	}
}

// A province's own peers are asked first, then the sender of the head, then others. Recently blamed
// peers are asked last.
func TestSourcesAreInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, fourProvinces...)
		w.startAll()
		advanceClock(time.Second)
		n := w.at[shanghai].node
		assertSourceOrder := func(when string, provinces ...trust.Province) {
			t.Helper()
			var want []peer.ID
			for _, code := range provinces {
				want = append(want, w.at[code].id)
			}

			if got := n.net.FetchSourcesFor(zhejiang, w.at[guangdong].id); !slices.Equal(got, want) {
				t.Errorf("sources %s = %v, want %v", when, got, want)
			}
		}

		assertSourceOrder("at first", zhejiang, guangdong, sichuan)

		n.net.BlamePeer(w.at[guangdong].id, errors.New("lied"))
		assertSourceOrder("after blame", zhejiang, sichuan, guangdong)

		advanceClock(transport.ProbationPeriod)
		assertSourceOrder("a minute after blame", zhejiang, guangdong, sichuan)
	})
}

// A peer is sent the heads that are newer than its summary or conflict with it, and both heads of a
// known equivocation.
func TestHeadsToSend(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang)
	reg := w.at[shanghai].reg
	reg.appendAndSignHead(smallLeafAt(0))
	first := reg.View().Provinces[shanghai].Head
	reg.appendAndSignHead()
	second := reg.View().Provinces[shanghai].Head
	summaryOf := func(d *head.Document) wire.Summary {
		return wire.Summary{
			Provinces: []wire.ProvinceSummary{
				{Province: shanghai, Epoch: d.Epoch, Sequence: d.Sequence, Digest: d.Digest},
			},
		}
	}

	fork := summaryOf(second)
	fork.Provinces[0].Digest = first.Digest
	newer := summaryOf(second)
	newer.Provinces[0].Epoch = 2
	assertHeadsToSend := func(what string, peerSummary wire.Summary, want ...[]byte) {
		t.Helper()
		if got := headsToSend(reg.View(), &peerSummary); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("headsToSend of %s = %d heads, want %d", what, len(got), len(want))
		}
	}

	if first, second := first.MarshalCompact(), second.MarshalCompact(); len(first) > 300 || len(second) > 300 {
		t.Errorf("MarshalCompact() = %d and %d bytes, want at most 300", len(first), len(second))
	}

	assertHeadsToSend("nothing held", wire.Summary{}, second.MarshalCompact())
	assertHeadsToSend("an older head", summaryOf(first), second.MarshalCompact())
	assertHeadsToSend("the same head", summaryOf(second))
	assertHeadsToSend("another head under the number", fork, second.MarshalCompact())
	assertHeadsToSend("a newer epoch", newer)
	reg.editProvince(shanghai, func(p *registry.Province) { p.Equivocation = &registry.Evidence{A: second, B: first} })
	assertHeadsToSend("the same head, without the proof", summaryOf(second),
		second.MarshalCompact(), first.MarshalCompact())
}

// If the relay of a validly signed head withholds the national list, other peers are asked. The
// relay is Guangdong, whose node is never started.
func TestNationalListComesFromAnySource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		second := w.signNextNational(func(*national.List) {})
		if err := w.at[shanghai].reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
			t.Fatal(err)
		}

		w.at[shanghai].reg.setLeading(false)
		w.at[zhejiang].reg.setLeading(false)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		w.addAndLinkHosts()
		w.at[shanghai].start()
		w.at[zhejiang].start()
		advanceClock(time.Second)
		w.at[zhejiang].node.receiveRelayed(w.at[guangdong].id, w.at[shanghai].stateOf(shanghai).Head.Raw)
		advanceClock(time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		if got := w.at[zhejiang].reg.View().National.Sequence; got != 2 {
			t.Errorf("national list = %d, want 2", got)
		}
	})
}

func parsePrefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}

	return all
}
