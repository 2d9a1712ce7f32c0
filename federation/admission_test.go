package federation

import (
	"bytes"
	"errors"
	"net/netip"
	"slices"
	"testing"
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

func TestAdmission(t *testing.T) {
	w := newWorld(t, sh, zj, gd)
	ids := make(map[trust.Province]peer.ID)
	for _, code := range w.order {
		ids[code] = w.at[code].id
	}

	day := must(peer.IDFromPublicKey(identityOf("day").GetPublic()))
	reg := w.at[sh].reg
	second := w.publishNational(suspend(gd))
	if err := reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
		t.Fatal(err)
	}

	doc := must(list.Read(must((&list.List{
		Version:    1,
		Province:   zj,
		Epoch:      1,
		Number:     1,
		Issued:     1,
		NextUpdate: 2,
		Peers: []national.Peer{
			{ID: day.String()},
			{ID: ids[gd].String()},
			{ID: ids[zj].String(), Addrs: []string{"/ip4/10.3.3.3/tcp/1"}},
		},
	}).Sign(key(string(zj) + " list")))))
	reg.change(zj, func(p *registry.Province) { p.List = (&list.Evaluated{Document: doc}).ToIndexed() })
	a := admission.DerivePeerSet(reg.View(), sh, ids[sh])
	for _, test := range []struct {
		what string
		id   peer.ID
		home trust.Province
		ok   bool
	}{
		{"itself", ids[sh], "", false},
		{"entry peer", ids[zj], zj, true},
		{"day-to-day peer", day, zj, true},
		{"suspended province's entry peer named by another's trust list", ids[gd], "", false},
		{"nobody", peer.ID("nobody"), "", false},
	} {
		if home, ok := a.ProvinceOf(test.id); home != test.home || ok != test.ok {
			t.Errorf("home(%s) = %q, %v; want %q, %v", test.what, home, ok, test.home, test.ok)
		}
	}

	if _, ok := admission.DerivePeerSet(reg.View(), zj, ids[zj]).ProvinceOf(day); ok {
		t.Error("a node that was removed from the local cluster is admitted since a list still names it, want it rejected")
	}

	if got := a.PeerIDsByProvince[zj]; !slices.Equal(got, []peer.ID{ids[zj], day}) {
		t.Errorf("peers of %s = %v, want the entry peer first", zj, got)
	}

	if got := len(a.Peers[ids[zj]].Addrs); got != 2 {
		t.Errorf("addresses of a peer named by both lists = %d, want 2", got)
	}

	if !slices.Equal(a.TargetProvinces, []trust.Province{zj}) {
		t.Errorf("targets = %v, want %s alone", a.TargetProvinces, zj)
	}
}

// The sender of the head is first, then the province's peers, then others. Recently blamed peers
// are last.
func TestSourcesAreInOrder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, codes...)
		w.startAll()
		later(time.Second)
		n := w.at[sh].node
		ids := func(order ...trust.Province) (all []peer.ID) {
			for _, code := range order {
				all = append(all, w.at[code].id)
			}

			return all
		}

		if got, want := n.net.FetchSourcesFor(zj, w.at[gd].id), ids(zj, gd, sc); !slices.Equal(got, want) {
			t.Errorf("sources = %v, want %v", got, want)
		}

		n.net.BlamePeer(w.at[gd].id, errors.New("lied"))
		if got, want := n.net.FetchSourcesFor(zj, w.at[gd].id), ids(zj, sc, gd); !slices.Equal(got, want) {
			t.Errorf("sources after blame = %v, want %v", got, want)
		}

		later(transport.ProbationPeriod)
		if got, want := n.net.FetchSourcesFor(zj, w.at[gd].id), ids(zj, gd, sc); !slices.Equal(got, want) {
			t.Errorf("sources a minute after blame = %v, want %v", got, want)
		}
	})
}

func TestHeadsBeyond(t *testing.T) {
	w := newWorld(t, sh, zj)
	reg := w.at[sh].reg
	reg.signHead(leaf(0, 10))
	first := reg.View().Provinces[sh].Head
	reg.signHead()
	second := reg.View().Provinces[sh].Head
	line := func(d *head.Document) wire.Summary {
		return wire.Summary{
			Provinces: []wire.ProvinceSummary{{Province: sh, Epoch: d.Epoch, Sequence: d.Sequence, Digest: d.Digest}},
		}
	}

	fork := line(second)
	fork.Provinces[0].Digest = first.Digest
	newer := line(second)
	newer.Provinces[0].Epoch = 2
	check := func(what string, theirs wire.Summary, want ...[]byte) {
		t.Helper()
		if got := headsToSend(reg.View(), &theirs); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("headsToSend of %s = %d heads, want %d", what, len(got), len(want))
		}
	}

	if first, second := first.MarshalCompact(), second.MarshalCompact(); len(first) > 300 || len(second) > 300 {
		t.Errorf("MarshalCompact() = %d and %d bytes, want at most 300", len(first), len(second))
	}

	check("nothing held", wire.Summary{}, second.MarshalCompact())
	check("an older head", line(first), second.MarshalCompact())
	check("the same head", line(second))
	check("another head under the number", fork, second.MarshalCompact())
	check("a newer epoch", newer)
	reg.change(sh, func(p *registry.Province) { p.Equivocation = &registry.Evidence{A: second, B: first} })
	check("the same head, without the proof", line(second), second.MarshalCompact(), first.MarshalCompact())
}

// If the relay of a validly signed head withholds the national list, other peers are asked.
func TestNationalListComesFromAnySource(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		second := w.publishNational(func(*national.List) {})
		if err := w.at[sh].reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
			t.Fatal(err)
		}

		w.at[sh].reg.setLeading(false)
		w.at[zj].reg.setLeading(false)
		w.at[sh].reg.signHead(leaf(0, 10))
		for _, code := range w.order {
			w.at[code].addHost()
		}

		w.linkAll()
		w.at[sh].start()
		w.at[zj].start()
		later(time.Second)
		w.at[zj].node.receiveRelayed(w.at[gd].id, w.at[sh].reg.View().Provinces[sh].Head.Raw)
		later(time.Second)
		w.holds(zj, sh)
		if got := w.at[zj].reg.View().National.Sequence; got != 2 {
			t.Errorf("national list = %d, want 2", got)
		}
	})
}

func prefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}

	return all
}
