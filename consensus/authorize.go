package consensus

import (
	"context"
	"reflect"
	"strings"

	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An authorizer decides who may send a request. It returns nil if the leader r may execute req,
// which a member forwarded with its client's access token. The leader does not trust that member: a
// dishonest member must have no advantage over an outside client.
type authorizer[Q any] func(r *Registry, token string, req Q) error

// allowAnyMember requires no access token. The port has already authenticated the member.
func allowAnyMember[Q any](*Registry, string, Q) error { return nil }

// requireOperator requires the access token of an operator.
func requireOperator[Q any](r *Registry, token string, _ Q) error { return r.checkToken(token, "") }

func authorizeEvents(r *Registry, token string, req leader.EventsRequest) error {
	return r.checkAuthorityToken(token, req.Authority)
}

func authorizeHeartbeat(r *Registry, token string, req statuslog.Heartbeat) error {
	return r.checkAuthorityToken(token, req.Authority)
}

func authorizeProposal(r *Registry, token string, req state.OpenProposal) error {
	return r.checkOfficerToken(token, req.Authority, req.Officer)
}

func authorizeDecision(r *Registry, token string, req state.DecideProposal) error {
	return r.checkOfficerToken(token, req.Authority, req.Officer)
}

// authorizeRegistration asks the named node whether the data directory is its own.
func authorizeRegistration(r *Registry, _ string, req members.RegisterDataDirRequest) error {
	return r.network.ConfirmIncarnation(req.ID, req.Incarnation)
}

func (r *Registry) checkToken(token, authority string) error {
	if r.cfg.Authorize == nil {
		return trust.Refuse(trust.BadToken, "%s does not accept forwarded requests that require an access token",
			r.cfg.NodeID)
	}

	if err := r.cfg.Authorize(token, authority); err != nil {
		return trust.Refuse(trust.BadToken,
			"the leader %s does not accept the access token: %v; all nodes must have the same token file",
			r.cfg.NodeID, err)
	}

	return nil
}

// checkAuthorityToken requires an access token of the authority. It rejects an empty authority,
// which Config.Authorize would interpret as an operator.
func (r *Registry) checkAuthorityToken(token, authority string) error {
	if authority == "" {
		return trust.Refuse(trust.Malformed, "the request does not specify an authority")
	}

	return r.checkToken(token, authority)
}

// checkOfficerToken is like checkAuthorityToken, but also requires the token to belong to the
// officer. Otherwise a node with its own token file could pass one person off as two.
func (r *Registry) checkOfficerToken(token, authority string, claimedOfficer state.Officer) error {
	if err := r.checkAuthorityToken(token, authority); err != nil {
		return err
	}

	if r.cfg.OfficerOf == nil || !reflect.DeepEqual(r.cfg.OfficerOf(token), claimedOfficer) {
		return trust.Refuse(trust.BadToken,
			"the access token has a different owner on the leader %s; all nodes must have the same token file",
			r.cfg.NodeID)
	}

	return nil
}

// submitterOf returns the owner of the access token in ctx, or the zero value. The leader looks the
// owner up itself, so a forwarding node cannot choose the name.
func (r *Registry) submitterOf(ctx context.Context) state.Submitter {
	token := accessTokenOf(ctx)
	if token == "" || r.cfg.OfficerOf == nil {
		return state.Submitter{}
	}

	// No node could decode a command with invalid UTF-8.
	officer := r.cfg.OfficerOf(token)
	return state.Submitter{Name: strings.ToValidUTF8(officer.Name, "\uFFFD"), IsMachine: officer.IsMachine}
}
