package members

import (
	"context"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/transport"
)

// callElectable asks whether a node can open connections to a majority. With the argument false it
// does nothing.
const callElectable = "electable"

// isElectable reports whether a voter could win an election now. Only the leader may call it. With
// TLCP each new connection needs the key servers at both ends, so a cluster that works on its open
// connections may be unable to elect a leader. Without TLCP the method always returns true.
func (n *Network) isElectable(ctx context.Context, id string) bool {
	if n.cfg.TLCP == nil {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, 3*membershipCheckTimeout)
	defer cancel()

	electable, err := transport.Invoke[bool](ctx, n.replica.Endpoint(), id, callElectable, true)
	return err == nil && electable
}

func (n *Network) canReachMajority(ctx context.Context) bool {
	voters := n.replica.Voters()
	servers := n.Servers()
	responses := transport.Poll(
		ctx,
		replica.WithoutIDs(voters, n.cfg.NodeID),
		func(_ context.Context, id string) (handshakeResult, error) {
			s, _ := replica.FindServer(servers, id)
			_, _, res, err := n.dialAndHandshake(s.Address, purposeCheck, membershipCheckTimeout)
			return res, err
		},
	)

	return 1+len(responses) > len(voters)/2
}

// keepVoterConnectionsOpen keeps the connections for isElectable open, because a leader that has
// lost its key server cannot dial. It returns nil when ctx is done.
func (n *Network) keepVoterConnectionsOpen(ctx context.Context) error {
	for n.cfg.TLCP != nil && n.replica.Supervisor().Sleep(ctx, n.cfg.ElectionTimeout) {
		if n.replica.IsLeader() {
			transport.Poll(
				ctx,
				replica.WithoutIDs(n.replica.Voters(), n.cfg.NodeID),
				func(ctx context.Context, id string) (bool, error) {
					return transport.Invoke[bool](ctx, n.replica.Endpoint(), id, callElectable, false)
				},
			)
		}
	}

	return nil
}
