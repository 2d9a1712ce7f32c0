package transport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust"
)

const (
	// MaxRequestBytes bounds a request: the largest command of the registry and its framing.
	MaxRequestBytes = 64<<20 + 1<<10
	// maxResponseBytes bounds the response to a call. A full page of usage records must fit.
	maxResponseBytes = 4 << 20
)

// ErrNotReached is returned when a call did not reach the member: it had no effect.
var ErrNotReached = errors.New("the member could not be reached")

// A Link carries calls from one node to the others. It must be safe for concurrent use.
type Link interface {
	// Call sends a request to a member and returns its response. A rejection by the member is a
	// *trust.Refusal with its code. If the error wraps ErrNotReached, the call had no effect. After
	// any other error the effect is unknown.
	Call(ctx context.Context, memberID, kind string, request []byte) (response []byte, err error)
}

// A HandlerTable maps kinds of calls to handlers. The zero value is empty.
type HandlerTable struct {
	handlers  map[string]handler
	isRemoved func(id string) bool
}

// RejectRemoved makes the table reject every call from a removed node, which may still have an open
// connection. It must be called before NewCallPort.
func (t *HandlerTable) RejectRemoved(isRemoved func(id string) bool) { t.isRemoved = isRemoved }

// A handler serves a call from the authenticated member callerID.
type handler func(ctx context.Context, callerID string, request []byte) (response []byte, err error)

// Empty is an empty request.
type Empty struct {
	_ struct{} `cbor:",toarray"`
}

// Handle registers the handler for a kind of call. It must be called before NewCallPort. Requests
// and responses are CBOR; Req and Resp should be structs that encode as arrays. The handler's
// context is canceled when the caller gives up.
func Handle[Req, Resp any](
	t *HandlerTable,
	kind string,
	handle func(ctx context.Context, callerID string, req Req) (Resp, error),
) {
	if t.handlers == nil {
		t.handlers = map[string]handler{}
	}

	t.handlers[kind] = func(ctx context.Context, callerID string, request []byte) ([]byte, error) {
		var req Req
		if err := Unmarshal(request, &req); err != nil {
			return nil, trust.Refuse(trust.Malformed, "invalid request for call %q: %v", kind, err)
		}

		resp, err := handle(ctx, callerID, req)
		if err != nil {
			return nil, err
		}

		return Marshal(resp)
	}
}

// Invoke calls a member and decodes its response. It returns the errors of Link.Call.
func Invoke[Resp any](ctx context.Context, link Link, memberID, kind string, req any) (resp Resp, err error) {
	request, err := Marshal(req)
	if err != nil {
		return resp, fmt.Errorf("%w: encoding call %q: %v", ErrNotReached, kind, err)
	}

	response, err := link.Call(ctx, memberID, kind, request)
	if err != nil {
		return resp, fmt.Errorf("calling %.100q for %s: %w", memberID, kind, err)
	}

	if err := Unmarshal(response, &resp); err != nil {
		return resp, fmt.Errorf("reading the response from %.100q to call %q: %v", memberID, kind, err)
	}

	return resp, nil
}

// Serve dispatches a call from the member callerID. Every Link delivers its calls to Serve.
func (t *HandlerTable) Serve(ctx context.Context, callerID, kind string, request []byte) ([]byte, error) {
	if t.isRemoved != nil && t.isRemoved(callerID) {
		return nil, trust.Refuse(trust.NotReady, "%s was removed from the cluster", callerID)
	}

	handle := t.handlers[kind]
	if handle == nil {
		return nil, trust.Refuse(trust.Malformed, "unknown call %.100q", kind)
	}

	if len(request) > MaxRequestBytes {
		return nil, trust.Refuse(trust.TooLarge, "the request for call %q is %d bytes, must be at most %d",
			kind, len(request), MaxRequestBytes)
	}

	response, err := handle(ctx, callerID, request)
	if err != nil {
		return response, err
	}

	if len(response) > maxResponseBytes {
		return nil, fmt.Errorf("the response to call %q is %d bytes, must be at most %d",
			kind, len(response), maxResponseBytes)
	}

	return response, nil
}

// An Endpoint is a node's HandlerTable together with its Link, which may be set after the handlers
// are registered.
type Endpoint struct {
	handlers HandlerTable
	link     Link
}

// NewEndpoint returns an Endpoint with a copy of t. link may be nil.
func NewEndpoint(t HandlerTable, link Link) *Endpoint {
	return &Endpoint{HandlerTable{handlers: maps.Clone(t.handlers)}, link}
}

// Handlers returns the handlers.
func (e *Endpoint) Handlers() *HandlerTable { return &e.handlers }

// SetLink sets the link. It must precede the first call.
func (e *Endpoint) SetLink(link Link) { e.link = link }

// Call implements Link.
func (e *Endpoint) Call(ctx context.Context, memberID, kind string, request []byte) ([]byte, error) {
	if e.link == nil {
		return nil, fmt.Errorf("%w: there is no link to other nodes", ErrNotReached)
	}

	return e.link.Call(ctx, memberID, kind, request)
}

// PollTimeout is how long a member has to respond to a poll.
const PollTimeout = 2 * time.Second

// Poll calls callMember concurrently for all ids, with a context that expires after PollTimeout. It
// returns the successful results by id.
func Poll[Resp any](
	ctx context.Context,
	ids []string,
	callMember func(ctx context.Context, id string) (Resp, error),
) map[string]Resp {
	ctx, cancel := context.WithTimeout(ctx, PollTimeout)
	defer cancel()

	var wg sync.WaitGroup
	var mu sync.Mutex
	results := map[string]Resp{}
	for _, id := range ids {
		wg.Go(func() {
			resp, err := callMember(ctx, id)
			if err != nil {
				return
			}

			mu.Lock()
			defer mu.Unlock()
			results[id] = resp
		})
	}

	wg.Wait()
	return results
}
