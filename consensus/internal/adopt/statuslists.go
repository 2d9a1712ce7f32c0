package adopt

import (
	"context"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// AdoptStatusList stores a copy of the status list that a province's trust list names at address. It is idempotent. Refusals: those of
// tokenstatus.Parse and registry.Province.CheckStatusList, Contradiction (the list names another address), FromFuture, Expired,
// Rollback (older than the stored copy), Equivocation (same iat, different content; only a stricter list replaces the stored one).
func (c *Client) AdoptStatusList(ctx context.Context, code trust.Province, address string, raw []byte) error {
	token, err := tokenstatus.Parse(raw)
	if err == nil && token.Address != address {
		err = trust.Refuse(trust.Contradiction, "the status list at %s says that it is %s", address, token.Address)
	}
	if err == nil {
		_, err = c.submit(ctx, Input{Kind: KindStatusList, Raws: [][]byte{[]byte(code), raw}})
	}
	if err != nil {
		return fmt.Errorf("adopting a status list of %s: %w", code, err)
	}
	return nil
}

// adoptStatusList is the leader's side of AdoptStatusList. It stores the list under the address that the list names.
func (a *Adopter) adoptStatusList(ctx context.Context, code trust.Province, raw []byte) (state.Reply, error) {
	token, err := tokenstatus.Parse(raw)
	if err != nil {
		return state.Reply{}, err
	}
	return a.leader.Proposer.Write(ctx, func(d *state.Reading) (any, error) { return a.newStatusList(d, code, token, raw) })
}

func (a *Adopter) newStatusList(d *state.Reading, code trust.Province, token *tokenstatus.Token, raw []byte) (any, error) {
	_, p, err := d.View.Member(code)
	if err != nil {
		return nil, err
	}
	if err := p.CheckStatusList(token); err != nil {
		return nil, err
	}
	if err := token.CheckTime(a.cfg.Now(), d.View.National.Policy.Skew); err != nil {
		return nil, err
	}
	held, err := state.StatusListAt(d.Store(), code, token.Address)
	if err != nil {
		return nil, err
	}
	if held.Raw != nil {
		if before := p.ReadStatusList(held.Raw); before != nil {
			if newer, err := token.Replaces(&before.List); !newer {
				return nil, err
			}
		}
	}
	return &state.KeepStatusList{Province: code, List: p.List.Digest, Address: token.Address, Before: held.Digest, Digest: sm3.Sum(raw), Raw: raw}, nil
}

// DropStatusLists deletes the copies of status lists that no trust list names any longer. Only the leader may call it.
func (a *Adopter) DropStatusLists(ctx context.Context) error {
	for {
		reply, err := a.leader.Proposer.Write(ctx, unnamedStatusList)
		if err != nil || reply.Index == 0 {
			return err
		}
	}
}

// unnamedStatusList returns the command that deletes one such copy, or nil.
func unnamedStatusList(d *state.Reading) (any, error) {
	for _, code := range d.View.Codes() {
		p := d.View.Provinces[code]
		addresses, err := state.StatusListAddresses(d.Store(), code)
		if err != nil {
			return nil, err
		}
		for _, address := range addresses {
			if p.List == nil || slices.Contains(p.StatusLists(), address) {
				continue
			}
			held, err := state.StatusListAt(d.Store(), code, address)
			return &state.KeepStatusList{Province: code, List: p.List.Digest, Address: address, Before: held.Digest}, err
		}
	}
	return nil, nil
}
