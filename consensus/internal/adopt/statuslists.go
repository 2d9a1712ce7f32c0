package adopt

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// StatusListAt returns the request for a status list that was fetched from address. Refusals: those of tokenstatus.Parse, and
// Contradiction if the list names another address.
func StatusListAt(code trust.Province, address string, raw []byte) (StatusList, error) {
	token, err := tokenstatus.Parse(raw)
	if err == nil && token.Address != address {
		err = trust.Refuse(trust.Contradiction, "the status list at %s says that it is %s", address, token.Address)
	}
	return StatusList{Province: code, Raw: raw}, err
}

// AdoptStatusList verifies a status list and proposes to store it under the address that it names.
func (a *Adopter) AdoptStatusList(ctx context.Context, q StatusList) (state.Reply, error) {
	token, err := tokenstatus.Parse(q.Raw)
	if err != nil {
		return state.Reply{}, err
	}
	return a.cfg.Proposer.Write(ctx, func(d *state.Reading) (any, error) { return a.newStatusList(d, q.Province, token, q.Raw) })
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
		reply, err := a.cfg.Proposer.Write(ctx, unnamedStatusList)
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
