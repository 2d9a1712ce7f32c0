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
	// MaxRequest bounds a request: the largest command of the registry and its framing.
	MaxRequest = 24<<20 + 1<<10
	// maxResponse bounds the response to a call. A full page of records of use must fit.
	maxResponse = 4 << 20
)

// ErrNotReached is returned when a call did not reach the member: it had no effect.
var ErrNotReached = errors.New("the member was not reached")

// A Link carries calls from one node to the others. It must be safe for concurrent use.
type Link interface {
	// Call sends a request to a member and returns its response. A rejection by the member is a
	// *trust.Refusal with its code. If the error wraps ErrNotReached, the call had no effect. After
	// any other error the effect is unknown.
	Call(ctx context.Context, to, kind string, request []byte) (response []byte, err error)
}

// A Table maps kinds of calls to handlers. The zero value is empty.
type Table struct {
	handlers map[string]handler
	removed  func(id string) bool
}

// Exclude makes the table reject every call of a removed node, which may still have an open
// connection. It must precede OpenCalls.
func (t *Table) Exclude(removed func(id string) bool) { t.removed = removed }

// A handler serves a call of the authenticated member from.
type handler func(ctx context.Context, from string, request []byte) (response []byte, err error)

// Nothing is an empty request.
type Nothing struct {
	_ struct{} `cbor:",toarray"`
}

// Handle registers the handler for a kind of call. It must precede OpenCalls. Requests and
// responses are CBOR; Q and A should be structs that encode as arrays. The handler's context is
// canceled when the caller gives up.
func Handle[Q, A any](t *Table, kind string, handle func(ctx context.Context, from string, q Q) (A, error)) {
	if t.handlers == nil {
		t.handlers = map[string]handler{}
	}

	t.handlers[kind] = func(ctx context.Context, from string, request []byte) ([]byte, error) {
		var q Q
		if err := Unmarshal(request, &q); err != nil {
			return nil, trust.Refuse(trust.Malformed, "a call %q: %v", kind, err)
		}

		a, err := handle(ctx, from, q)
		if err != nil {
			return nil, err
		}

		return Marshal(a)
	}
}

// Ask calls a member and decodes its response. It returns the errors of Link.Call.
func Ask[A any](ctx context.Context, link Link, to, kind string, q any) (a A, err error) {
	request, err := Marshal(q)
	if err != nil {
		return a, fmt.Errorf("%w: encoding a call %q: %v", ErrNotReached, kind, err)
	}

	response, err := link.Call(ctx, to, kind, request)
	if err != nil {
		return a, fmt.Errorf("calling %.100q for %s: %w", to, kind, err)
	}

	if err := Unmarshal(response, &a); err != nil {
		return a, fmt.Errorf("reading the response of %.100q to a call %q: %v", to, kind, err)
	}

	return a, nil
}

// Serve dispatches a call of the member from. Every Link delivers to it.
func (t *Table) Serve(ctx context.Context, from, kind string, request []byte) ([]byte, error) {
	if t.removed != nil && t.removed(from) {
		return nil, trust.Refuse(trust.NotReady, "%s was removed from the cluster", from)
	}

	handle := t.handlers[kind]
	if handle == nil {
		return nil, trust.Refuse(trust.Malformed, "there is no call %.100q", kind)
	}

	if len(request) > MaxRequest {
		return nil, trust.Refuse(trust.TooLarge, "a call %q of %d bytes, want at most %d",
			kind, len(request), MaxRequest)
	}

	response, err := handle(ctx, from, request)
	if err == nil && len(response) > maxResponse {
		return nil, fmt.Errorf("the response to a call %q has %d bytes, want at most %d",
			kind, len(response), maxResponse)
	}

	return response, err
}

// An Endpoint is a node's Table together with its Link, which may be set after the handlers are
// registered.
type Endpoint struct {
	table Table
	link  Link
}

// NewEndpoint returns an Endpoint with a copy of t. link may be nil.
func NewEndpoint(t Table, link Link) *Endpoint {
	return &Endpoint{Table{handlers: maps.Clone(t.handlers)}, link}
}

// Table returns the handlers.
func (e *Endpoint) Table() *Table { return &e.table }

// SetLink sets the link. It must precede the first call.
func (e *Endpoint) SetLink(link Link) { e.link = link }

// Call implements Link.
func (e *Endpoint) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	if e.link == nil {
		return nil, fmt.Errorf("%w: there is no link to other nodes", ErrNotReached)
	}

	return e.link.Call(ctx, to, kind, request)
}

// PollTimeout is how long a member has to respond to a poll.
const PollTimeout = 2 * time.Second

// Poll calls ask concurrently for all ids, with a context that expires after PollTimeout. It
// returns the successful results by id.
func Poll[A any](ctx context.Context, ids []string, ask func(ctx context.Context, id string) (A, error)) map[string]A {
	ctx, cancel := context.WithTimeout(ctx, PollTimeout)
	defer cancel()

	var wg sync.WaitGroup
	var mu sync.Mutex
	results := map[string]A{}
	for _, id := range ids {
		wg.Go(func() {
			if a, err := ask(ctx, id); err == nil {
				mu.Lock()
				defer mu.Unlock()
				results[id] = a
			}
		})
	}

	wg.Wait()
	return results
}
