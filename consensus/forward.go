package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// callForward is the kind of call that carries an envelope.
const callForward = "forward"

// This does not compile unless a call can carry the largest command and its framing.
const _ uint = transport.MaxRequest - (state.MaxCommandBytes + 1<<10)

// pollInterval is how often a request looks for a leader.
const pollInterval = 10 * time.Millisecond

// An envelope carries one request to the leader.
type envelope struct {
	_      struct{} `cbor:",toarray"`
	Number uint8    // of its row in requests
	Body   []byte
	Access string // the access token that the client presented to the forwarding node
}

type accessKey struct{}

// WithAccess returns a context that carries the client's access token. Forwarded requests present
// it to the leader.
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
	faultCounting = 5
)

// submit has the leader execute q and waits until this node has applied it too, so that the caller
// reads its own write. It retries for Config.Timeout while there is no leader. After an unknown
// outcome it retries only idempotent requests. A rejection is an error.
func (r *Registry) submit(ctx context.Context, q any) (state.Reply, error) {
	if err := replica.Outdated(r.View()); err != nil {
		return state.Reply{}, err
	}

	row, err := rowOf(q)
	if err != nil {
		return state.Reply{}, err
	}

	deadline := time.Now().Add(r.cfg.Timeout())
	var last error
	for {
		reply, err := r.submitOnce(ctx, row, q)
		if err == nil && conclusive(reply, last) {
			r.awaitApplied(ctx, reply.Index)
			return reply, reply.Err()
		}

		if errors.Is(err, state.ErrCounting) { // the caller must continue, whatever failed before
			return reply, err
		}

		unknown := errors.Is(err, state.ErrUnknownOutcome)
		if unknown || last == nil {
			last = err
		}

		retry := errors.Is(err, state.ErrNoLeader) || (unknown && row.idempotent(q))
		if !retry || time.Now().After(deadline) || !r.core.Supervisor().Sleep(ctx, pollInterval) {
			return reply, last
		}
	}
}

// write is submit for a caller that needs no reply.
func (r *Registry) write(ctx context.Context, q any) error {
	_, err := r.submit(ctx, q)
	return err
}

// conclusive reports whether a reply gives the outcome of a write whose earlier attempt failed with
// last. A leader that is not ready has not checked whether that attempt took effect.
func conclusive(reply state.Reply, last error) bool {
	return reply.Outcome != state.Refused || reply.Code != trust.NotReady || !errors.Is(last, state.ErrUnknownOutcome)
}

// awaitApplied only logs a timeout, because the write is committed.
func (r *Registry) awaitApplied(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout())
	defer cancel()
	if err := r.WaitApplied(ctx, index); err != nil {
		r.cfg.Logger.Warn("a write is committed but not yet applied on this node", "index", index, "error", err)
	}
}

func (r *Registry) submitOnce(ctx context.Context, row *request, q any) (state.Reply, error) {
	if err := r.core.Supervisor().Usable(); err != nil {
		return state.Reply{}, err
	}

	id, _, leads := r.core.Leader()
	switch {
	case leads:
		return row.execute(ctx, r, q)
	case id == "" || id == r.cfg.NodeID:
		return state.Reply{}, state.ErrNoLeader
	}

	if w, ok := statusWrite(q); ok {
		leave, err := r.relay.Enter(ctx, w)
		if err != nil {
			return state.Reply{}, err
		}
		defer leave()
	}

	return send(ctx, r.core.Calls(), id, row, q)
}

// statusWrite describes a request that may have to wait for admission on the leader.
func statusWrite(q any) (w backlog.Write, ok bool) {
	switch q := q.(type) {
	case accept.Batch:
		return backlog.Signed(q.Parsed()), true
	case leader.Events:
		return backlog.Unsigned(q.Authority, q.Events), true
	}

	return w, false
}

// catchUp retries until this node has applied the leader's commit index. It returns false if ctx is
// done or the node ends first.
func (r *Registry) catchUp(ctx context.Context) bool {
	row, _ := rowOf(commitIndex{})
	for {
		attempt, cancel := context.WithTimeout(ctx, r.cfg.Timeout()+time.Second)
		reply, err := r.submitOnce(attempt, row, commitIndex{})
		if err == nil {
			err = r.WaitApplied(attempt, reply.Index)
		}

		cancel()
		if err == nil || !r.core.Supervisor().Sleep(ctx, pollInterval) {
			return err == nil
		}
	}
}

// send forwards q to the leader once, with the access token of ctx.
func send(ctx context.Context, link transport.Link, to string, row *request, q any) (state.Reply, error) {
	body, err := transport.Marshal(q)
	if err != nil {
		return state.Reply{}, err
	}

	token, _ := ctx.Value(accessKey{}).(string)
	a, err := transport.Ask[response](ctx, link, to, callForward, envelope{
		Number: row.number,
		Body:   body,
		Access: token,
	})
	switch _, refused := trust.AsRefusal(err); {
	case refused:
	case errors.Is(err, transport.ErrNotReached):
		err = fmt.Errorf("%w: %v", state.ErrNoLeader, err)
	case err != nil:
		err = fmt.Errorf("%w: %w", state.ErrUnknownOutcome, err)
	case a.Fault == faultNone:
		return state.DecodeReply(a.Reply)
	case a.Fault == faultNoLeader:
		err = fmt.Errorf("%w: %s says: %s", state.ErrNoLeader, to, a.Text)
	case a.Fault == faultBusy:
		err = fmt.Errorf("%w: %s says: %s", state.ErrBusy, to, a.Text)
	case a.Fault == faultCounting:
		err = state.ErrCounting
	case a.Fault == faultOther:
		err = fmt.Errorf("forwarding a write to %s: %s", to, a.Text)
	default:
		err = fmt.Errorf("%w: %s says: %s", state.ErrUnknownOutcome, to, a.Text)
	}

	return state.Reply{}, err
}

// serve authorizes and executes a forwarded request. One row decides both, and both see the same
// decoded value.
func (r *Registry) serve(ctx context.Context, _ string, e envelope) (response, error) {
	row, err := rowNumbered(e.Number)
	if err != nil {
		return response{}, err
	}

	q, err := row.decode(e.Body)
	if err != nil {
		return response{}, trust.Refuse(trust.Malformed, "a call %q: %v", callForward, err)
	}

	if err := row.authorize(r, e.Access, q); err != nil {
		return response{}, err
	}

	if err := r.core.Supervisor().Usable(); err != nil {
		return respond(state.Reply{}, err)
	}

	if err := replica.Outdated(r.View()); err != nil { // another node may lead soon
		return respond(state.Reply{}, fmt.Errorf("%w that accepts writes: %w", state.ErrNoLeader, err))
	}

	return respond(row.execute(ctx, r, q))
}

// respond is the inverse of send.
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
	case errors.Is(err, state.ErrCounting):
		return response{Fault: faultCounting, Text: err.Error()}, nil
	case errors.Is(err, state.ErrBusy):
		return response{Fault: faultBusy, Text: err.Error()}, nil
	}

	return response{Fault: faultOther, Text: err.Error()}, nil
}
