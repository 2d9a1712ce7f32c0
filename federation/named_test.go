package federation

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// names gives the cluster at a trust list of c that names these peers.
func (w *world) names(at, c trust.Province, ids ...peer.ID) {
	l := list.List{Version: 1, Province: c, Epoch: 1, Number: 1, Issued: 1, NextUpdate: 2}
	for _, id := range ids {
		l.Peers = append(l.Peers, national.Peer{ID: id.String()})
	}

	doc := must(list.Read(must(l.Sign(key(string(c) + " list")))))
	w.at[at].reg.change(c, func(p *registry.Province) { p.List = (&list.Evaluated{Document: doc}).ToIndexed() })
}

func idOf(name string) peer.ID { return must(peer.IDFromPublicKey(identityOf(name).GetPublic())) }

// A province that names another's node cannot spend that province's budget.
func TestNamingAnothersNodeTakesNothing(t *testing.T) {
	w := newWorld(t, sh, zj, gd, sc)
	w.names(sh, zj, idOf("of zj"), idOf("of gd"), w.at[gd].id)
	w.names(sh, gd, idOf("of gd"), idOf("also of gd"))
	a := admission.DerivePeerSet(w.at[sh].reg.View(), sh, w.at[sh].id)
	for _, test := range []struct {
		who  string
		id   peer.ID
		want admission.Account
	}{
		{"an entry peer", w.at[zj].id, "330000"},
		{"an entry peer that another province names, too", w.at[gd].id, "440000"},
		{"a node of one trust list", idOf("of zj"), "330000"},
		{"a node that a province with a lower code names, too", idOf("of gd"), "330000+440000"},
		{"another node of that province", idOf("also of gd"), "440000"},
	} {
		if got := a.Peers[test.id].Account; got != test.want {
			t.Errorf("account of %s = %s, want %s", test.who, got, test.want)
		}
	}

	if !a.IsPeerOf(idOf("of gd"), gd) {
		t.Error("a node that two provinces name does not speak for its own")
	}
}

// A trust list with revoked keys admits no peers.
func TestListWithRevokedKeysAdmitsNobody(t *testing.T) {
	w := newWorld(t, sh, zj)
	w.names(sh, sh, idOf("of sh"))
	w.names(sh, zj, idOf("of an attacker"))
	admits := func(id peer.ID) bool {
		return admission.DerivePeerSet(w.at[sh].reg.View(), sh, w.at[sh].id).Peers[id] != nil
	}
	if !admits(idOf("of an attacker")) {
		t.Fatal("a node of a trust list is not admitted")
	}

	for _, code := range w.order {
		w.at[sh].reg.change(code, func(p *registry.Province) {
			raw := must(p.List.LoadAll().List.Sign(key("a key that is listed no longer")))
			p.List = (&list.Evaluated{Document: must(list.Read(raw))}).ToIndexed()
		})
	}

	for _, test := range []struct {
		who  string
		id   peer.ID
		want bool
	}{
		{"a node of the disowned list", idOf("of an attacker"), false},
		{"the province's entry peer", w.at[zj].id, true},
		{"a node of the local disowned list", idOf("of sh"), false},
	} {
		if got := admits(test.id); got != test.want {
			t.Errorf("%s is admitted = %v, want %v", test.who, got, test.want)
		}
	}
}

// Another province's trust list names one of our nodes. That node must not confirm publication.
func TestLocalNodeIsNotAnotherProvince(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		sibling := w.unlisted("sibling")
		sibling.code = sh
		sibling.reg = w.at[sh].reg
		w.at[sh].addHost()
		w.at[zj].addHost() // and never answers
		w.linkAll()
		w.names(sh, zj, sibling.id)
		w.names(sh, sh, sibling.id)
		w.at[sh].start()
		sibling.start()
		later(time.Second)
		w.at[sh].reg.signHead(leaf(0, 10))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		if err := w.at[sh].node.AwaitPublished(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AwaitPublished() while no other province answers = %v, want a deadline", err)
		}
	})
}

// Another province's trust list names two of our nodes that no own list names. They admit each other,
// but neither speaks for the local province, so a push between them is refused and confirms nothing.
func TestUnlistedLocalNodesDoNotConfirm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		a := w.unlisted("a")
		b := w.unlisted("b")
		a.code = sh
		a.reg = w.at[sh].reg
		b.code = sh
		b.reg = w.at[sh].reg
		w.at[zj].addHost() // and never answers
		w.linkAll()
		w.names(sh, zj, a.id, b.id)
		a.start()
		b.start()
		later(time.Second)
		a.reg.signHead(leaf(0, 10))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		if err := a.node.AwaitPublished(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AwaitPublished() while no other province answers = %v, want a deadline", err)
		}

		if s := b.node.provinceStatus(zj, nil); s.RefusalCounts[trust.ForeignProvince] == 0 {
			t.Errorf("the second node refused no push: %+v", s)
		}
	})
}

// A peer id has several spellings, so the national list can name one peer for two provinces.
// Suspending one must not cut off the other.
func TestSuspensionSparesOtherEntryPeers(t *testing.T) {
	w := newWorld(t, sh, zj, gd)
	next := w.publishNational(func(l *national.List) {
		suspend(gd)(l)
		for i := range l.Provinces {
			if p := &l.Provinces[i]; p.Code == gd {
				p.Peers = append(p.Peers, national.Peer{ID: peer.ToCid(w.at[zj].id).String()})
			}
		}
	})

	if err := w.at[sh].reg.AcceptNationalLists(t.Context(), [][]byte{next}); err != nil {
		t.Fatal(err)
	}

	if !admission.DerivePeerSet(w.at[sh].reg.View(), sh, w.at[sh].id).IsPeerOf(w.at[zj].id, zj) {
		t.Error("the entry peer of an admitted province is rejected because a suspended province names it")
	}
}
