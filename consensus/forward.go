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

// callForward is the kind of call that carries a forwardRequest.
const callForward = "forward"

// This does not compile unless a call can carry the largest command and its framing.
const _ uint = transport.MaxRequestBytes - (state.MaxCommandBytes + 1<<10)

// leaderPollInterval is how often a request looks for a leader.
const leaderPollInterval = 10 * time.Millisecond

// A forwardRequest carries one request to the leader.
type forwardRequest struct {
	_           struct{} `cbor:",toarray"`
	SpecNumber  uint8    // identifies the request's entry in requestSpecs
	Body        []byte
	AccessToken string // the access token that the client presented to the forwarding node
}

type accessTokenKey struct{}

// WithAccessToken returns a context that carries the client's access token. Forwarded requests
// present it to the leader, which records its owner as the submitter of a status change.
func WithAccessToken(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, accessTokenKey{}, token)
}

// accessTokenOf returns the access token that ctx carries, or "".
func accessTokenOf(ctx context.Context) string {
	token, _ := ctx.Value(accessTokenKey{}).(string)
	return token
}

type forwardResponse struct {
	_       struct{} `cbor:",toarray"`
	ErrCode uint8
	ErrText string
	Reply   []byte
}

// Codes for errors other than refusals. The request may have taken effect despite an error only if
// the code is errCodeUnknownOutcome.
const (
	errCodeNone            = 0
	errCodeNoLeader        = 1
	errCodeBusy            = 2
	errCodeUnknownOutcome  = 3
	errCodeOther           = 4
	errCodeCountInProgress = 5
)

// submit has the leader execute req and waits until this node has applied it too, so that the
// caller reads its own write. It retries for Config.Timeout while there is no leader. After an
// unknown outcome it retries only idempotent requests. A rejection is returned as an error.
func (r *Registry) submit(ctx context.Context, req any) (state.Reply, error) {
	if err := replica.CheckFormatSupported(r.View()); err != nil {
		return state.Reply{}, err
	}

	spec, err := specFor(req)
	if err != nil {
		return state.Reply{}, err
	}

	deadline := time.Now().Add(r.cfg.Timeout())
	var lastErr error
	for {
		reply, err := r.submitOnce(ctx, spec, req)
		if err == nil && isConclusive(reply, lastErr) {
			r.awaitApplied(ctx, reply.Index)
			return reply, reply.Err()
		}

		if errors.Is(err, state.ErrCountInProgress) { // the caller must continue, whatever failed before
			return reply, err
		}

		isOutcomeUnknown := errors.Is(err, state.ErrUnknownOutcome)
		if isOutcomeUnknown || lastErr == nil {
			lastErr = err
		}

		canRetry := errors.Is(err, state.ErrNoLeader) || (isOutcomeUnknown && spec.isIdempotent(req))
		if !canRetry || time.Now().After(deadline) || !r.replica.Supervisor().Sleep(ctx, leaderPollInterval) {
			return reply, lastErr
		}
	}
}

// write is submit for a caller that needs no reply.
func (r *Registry) write(ctx context.Context, req any) error {
	_, err := r.submit(ctx, req)
	return err
}

// isConclusive reports whether a reply gives the outcome of a write whose earlier attempt failed
// with lastErr. A leader that is not ready has not checked whether that attempt took effect.
func isConclusive(reply state.Reply, lastErr error) bool {
	return reply.Outcome != state.Refused || reply.Code != trust.NotReady ||
		!errors.Is(lastErr, state.ErrUnknownOutcome)
}

// awaitApplied waits until this node has applied the entry at index. A timeout is only logged,
// because the write is already committed.
func (r *Registry) awaitApplied(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout())
	defer cancel()
	if err := r.WaitApplied(ctx, index); err != nil {
		r.cfg.Logger.Warn("a write is committed but not yet applied on this node", "index", index, "error", err)
	}
}

func (r *Registry) submitOnce(ctx context.Context, spec *requestSpec, req any) (state.Reply, error) {
	if err := r.replica.Supervisor().CheckRunning(); err != nil {
		return state.Reply{}, err
	}

	leaderID, _, isLeader := r.replica.Leader()
	switch {
	case isLeader:
		return spec.execute(ctx, r, req)
	case leaderID == "" || leaderID == r.cfg.NodeID:
		return state.Reply{}, state.ErrNoLeader
	}

	if statusWrite, ok := asStatusWrite(req); ok {
		release, err := r.forwardLimiter.Acquire(ctx, statusWrite)
		if err != nil {
			return state.Reply{}, err
		}
		defer release()
	}

	return forwardToLeader(ctx, r.replica.Endpoint(), leaderID, spec, req)
}

// asStatusWrite returns the backlog's description of req if it is a status write, which may have to
// wait for admission on the leader.
func asStatusWrite(req any) (w backlog.Write, ok bool) {
	switch req := req.(type) {
	case accept.BatchRequest:
		return backlog.NewSignedWrite(req.ParsedBatch()), true
	case leader.EventsRequest:
		return backlog.NewUnsignedWrite(req.Authority, req.Events), true
	}

	return w, false
}

// catchUp retries until this node has applied the leader's commit index. It returns false if ctx is
// done or the node shuts down first.
func (r *Registry) catchUp(ctx context.Context) bool {
	for {
		if err := r.catchUpOnce(ctx); err == nil {
			return true
		}

		if !r.replica.Supervisor().Sleep(ctx, leaderPollInterval) {
			return false
		}
	}
}

// catchUpOnce asks the leader for its commit index, and waits until this node has applied it.
func (r *Registry) catchUpOnce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout()+time.Second)
	defer cancel()

	spec, _ := specFor(commitIndexRequest{})
	reply, err := r.submitOnce(ctx, spec, commitIndexRequest{})
	if err != nil {
		return err
	}

	return r.WaitApplied(ctx, reply.Index)
}

// forwardToLeader sends req to the leader once, with the access token from ctx.
func forwardToLeader(
	ctx context.Context,
	link transport.Link,
	leaderID string,
	spec *requestSpec,
	req any,
) (state.Reply, error) {
	body, err := transport.Marshal(req)
	if err != nil {
		return state.Reply{}, err
	}

	ctx = transport.WaitWhileProcessing(ctx) // only ctx limits a write, as it does on the leader itself
	resp, err := transport.Invoke[forwardResponse](ctx, link, leaderID, callForward, forwardRequest{
		SpecNumber:  spec.number,
		Body:        body,
		AccessToken: accessTokenOf(ctx),
	})
	switch _, isRefusal := trust.AsRefusal(err); {
	case isRefusal:
	case errors.Is(err, transport.ErrNotReached):
		err = fmt.Errorf("%w: %v", state.ErrNoLeader, err)
	case err != nil:
		err = fmt.Errorf("%w: %w", state.ErrUnknownOutcome, err)
	case resp.ErrCode == errCodeNone:
		return state.DecodeReply(resp.Reply)
	case resp.ErrCode == errCodeNoLeader:
		err = fmt.Errorf("%w: %s says: %s", state.ErrNoLeader, leaderID, resp.ErrText)
	case resp.ErrCode == errCodeBusy:
		err = fmt.Errorf("%w: %s says: %s", state.ErrBusy, leaderID, resp.ErrText)
	case resp.ErrCode == errCodeCountInProgress:
		err = state.ErrCountInProgress
	case resp.ErrCode == errCodeOther:
		err = fmt.Errorf("forwarding a write to %s: %s", leaderID, resp.ErrText)
	default:
		err = fmt.Errorf("%w: %s says: %s", state.ErrUnknownOutcome, leaderID, resp.ErrText)
	}

	return state.Reply{}, err
}

// handleForward authorizes and executes a forwarded request. Both steps use the same requestSpec
// and see the same decoded value.
func (r *Registry) handleForward(ctx context.Context, _ string, forwardReq forwardRequest) (forwardResponse, error) {
	spec, err := specByNumber(forwardReq.SpecNumber)
	if err != nil {
		return forwardResponse{}, err
	}

	req, err := spec.decode(forwardReq.Body)
	if err != nil {
		return forwardResponse{}, trust.Refuse(trust.Malformed, "invalid %q call: %v", callForward, err)
	}

	if err := spec.authorize(r, forwardReq.AccessToken, req); err != nil {
		return forwardResponse{}, err
	}

	if err := r.replica.Supervisor().CheckRunning(); err != nil {
		return newForwardResponse(state.Reply{}, err)
	}

	if err := replica.CheckFormatSupported(r.View()); err != nil { // another node may lead soon
		return newForwardResponse(state.Reply{}, fmt.Errorf("%w that accepts writes: %w", state.ErrNoLeader, err))
	}

	return newForwardResponse(spec.execute(WithAccessToken(ctx, forwardReq.AccessToken), r, req))
}

// newForwardResponse encodes the outcome of a request, which forwardToLeader decodes.
func newForwardResponse(reply state.Reply, err error) (forwardResponse, error) {
	switch _, isRefusal := trust.AsRefusal(err); {
	case isRefusal:
		return forwardResponse{}, err
	case err == nil:
		return forwardResponse{Reply: reply.Encode()}, nil
	case errors.Is(err, state.ErrUnknownOutcome):
		return forwardResponse{ErrCode: errCodeUnknownOutcome, ErrText: err.Error()}, nil
	case errors.Is(err, state.ErrNoLeader), errors.Is(err, state.ErrClosed), errors.Is(err, state.ErrStopped):
		return forwardResponse{ErrCode: errCodeNoLeader, ErrText: err.Error()}, nil
	case errors.Is(err, state.ErrCountInProgress):
		return forwardResponse{ErrCode: errCodeCountInProgress, ErrText: err.Error()}, nil
	case errors.Is(err, state.ErrBusy):
		return forwardResponse{ErrCode: errCodeBusy, ErrText: err.Error()}, nil
	}

	return forwardResponse{ErrCode: errCodeOther, ErrText: err.Error()}, nil
}
