package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/adopt"
	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Call is the kind of call that carries a Request.
const Call = "forward"

// pollInterval is how often a request looks for a leader.
const pollInterval = 10 * time.Millisecond

// A Request asks the leader for one of Input, Directory, Position, Change and Events. If several are set, the first in this order applies.
type Request struct {
	_         struct{} `cbor:",toarray"`
	Input     *adopt.Input
	Position  bool // the commit index
	Authority string
	Events    []statuslog.Event
	Change    *members.Change
	Key       string // optional idempotency key of Events
	Directory *Directory
	Access    string // the access token that the client presented to the forwarding node
}

// statusWrite describes a request that may have to wait for admission on the leader.
func (q Request) statusWrite() (w backlog.Write, ok bool) {
	switch {
	case q.Input != nil && q.Input.Batch() != nil:
		return backlog.Signed(q.Input.Batch()), true
	case len(q.Events) > 0:
		return backlog.Unsigned(q.Authority, q.Events), true
	}
	return w, false
}

// A Directory identifies the data directory with which a node wants to participate.
type Directory struct {
	_           struct{} `cbor:",toarray"`
	ID          string
	Incarnation state.Incarnation
}

type accessKey struct{}

// WithAccess returns a context that carries the client's access token. Forwarded requests present it to the leader.
func WithAccess(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, accessKey{}, token)
}

type response struct {
	_     struct{} `cbor:",toarray"`
	Fault uint8
	Text  string
	Reply []byte
}

// Faults encode errors other than refusals. Only after faultUnknown may the request have taken effect.
const (
	faultNone     = 0
	faultNoLeader = 1
	faultBusy     = 2
	faultUnknown  = 3
	faultOther    = 4
)

// A Router submits requests to the leader, which may be this node. It is safe for concurrent use.
type Router struct {
	cfg     Config
	core    *replica.Replica
	execute func(context.Context, Request) (state.Reply, error)
	relay   *backlog.Relay
}

// NewRouter returns a Router that calls execute while this node is the leader.
func NewRouter(cfg Config, core *replica.Replica, execute func(context.Context, Request) (state.Reply, error)) *Router {
	return &Router{cfg, core, execute, backlog.NewRelay()}
}

// Submit has the leader execute q and waits until this node has applied it too, so that the caller reads its own write. It retries for
// Config.Timeout while there is no leader. After an unknown outcome it retries only idempotent requests. A rejection is an error.
func (r *Router) Submit(ctx context.Context, q Request) (state.Reply, error) {
	if err := replica.Outdated(r.core.Source().View()); err != nil {
		return state.Reply{}, err
	}
	q.Access, _ = ctx.Value(accessKey{}).(string)
	idempotent := q.Input != nil || q.Directory != nil || q.Position || q.Key != ""
	deadline := time.Now().Add(r.cfg.Timeout())
	var last error
	for {
		reply, err := r.submitOnce(ctx, q)
		if err == nil && conclusive(reply, last) {
			r.awaitApplied(ctx, reply.Index)
			return reply, reply.Err()
		}
		unknown := errors.Is(err, state.ErrUnknownOutcome)
		if unknown || last == nil {
			last = err
		}
		retry := errors.Is(err, state.ErrNoLeader) || unknown && idempotent
		if !retry || time.Now().After(deadline) || !r.core.Life().Sleep(ctx, pollInterval) {
			return reply, last
		}
	}
}

// conclusive reports whether a reply gives the outcome of a write whose earlier attempt failed with last. A leader that is not ready
// has not checked whether that attempt took effect.
func conclusive(reply state.Reply, last error) bool {
	return reply.Outcome != state.Refused || reply.Code != trust.NotReady || !errors.Is(last, state.ErrUnknownOutcome)
}

// awaitApplied only logs a timeout, because the write is committed.
func (r *Router) awaitApplied(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout())
	defer cancel()
	if err := r.core.Source().WaitApplied(ctx, index); err != nil {
		r.cfg.Logger.Warn("a write is committed but not yet applied on this node", "index", index, "error", err)
	}
}

func (r *Router) submitOnce(ctx context.Context, q Request) (state.Reply, error) {
	if err := r.core.Life().Usable(); err != nil {
		return state.Reply{}, err
	}
	id, _, leads := r.core.Leader()
	switch {
	case leads:
		return r.execute(ctx, q)
	case id == "" || id == r.cfg.NodeID:
		return state.Reply{}, state.ErrNoLeader
	}
	if w, ok := q.statusWrite(); ok {
		leave, err := r.relay.Enter(ctx, w)
		if err != nil {
			return state.Reply{}, err
		}
		defer leave()
	}
	return Send(ctx, r.core.Calls(), id, q)
}

// CatchUp retries until this node has applied the leader's commit index. It returns false if ctx is done or the node ends first.
func (r *Router) CatchUp(ctx context.Context) bool {
	for {
		attempt, cancel := context.WithTimeout(ctx, r.cfg.Timeout()+time.Second)
		reply, err := r.submitOnce(attempt, Request{Position: true})
		if err == nil {
			err = r.core.Source().WaitApplied(attempt, reply.Index)
		}
		cancel()
		if err == nil || !r.core.Life().Sleep(ctx, pollInterval) {
			return err == nil
		}
	}
}

// Send forwards q to the leader once.
func Send(ctx context.Context, link transport.Link, leader string, q Request) (state.Reply, error) {
	a, err := transport.Ask[response](ctx, link, leader, Call, q)
	switch _, refused := trust.AsRefusal(err); {
	case refused:
	case errors.Is(err, transport.ErrNotReached):
		err = fmt.Errorf("%w: %v", state.ErrNoLeader, err)
	case err != nil:
		err = fmt.Errorf("%w: %w", state.ErrUnknownOutcome, err)
	case a.Fault == faultNone:
		return state.DecodeReply(a.Reply)
	case a.Fault == faultNoLeader:
		err = fmt.Errorf("%w: %s says: %s", state.ErrNoLeader, leader, a.Text)
	case a.Fault == faultBusy:
		err = fmt.Errorf("%w: %s says: %s", state.ErrBusy, leader, a.Text)
	case a.Fault == faultOther:
		err = fmt.Errorf("forwarding a write to %s: %s", leader, a.Text)
	default:
		err = fmt.Errorf("%w: %s says: %s", state.ErrUnknownOutcome, leader, a.Text)
	}
	return state.Reply{}, err
}

// respond is the inverse of Send.
func respond(reply state.Reply, err error) (response, error) {
	switch _, refused := trust.AsRefusal(err); {
	case refused:
		return response{}, err
	case err == nil:
		return response{Reply: reply.Encode()}, nil
	case errors.Is(err, state.ErrUnknownOutcome):
		return response{Fault: faultUnknown, Text: err.Error()}, nil
	case errors.Is(err, state.ErrNoLeader), errors.Is(err, state.ErrClosed), errors.Is(err, state.ErrStopped):
		return response{Fault: faultNoLeader, Text: err.Error()}, nil
	case errors.Is(err, state.ErrBusy):
		return response{Fault: faultBusy, Text: err.Error()}, nil
	}
	return response{Fault: faultOther, Text: err.Error()}, nil
}
