package federation

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// While the trust list names a node's old and new peer key, other provinces serve both. Afterwards
// they reject the old one.
func TestPeerKeyIsReplaced(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		old := w.unlisted("old")
		fresh := w.unlisted("fresh")
		for _, c := range []*cluster{old, fresh} {
			// the same node, hence the same address
			c.code = sh
			c.reg = w.at[sh].reg
			c.addr = "/ip4/10.9.9.9/tcp/4001"
		}

		for _, code := range w.order {
			w.at[code].addHost()
		}

		w.linkAll()
		w.at[sh].start()
		w.at[zj].start()
		leader := w.at[sh].node
		does := func(c *cluster, want bool) {
			t.Helper()
			served := func(from *cluster) bool {
				_, err := c.node.exchanger.exchangeWith(t.Context(), from.id)
				return err == nil
			}
			if served(w.at[sh]) {
				t.Errorf("%s is served by its own cluster over libp2p", c.id)
			}

			if got := served(w.at[zj]); got != want {
				t.Errorf("%s is served by %s = %v, want %v", c.id, zj, got, want)
			}
		}

		names := func(ids ...peer.ID) {
			w.at[sh].reg.setList(func(l *list.List) {
				l.Peers = nil
				for _, id := range ids {
					l.Peers = append(l.Peers, national.Peer{ID: id.String(), Addrs: []string{old.addr}})
				}
			})

			w.at[sh].reg.signHead()
			later(2 * time.Second)
			w.holds(zj, sh)
		}

		names(old.id)
		old.start()
		later(time.Second)
		does(old, true)

		names(old.id, fresh.id)
		does(old, true)
		old.close() // the node is stopped and started with its new key
		fresh.start()
		later(time.Second)
		does(fresh, true)

		names(fresh.id)
		does(fresh, true)
		if a := leader.net.AdmittedSet(); a.Peers[old.id] != nil {
			t.Error("the old peer is still admitted by its own cluster")
		}

		if w.at[zj].node.net.AdmittedSet().Peers[old.id] != nil {
			t.Errorf("the old peer is still admitted by %s", zj)
		}
	})
}
