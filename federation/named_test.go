package federation

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// storeListWithPeers stores at c a trust list of a province that names the given peers.
func (c *cluster) storeListWithPeers(province trust.Province, ids ...peer.ID) {
	l := list.List{Version: 1, Province: province, Epoch: 1, Number: 1, Issued: 1, NextUpdate: 2}
	for _, id := range ids {
		l.Peers = append(l.Peers, national.Peer{ID: id.String()})
	}

	doc := must(list.Read(must(l.Sign(keyNamed(string(province) + " list")))))
	c.reg.editProvince(province, func(p *registry.Province) { p.List = (&list.Evaluated{Document: doc}).ToIndexed() })
}

func peerIDOf(name string) peer.ID { return must(peer.IDFromPublicKey(identityOf(name).GetPublic())) }

// A peer's traffic is charged to an account. Zhejiang (330000) lists two nodes of Guangdong
// (440000) in its trust list. The one that the national list names (an entry peer) stays on
// Guangdong's account. The other gets a joint account, so it spends neither province's budget.
func TestNamingAnothersNodeTakesNothing(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang, guangdong, sichuan)
	w.at[shanghai].storeListWithPeers(zhejiang, peerIDOf("of zj"), peerIDOf("of gd"), w.at[guangdong].id)
	w.at[shanghai].storeListWithPeers(guangdong, peerIDOf("of gd"), peerIDOf("also of gd"))
	a := admission.DerivePeerSet(w.at[shanghai].reg.View(), shanghai, w.at[shanghai].id)
	for _, test := range []struct {
		who  string
		id   peer.ID
		want admission.Account
	}{
		{"an entry peer", w.at[zhejiang].id, "330000"},
		{"an entry peer that another province names, too", w.at[guangdong].id, "440000"},
		{"a node of one trust list", peerIDOf("of zj"), "330000"},
		{"a node that a province with a lower code names, too", peerIDOf("of gd"), "330000+440000"},
		{"another node of that province", peerIDOf("also of gd"), "440000"},
	} {
		if got := a.Peers[test.id].Account; got != test.want {
			t.Errorf("account of %s = %s, want %s", test.who, got, test.want)
		}
	}

	if !a.IsPeerOf(peerIDOf("of gd"), guangdong) {
		t.Error("a node that two provinces name does not speak for its own")
	}
}

// A trust list with revoked keys admits no peers.
func TestListWithRevokedKeysAdmitsNobody(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang)
	w.at[shanghai].storeListWithPeers(shanghai, peerIDOf("of sh"))
	w.at[shanghai].storeListWithPeers(zhejiang, peerIDOf("of an attacker"))
	isAdmitted := func(id peer.ID) bool {
		return admission.DerivePeerSet(w.at[shanghai].reg.View(), shanghai, w.at[shanghai].id).Peers[id] != nil
	}
	if !isAdmitted(peerIDOf("of an attacker")) {
		t.Fatal("a node of a trust list is not admitted")
	}

	for _, code := range w.provinces {
		w.at[shanghai].reg.editProvince(code, func(p *registry.Province) {
			raw := must(p.List.LoadAll().List.Sign(keyNamed("a key that is listed no longer")))
			p.List = (&list.Evaluated{Document: must(list.Read(raw))}).ToIndexed()
		})
	}

	for _, test := range []struct {
		who  string
		id   peer.ID
		want bool
	}{
		{"a node of the disowned list", peerIDOf("of an attacker"), false},
		{"the province's entry peer", w.at[zhejiang].id, true},
		{"a node of the local disowned list", peerIDOf("of sh"), false},
	} {
		if got := isAdmitted(test.id); got != test.want {
			t.Errorf("%s is admitted = %v, want %v", test.who, got, test.want)
		}
	}
}

// Another province's trust list names one of our nodes. That node must not confirm publication.
func TestLocalNodeIsNotAnotherProvince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		sibling := w.addUnlistedHost("sibling")
		sibling.code = shanghai
		sibling.reg = w.at[shanghai].reg
		w.at[shanghai].addHost()
		w.at[zhejiang].addHost() // and never answers
		w.linkAll()
		w.at[shanghai].storeListWithPeers(zhejiang, sibling.id)
		w.at[shanghai].storeListWithPeers(shanghai, sibling.id)
		w.at[shanghai].start()
		sibling.start()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		if err := w.at[shanghai].node.AwaitPublished(ctx, oneLeaf); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AwaitPublished() while no other province answers = %v, want a deadline", err)
		}
	})
}

// Two local nodes are named only by another province's trust list. They admit each other, but not
// as peers of the local province, so a push between them is refused and confirms nothing.
func TestUnlistedLocalNodesDoNotConfirm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		a := w.addUnlistedHost("a")
		b := w.addUnlistedHost("b")
		a.code = shanghai
		a.reg = w.at[shanghai].reg
		b.code = shanghai
		b.reg = w.at[shanghai].reg
		w.at[zhejiang].addHost() // and never answers
		w.linkAll()
		w.at[shanghai].storeListWithPeers(zhejiang, a.id, b.id)
		a.start()
		b.start()
		advanceClock(time.Second)
		a.reg.appendAndSignHead(smallLeafAt(0))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		if err := a.node.AwaitPublished(ctx, oneLeaf); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AwaitPublished() while no other province answers = %v, want a deadline", err)
		}

		if s := b.node.provinceStatus(zhejiang, nil); s.RefusalCounts[trust.ForeignProvince] == 0 {
			t.Errorf("the second node refused no push: %+v", s)
		}
	})
}

// A peer id has several spellings, so the national list can name one peer for two provinces.
// Suspending one must not cut off the other.
func TestSuspensionSparesOtherEntryPeers(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang, guangdong)
	next := w.signNextNational(func(l *national.List) {
		suspend(guangdong)(l)
		for i := range l.Provinces {
			if p := &l.Provinces[i]; p.Code == guangdong {
				p.Peers = append(p.Peers, national.Peer{ID: peer.ToCid(w.at[zhejiang].id).String()})
			}
		}
	})

	if err := w.at[shanghai].reg.AcceptNationalLists(t.Context(), [][]byte{next}); err != nil {
		t.Fatal(err)
	}

	admitted := admission.DerivePeerSet(w.at[shanghai].reg.View(), shanghai, w.at[shanghai].id)
	if !admitted.IsPeerOf(w.at[zhejiang].id, zhejiang) {
		t.Error("the entry peer of an admitted province is rejected because a suspended province names it")
	}
}
