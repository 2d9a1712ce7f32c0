package consensus

import (
	"reflect"

	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A sender is the rule for who may send a request. It returns nil if the leader r may execute q,
// which a member forwarded with its client's access token. The leader does not trust that member: a
// lying one must gain nothing over an outside client.
type sender[Q any] func(r *Registry, token string, q Q) error

// anyMember needs no access token. The port has authenticated the member.
func anyMember[Q any](*Registry, string, Q) error { return nil }

// clusterOperator needs the access token of an operator.
func clusterOperator[Q any](r *Registry, token string, _ Q) error { return r.permit(token, "") }

func authorityOfEvents(r *Registry, token string, q leader.Events) error {
	return r.permitAuthority(token, q.Authority)
}

func authorityOfHeartbeat(r *Registry, token string, q statuslog.Heartbeat) error {
	return r.permitAuthority(token, q.Authority)
}

func proposingOfficer(r *Registry, token string, q state.OpenProposal) error {
	return r.permitOfficer(token, q.Authority, q.Officer)
}

func decidingOfficer(r *Registry, token string, q state.DecideProposal) error {
	return r.permitOfficer(token, q.Authority, q.Officer)
}

// confirmedByItsNode asks the named node whether the data directory is its own.
func confirmedByItsNode(r *Registry, _ string, q members.Register) error {
	return r.peers.Confirm(q.ID, q.Incarnation)
}

func (r *Registry) permit(token, authority string) error {
	if r.cfg.Permit == nil {
		return trust.Refuse(trust.BadToken, "%s accepts no forwarded requests that need an access token", r.cfg.NodeID)
	}

	if err := r.cfg.Permit(token, authority); err != nil {
		return trust.Refuse(
			trust.BadToken,
			"the leader %s does not accept the access token: %v; each node needs the same file of tokens",
			r.cfg.NodeID, err,
		)
	}

	return nil
}

// permitAuthority needs an access token of the authority. It rejects an empty authority, which
// Config.Permit takes for an operator.
func (r *Registry) permitAuthority(token, authority string) error {
	if authority == "" {
		return trust.Refuse(trust.Malformed, "the request names no authority")
	}

	return r.permit(token, authority)
}

// permitOfficer also needs the token to be the officer's. Otherwise a node with its own file of
// tokens could pass one person off as two.
func (r *Registry) permitOfficer(token, authority string, claimed state.Officer) error {
	if err := r.permitAuthority(token, authority); err != nil {
		return err
	}

	if r.cfg.OfficerOf == nil || !reflect.DeepEqual(r.cfg.OfficerOf(token), claimed) {
		return trust.Refuse(
			trust.BadToken,
			"the leader %s knows another owner of the access token; each node needs the same file of tokens",
			r.cfg.NodeID,
		)
	}

	return nil
}
