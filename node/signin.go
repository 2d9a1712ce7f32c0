package node

import (
	"context"
	"sync"

	"github.com/hutong-project/hutong/node/session"
)

// clusterKey derives a key from the first head key, which all nodes of the cluster hold.
func (s *startup) clusterKey(purpose string) session.Key {
	return s.keys.head[0].DeriveKey("hutong/v1/" + purpose + "/" + s.cfg.Province)
}

func (s *startup) openSessions() error {
	c := session.Config{Key: s.clusterKey("session"), Tokens: s.tokens, Announce: s.announceSignOut, Clock: s.clock}
	s.cluster.sessions = session.New(c)
	return nil
}

// announceSignOut tells the other members, and waits for at most callTimeout.
func (n *Node) announceSignOut(ctx context.Context, out session.SignOut) {
	var group sync.WaitGroup
	for _, id := range n.cluster.Others() {
		group.Go(func() {
			if _, err := call[bool](ctx, &n.cluster, id, callSignOut, out); err != nil {
				n.log.Warn("announcing a sign-out", "to", id, "error", err)
			}
		})
	}
	group.Wait()
}

func (c *cluster) serveSignOut(_ context.Context, out session.SignOut) (bool, error) {
	c.sessions.Record(out)
	return true, nil
}
