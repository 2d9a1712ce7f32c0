package accept

import (
	"context"
	"math"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// The requests in this file are commands without a signature. The leader checks their form and sets
// their time. The state machine decides the rest.

// ClaimTTLKey proposes to store a short-lived value.
func (v *Verifier) ClaimTTLKey(ctx context.Context, c state.ClaimTTLKey) (state.Reply, error) {
	if err := checkEncoding(c, 2*state.MaxTTLValueBytes); err != nil {
		return state.Reply{}, err
	}

	c.Now = v.cfg.Now()
	return v.cfg.Proposer.Commit(ctx, &c)
}

// IncrementCounters proposes to increment counters.
func (v *Verifier) IncrementCounters(ctx context.Context, c state.IncrementCounters) (state.Reply, error) {
	if err := checkEncoding(c, 2*state.MaxTTLValueBytes); err != nil {
		return state.Reply{}, err
	}

	c.Now = v.cfg.Now()
	return v.cfg.Proposer.Commit(ctx, &c)
}

// PutObjection proposes to store or delete an objection.
func (v *Verifier) PutObjection(ctx context.Context, c state.PutObjection) (state.Reply, error) {
	if err := checkEncoding(c, 2*state.MaxObjectionBytes); err != nil {
		return state.Reply{}, err
	}

	return v.cfg.Proposer.Commit(ctx, &c)
}

// PutSettings proposes to store province settings and removals.
func (v *Verifier) PutSettings(ctx context.Context, c state.PutSettings) (state.Reply, error) {
	if err := checkEncoding(c, math.MaxInt); err != nil { // Propose bounds every command
		return state.Reply{}, err
	}

	return v.cfg.Proposer.Commit(ctx, &c)
}

// OpenProposal proposes to store events for a second officer.
func (v *Verifier) OpenProposal(ctx context.Context, c state.OpenProposal) (state.Reply, error) {
	if err := checkProposal(c, c.Authority); err != nil {
		return state.Reply{}, err
	}

	c.Now = v.cfg.Now()
	return v.cfg.Proposer.Commit(ctx, &c)
}

// DecideProposal proposes an officer's decision.
func (v *Verifier) DecideProposal(ctx context.Context, c state.DecideProposal) (state.Reply, error) {
	if err := checkProposal(c, c.Authority); err != nil {
		return state.Reply{}, err
	}

	c.Now = v.cfg.Now()
	return v.cfg.Proposer.Commit(ctx, &c)
}

func checkProposal[C any](c C, authority string) error {
	if authority == "" {
		return trust.Refuse(trust.Malformed, "the request does not specify an authority")
	}

	return checkEncoding(c, math.MaxInt) // Propose bounds every command
}

// checkEncoding rejects a command of more than limit bytes, and one that other nodes could not
// decode, such as one with invalid UTF-8.
func checkEncoding[C any](c C, limit int) error {
	raw, err := transport.Marshal(c)
	if err != nil || len(raw) > limit || transport.Unmarshal(raw, new(C)) != nil {
		return trust.Refuse(trust.Malformed, "the request is malformed or too large")
	}

	return nil
}
