package adopt

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// OpenProposal stores events until a second officer decides on them. The leader sets q.Now. The call is idempotent.
// Refusals: Malformed, TooLarge, NotReady, state.Conflict.
func (c *Client) OpenProposal(ctx context.Context, q *state.OpenProposal) error {
	return c.submitProposal(ctx, KindOpenProposal, q)
}

// DecideProposal approves or rejects a proposal. The leader sets q.Now. The call is idempotent.
// Refusals: NotReady, state.Conflict, state.SameOfficer.
func (c *Client) DecideProposal(ctx context.Context, q *state.DecideProposal) error {
	return c.submitProposal(ctx, KindDecideProposal, q)
}

func (c *Client) submitProposal(ctx context.Context, kind Kind, command any) error {
	raw, err := transport.Marshal(command)
	if err == nil {
		_, err = c.submit(ctx, Input{Kind: kind, Raws: [][]byte{raw}})
	}
	return err
}

func (in *Input) isProposal() bool {
	return in.Kind == KindOpenProposal || in.Kind == KindDecideProposal
}

// readProposal returns the input's command, dated now, and its authority. It rejects an empty authority, which would need no token.
func (in *Input) readProposal(now trust.Time) (command any, authority string, err error) {
	switch {
	case len(in.Raws) != 1:
	case in.Kind == KindOpenProposal:
		c := new(state.OpenProposal)
		err = transport.Unmarshal(in.Raws[0], c)
		c.Now, command, authority = now, c, c.Authority
	default:
		c := new(state.DecideProposal)
		err = transport.Unmarshal(in.Raws[0], c)
		c.Now, command, authority = now, c, c.Authority
	}
	if err != nil || authority == "" {
		return nil, "", in.malformed()
	}
	return command, authority, nil
}

// Officer returns the officer in whose name the input opens or decides a proposal, or nil.
func (in *Input) Officer() *state.Officer {
	if !in.isProposal() {
		return nil
	}
	switch command, _, _ := in.readProposal(0); c := command.(type) {
	case *state.OpenProposal:
		return &c.Officer
	case *state.DecideProposal:
		return &c.Officer
	}
	return nil
}

func (a *Adopter) takeProposal(ctx context.Context, in *Input) (state.Reply, error) {
	command, _, err := in.readProposal(a.cfg.Now())
	if err != nil {
		return state.Reply{}, err
	}
	return a.leader.Proposer.Commit(ctx, command)
}
