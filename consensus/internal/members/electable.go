package members

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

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

	conn := n.electableConn(id)
	if conn.Acquire(ctx, 1) != nil {
		return false
	}

	defer conn.Release(1)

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

// electableConn returns the semaphore that a call of the kind callElectable to a member must hold. A
// second concurrent call would need a new connection.
func (n *Network) electableConn(id string) *semaphore.Weighted {
	conn, _ := n.electableConns.LoadOrStore(id, semaphore.NewWeighted(1))
	return conn.(*semaphore.Weighted)
}

// keepVoterConnectionsOpen keeps the connections for isElectable open, because a leader that has
// lost its key server cannot dial. Every voter does so, since that can happen right after its
// election. It returns nil when ctx is done.
func (n *Network) keepVoterConnectionsOpen(ctx context.Context) error {
	var calls sync.WaitGroup
	defer calls.Wait()

	for n.cfg.TLCP != nil && n.replica.Supervisor().Sleep(ctx, n.cfg.ElectionTimeout) {
		voters := n.replica.Voters()
		if !slices.Contains(voters, n.cfg.NodeID) {
			continue
		}

		for _, id := range replica.WithoutIDs(voters, n.cfg.NodeID) {
			conn := n.electableConn(id)
			if !conn.TryAcquire(1) {
				continue
			}

			// The call has no short timeout, because cancelling it would close the connection.
			calls.Go(func() {
				defer conn.Release(1)
				_, _ = transport.Invoke[bool](ctx, n.replica.Endpoint(), id, callElectable, false)
			})
		}
	}

	return nil
}
