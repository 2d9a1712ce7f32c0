//go:build integration

package consensus

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// gatedKey signs once its gate returns nil.
type gatedKey struct {
	sm2sig.Remote
	key  *sm2sig.PrivateKey
	gate func() error
}

func (k gatedKey) Sign(message []byte) ([]byte, error) {
	if err := k.gate(); err != nil {
		return nil, err
	}

	return k.key.SignRaw(message)
}

func newGatedKey(key *sm2sig.PrivateKey, gate func() error) *sm2sig.PrivateKey {
	return sm2sig.NewRemote(key.Public(), gatedKey{key: key, gate: gate})
}

func (c *cluster) waitForHead(p trust.Province, sequence uint64) {
	c.t.Helper()
	c.waitFor("a head of "+string(p), func() bool {
		p := c.leader().View().Provinces[p]
		return p != nil && p.Head != nil && p.Head.Sequence >= sequence
	})
}

// Leadership moves to the only node that can reach its key server. If no node can, handovers are
// rate-limited.
func TestLeadershipFindsAKeyServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasKeyServer sync.Map
		c := startCluster(t, 3, func(cfg *Config) {
			id := cfg.NodeID

			// Signing fails unless the node is in hasKeyServer.
			cfg.HeadKeys[0] = newGatedKey(cfg.HeadKeys[0], func() error {
				if _, ok := hasKeyServer.Load(id); !ok {
					return sm2sig.ErrUnavailable
				}

				return nil
			})
		})

		c.publishInitialLists()
		time.Sleep(5 * time.Minute) // in the bubble
		if term := c.leader().replica.Raft().CurrentTerm(); term > 25 {
			t.Errorf("term %d after five minutes without any key server, want about three a minute", term)
		}

		var sequence uint64
		for _, i := range []int{2, 1, 0} { // against the direction of the handovers
			hasKeyServer.Clear()
			hasKeyServer.Store(c.nodes[i].id, true)
			c.waitFor("the node with a key server leads", func() bool { return c.leader() == c.nodes[i] })
			c.waitForHead(local, sequence+1)
			sequence = c.leader().View().Provinces[local].Head.Sequence
		}

		c.assertHeadsConsistent()
	})
}
