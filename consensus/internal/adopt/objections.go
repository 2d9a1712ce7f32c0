package adopt

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
)

// PutObjection stores or deletes an objection. The call is idempotent. It needs no access token, because questions of other provinces
// cause it. Refusals: Malformed, NotReady, state.Conflict, state.QuotaUsed.
func (c *Client) PutObjection(ctx context.Context, put *state.PutObjection) error {
	return c.submitProposal(ctx, KindObjection, put)
}

func (in *Input) proposeObjection(ctx context.Context, a *Adopter) (state.Reply, error) {
	put := new(state.PutObjection)
	if len(in.Raws[0]) > 2*state.MaxObjectionBytes || transport.Unmarshal(in.Raws[0], put) != nil {
		return state.Reply{}, in.malformed()
	}
	return a.leader.Proposer.Commit(ctx, put)
}
