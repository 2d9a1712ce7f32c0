package members

import (
	"context"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/transport"
)

// callElectable asks whether a node can open connections to a majority. With the argument false it
// does nothing.
const callElectable = "electable"

// electable reports whether a voter could win an election now. Only the leader may call it. With
// TLCP each new connection needs the key servers at both ends, so a cluster that works on its open
// connections may be unable to elect. Without TLCP it returns true.
func (n *Peers) electable(ctx context.Context, id string) bool {
	if n.cfg.TLCP == nil {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, 3*checkTimeout)
	defer cancel()

	electable, err := transport.Ask[bool](ctx, n.core.Calls(), id, callElectable, true)
	return err == nil && electable
}

func (n *Peers) reachesMajority(ctx context.Context) bool {
	voters := n.core.Voters()
	servers := n.Servers()
	reached := transport.Poll(
		ctx,
		replica.Without(voters, n.cfg.NodeID),
		func(_ context.Context, id string) (result, error) {
			s, _ := replica.Find(servers, id)
			_, _, res, err := n.dial(s.Address, forCheck, checkTimeout)
			return res, err
		},
	)

	return 1+len(reached) > len(voters)/2
}

// stayConnected keeps the connections for electable open, because a leader that has lost its key
// server cannot dial. It returns nil when ctx is done.
func (n *Peers) stayConnected(ctx context.Context) error {
	for n.cfg.TLCP != nil && n.core.Supervisor().Sleep(ctx, n.cfg.ElectionTimeout) {
		if n.core.Leads() {
			transport.Poll(
				ctx,
				replica.Without(n.core.Voters(), n.cfg.NodeID),
				func(ctx context.Context, id string) (bool, error) {
					return transport.Ask[bool](ctx, n.core.Calls(), id, callElectable, false)
				},
			)
		}
	}

	return nil
}
