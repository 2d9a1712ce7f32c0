// Package calls carries requests between the nodes of a cluster, each with one answer. A Table says who answers what, a Link
// brings requests to other nodes, and a Port is the Link of a running cluster.
//
// Who calls has been proved before; whether it may ask for what it asks is for the handler to say. docs/cluster.md lists the calls.
package calls

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/wire"
	"github.com/hutong-project/hutong/trust"
)

const (
	// maxRequest bounds the request of a call: a command of the largest size and what goes with it.
	maxRequest = state.MaxCommandBytes + 1<<10
	// maxAnswer bounds the response to a call. A full page of records of use must fit.
	maxResponse = 2 << 20
)

// ErrNotReached is returned when a call did not reach the member: it had no effect.
var ErrNotReached = errors.New("the member was not reached")

// A Link carries calls from one node of a cluster to the others. It is used by many goroutines.
type Link interface {
	// Call returns what the node to answers to a request. A refusal by that node is a *trust.Refusal, with its code. An error
	// that wraps ErrNotReached means that the call had no effect; after any other error its effect is not known.
	Call(ctx context.Context, to, kind string, request []byte) (answer []byte, err error)
}

// A Table says who answers calls, by kind. Its zero value has no handlers.
type Table struct {
	handlers map[string]handler
}

// A handler answers a call of the member from, whose identity has been proved.
type handler func(ctx context.Context, from string, request []byte) (answer []byte, err error)

// Nothing is the request of a call that needs none.
type Nothing struct {
	_ struct{} `cbor:",toarray"`
}

// Handle registers who answers calls of a kind. It is called before the node can be reached. Requests and answers travel as
// CBOR; Q and A should be structs that are encoded as arrays. ctx ends when the caller gives up.
func Handle[Q, A any](t *Table, kind string, answer func(ctx context.Context, from string, q Q) (A, error)) {
	if t.handlers == nil {
		t.handlers = map[string]handler{}
	}
	t.handlers[kind] = func(ctx context.Context, from string, request []byte) ([]byte, error) {
		var q Q
		if err := wire.Unmarshal(request, &q); err != nil {
			return nil, trust.Refuse(trust.Malformed, "a call %q: %v", kind, err)
		}
		a, err := answer(ctx, from, q)
		if err != nil {
			return nil, err
		}
		return wire.Marshal(a)
	}
}

// Ask asks a member of the cluster and returns its answer. Errors are those of Link.Call; without a link nobody is reached.
func Ask[A any](ctx context.Context, link Link, to, kind string, question any) (a A, err error) {
	request, err := wire.Marshal(question)
	if err != nil {
		return a, fmt.Errorf("%w: encoding a call %q: %v", ErrNotReached, kind, err)
	}
	answer, err := link.Call(ctx, to, kind, request)
	if err != nil {
		return a, fmt.Errorf("calling %.100q for %s: %w", to, kind, err)
	}
	if err := wire.Unmarshal(answer, &a); err != nil {
		return a, fmt.Errorf("reading the answer of %.100q to a call %q: %v", to, kind, err)
	}
	return a, nil
}

// Answer answers a call of the member from. Every Link ends here.
func (t *Table) Serve(ctx context.Context, from, kind string, request []byte) ([]byte, error) {
	handle := t.handlers[kind]
	if handle == nil {
		return nil, trust.Refuse(trust.Malformed, "there is no call %.100q", kind)
	}
	if len(request) > maxRequest {
		return nil, trust.Refuse(trust.TooLarge, "a call %q of %d bytes, want at most %d", kind, len(request), maxRequest)
	}
	answer, err := handle(ctx, from, request)
	if err == nil && len(answer) > maxResponse {
		return nil, fmt.Errorf("the answer to a call %q has %d bytes, want at most %d", kind, len(answer), maxResponse)
	}
	return answer, err
}

// An Endpoint is a node's Table together with its Link, which may be set after the handlers are registered.
type Endpoint struct {
	table Table
	link  Link
}

// NewEndpoint returns an Endpoint with a copy of t. link may be nil.
func NewEndpoint(t Table, link Link) *Endpoint { return &Endpoint{Table{maps.Clone(t.handlers)}, link} }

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

// Poll calls ask concurrently for all ids, with a context that expires after PollTimeout. It returns the successful results by id.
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
