package adopt

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
)

// ClaimNote stores a note unless it has expired or has another value. The call is idempotent. It needs no access token, because
// questions of other provinces cause it. Refusals: Malformed, NotReady, state.Conflict.
func (c *Client) ClaimNote(ctx context.Context, key state.NoteKey, value []byte) error {
	return c.submitProposal(ctx, KindClaimNote, &state.ClaimNote{Key: key, Value: value})
}

// CountNotes adds one to each counter. A change of leader can make it count twice. Refusals: Malformed, NotReady.
func (c *Client) CountNotes(ctx context.Context, keys []state.NoteKey) error {
	return c.submitProposal(ctx, KindCountNotes, &state.CountNotes{Keys: keys})
}

func (in *Input) proposeNote(ctx context.Context, a *Adopter) (state.Reply, error) {
	claim, count := new(state.ClaimNote), new(state.CountNotes)
	command, now := any(claim), &claim.Now
	if in.Kind == KindCountNotes {
		command, now = count, &count.Now
	}
	if len(in.Raws[0]) > 2*state.MaxNoteBytes || transport.Unmarshal(in.Raws[0], command) != nil {
		return state.Reply{}, in.malformed()
	}
	*now = a.cfg.Now()
	return a.leader.Proposer.Commit(ctx, command)
}
