package consensus

import (
	"cmp"
	"context"
	"fmt"
	"reflect"

	"github.com/hutong-project/hutong/consensus/internal/adopt"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// Targets are the parts of the leader that execute requests.
type Targets struct {
	Clocks   *leader.Clocks
	Adopter  *adopt.Adopter
	Operator *leader.Operator
	Members  *members.Manager
	Peers    *members.Peers
}

// An Executor executes requests on the leader. It is safe for concurrent use.
type Executor struct {
	cfg  Config
	core *replica.Replica
	to   Targets
}

// NewExecutor returns an Executor and registers it for forwarded requests.
func NewExecutor(cfg Config, core *replica.Replica, to Targets) *Executor {
	e := &Executor{cfg, core, to}
	transport.Handle(core.Calls().Table(), Call, e.serve)
	return e
}

func (e *Executor) serve(ctx context.Context, _ string, q Request) (response, error) {
	if err := e.authorize(q); err != nil {
		return response{}, err
	}
	if err := e.core.Life().Usable(); err != nil {
		return respond(state.Reply{}, err)
	}
	if err := replica.Outdated(e.core.Source().View()); err != nil { // another node may lead soon
		return respond(state.Reply{}, fmt.Errorf("%w that accepts writes: %w", state.ErrNoLeader, err))
	}
	return respond(e.Execute(ctx, q))
}

// authorize checks a forwarded request. Its cases must have the same order as those of Execute: otherwise a request with two fields
// would be authorized as one and executed as the other.
func (e *Executor) authorize(q Request) error {
	switch {
	case q.Input != nil:
		authority, err := q.Input.Authority()
		if err != nil || authority == "" { // the adopter verifies its signatures
			return err
		}
		return cmp.Or(e.permit(q.Access, authority), e.checkOfficer(q.Access, q.Input.Officer()))
	case q.Directory != nil:
		return e.to.Peers.Confirm(q.Directory.ID, q.Directory.Incarnation)
	case q.Position, q.Change != nil && q.Change.Op == members.OpJoin: // a join carries its own token
		return nil
	case q.Change != nil:
		return e.permit(q.Access, "")
	case len(q.Events) > 0:
		return e.permit(q.Access, q.Authority)
	}
	return trust.Refuse(trust.Malformed, "the request is empty")
}

func (e *Executor) permit(token, authority string) error {
	if e.cfg.Permit == nil {
		return trust.Refuse(trust.BadToken, "%s accepts no forwarded requests that need an access token", e.cfg.NodeID)
	}
	if err := e.cfg.Permit(token, authority); err != nil {
		return trust.Refuse(trust.BadToken, "the leader %s does not accept the access token: %v; each node needs the same file of tokens", e.cfg.NodeID, err)
	}
	return nil
}

// checkOfficer keeps a node with its own file of tokens from passing one person off as two.
func (e *Executor) checkOfficer(token string, claimed *state.Officer) error {
	if claimed == nil || e.cfg.OfficerOf != nil && reflect.DeepEqual(e.cfg.OfficerOf(token), *claimed) {
		return nil
	}
	return trust.Refuse(trust.BadToken, "the leader %s knows another owner of the access token; each node needs the same file of tokens", e.cfg.NodeID)
}

// Execute executes a request that has been authorized.
func (e *Executor) Execute(ctx context.Context, q Request) (reply state.Reply, err error) {
	switch {
	case q.Input != nil:
		if err := e.to.Clocks.Check(ctx); err != nil { // signed times are judged by this clock
			return state.Refusal(err)
		}
		return e.to.Adopter.Take(ctx, q.Input)
	case q.Directory != nil:
		return reply, e.to.Members.Register(ctx, q.Directory.ID, q.Directory.Incarnation)
	case q.Position:
		if reply.Index, err = e.core.CommitIndex(ctx); err == nil {
			reply.Index, err = e.core.Log().LastApplicable(reply.Index, e.core.Source().View().Applied)
		}
		return reply, err
	case q.Change != nil:
		return state.Refusal(e.to.Members.Apply(ctx, *q.Change))
	}
	return e.to.Operator.Append(ctx, q.Authority, q.Key, q.Events)
}
