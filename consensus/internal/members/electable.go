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
func (p *Peers) isElectable(ctx context.Context, id string) bool {
	if p.cfg.TLCP == nil {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, 3*checkTimeout)
	defer cancel()

	electable, err := transport.Invoke[bool](ctx, p.replica.Endpoint(), id, callElectable, true)
	return err == nil && electable
}

func (p *Peers) canReachMajority(ctx context.Context) bool {
	voters := p.replica.Voters()
	servers := p.Servers()
	responses := transport.Poll(
		ctx,
		replica.Without(voters, p.cfg.NodeID),
		func(_ context.Context, id string) (handshakeResult, error) {
			s, _ := replica.FindServer(servers, id)
			_, _, res, err := p.dial(s.Address, purposeCheck, checkTimeout)
			return res, err
		},
	)

	return 1+len(responses) > len(voters)/2
}

// stayConnected keeps the connections for isElectable open, because a leader that has lost its key
// server cannot dial. It returns nil when ctx is done.
func (p *Peers) stayConnected(ctx context.Context) error {
	for p.cfg.TLCP != nil && p.replica.Supervisor().Sleep(ctx, p.cfg.ElectionTimeout) {
		if p.replica.IsLeader() {
			transport.Poll(
				ctx,
				replica.Without(p.replica.Voters(), p.cfg.NodeID),
				func(ctx context.Context, id string) (bool, error) {
					return transport.Invoke[bool](ctx, p.replica.Endpoint(), id, callElectable, false)
				},
			)
		}
	}

	return nil
}
