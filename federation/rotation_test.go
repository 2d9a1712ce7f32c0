package federation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// While the trust list names a node's old and new peer key, other provinces serve both. Afterwards
// they reject the old one.
func TestPeerKeyIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		oldPeer := w.addUnlistedHost("old")
		newPeer := w.addUnlistedHost("fresh")
		for _, c := range []*cluster{oldPeer, newPeer} {
			// the same node, hence the same address
			c.code = shanghai
			c.reg = w.at[shanghai].reg
			c.addr = "/ip4/10.9.9.9/tcp/4001"
		}

		w.addAndLinkHosts()
		w.at[shanghai].start()
		w.at[zhejiang].start()
		leader := w.at[shanghai].node
		assertServedOnlyByZhejiang := func(c *cluster) {
			t.Helper()
			isServedBy := func(from *cluster) bool {
				_, err := c.node.exchanger.exchangeWith(t.Context(), from.id)
				return err == nil
			}
			if isServedBy(w.at[shanghai]) {
				t.Errorf("%s is served by its own cluster over libp2p", c.id)
			}

			if !isServedBy(w.at[zhejiang]) {
				t.Errorf("%s is not served by %s", c.id, zhejiang)
			}
		}

		publishPeers := func(ids ...peer.ID) {
			w.at[shanghai].reg.signNextList(func(l *list.List) {
				l.Peers = nil
				for _, id := range ids {
					l.Peers = append(l.Peers, national.Peer{ID: id.String(), Addrs: []string{oldPeer.addr}})
				}
			})

			w.at[shanghai].reg.appendAndSignHead()
			advanceClock(2 * time.Second)
			w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		}

		publishPeers(oldPeer.id)
		oldPeer.start()
		advanceClock(time.Second)
		assertServedOnlyByZhejiang(oldPeer)

		publishPeers(oldPeer.id, newPeer.id)
		assertServedOnlyByZhejiang(oldPeer)
		oldPeer.close() // the node is stopped and started with its new key
		newPeer.start()
		advanceClock(time.Second)
		assertServedOnlyByZhejiang(newPeer)

		publishPeers(newPeer.id)
		assertServedOnlyByZhejiang(newPeer)
		if a := leader.net.AdmittedSet(); a.Peers[oldPeer.id] != nil {
			t.Error("the old peer is still admitted by its own cluster")
		}

		if w.at[zhejiang].node.net.AdmittedSet().Peers[oldPeer.id] != nil {
			t.Errorf("the old peer is still admitted by %s", zhejiang)
		}
	})
}
