package replica

import (
	"context"
	"maps"

	"github.com/hutong-project/hutong/consensus/internal/generations"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

const callMaking = "making"

// An outcomeRequest asks for a node's outcome of a compaction.
type outcomeRequest struct {
	_     struct{} `cbor:",toarray"`
	Since uint64   // index of the entry with the statement
}

func (r *Replica) serveOutcome(_ context.Context, _ string, q outcomeRequest) (generations.Outcome, error) {
	return r.maker.Outcome(q.Since), nil
}

// MakeGenerations builds generations until ctx is done. generations.Leader describes propose and lock. An error means that the state of
// this node is unreliable.
func (r *Replica) MakeGenerations(
	ctx context.Context, propose func(context.Context, any) (state.Reply, error), lock func(context.Context, trust.Province) (func(), error),
) error {
	return r.life.CheckDisk(r.maker.Run(ctx, r.store, generations.Leader{Leads: r.Leads, Agreed: r.majorityAgrees, Propose: propose, Lock: lock}))
}

// majorityAgrees reports whether a majority of the voters has the same outcome as this node.
func (r *Replica) majorityAgrees(ctx context.Context, since uint64, own generations.Outcome) bool {
	voters := r.Voters()
	outcomes := transport.Poll(ctx, voters, func(ctx context.Context, id string) (generations.Outcome, error) {
		if id == r.cfg.NodeID {
			return own, nil
		}
		return transport.Ask[generations.Outcome](ctx, r.calls, id, callMaking, outcomeRequest{Since: since})
	})
	maps.DeleteFunc(outcomes, func(_ string, o generations.Outcome) bool { return o != own })
	return len(outcomes) >= Majority(voters)
}
