package home

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const (
	// connectTimeout is how long one node may take to accept a connection before the next is tried.
	connectTimeout = 3 * time.Second
	// callTimeout is how long one of the mirror's own calls to one node may make no progress.
	callTimeout = 10 * time.Second
	// maxCallResponseBytes limits the response to such a call. The largest response holds the
	// province settings and their removals.
	maxCallResponseBytes = 80 << 20
)

var (
	// errUnsent is returned when no byte of a request has left the mirror.
	errUnsent = errors.New("cannot connect to the node")
	// errNotAdmitted is returned when a node does not accept the token as a mirror's token.
	errNotAdmitted = errors.New("the node does not recognise this mirror's token")
)

// A Node is one node of the mirror's province.
type Node struct {
	Address   string // see config.IsValidHomeURL; no trailing slash
	Transport http.RoundTripper
}

// A request is an HTTP request to be sent to a node.
type request struct {
	method, requestURI string // requestURI has the path and the query
	header             http.Header
	body               []byte
}

// send sends r to the node once, without following redirects. The response can be read until ctx is
// done. The error never quotes r.
func (n Node) send(ctx context.Context, r request) (*http.Response, error) {
	var connected atomic.Bool
	ctx, cancel := context.WithCancel(ctx)
	connectTimer := time.AfterFunc(connectTimeout, cancel)
	defer connectTimer.Stop()

	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		connected.Store(true)
		connectTimer.Stop()
	}})

	req, err := http.NewRequestWithContext(ctx, r.method, n.Address+r.requestURI, bytes.NewReader(r.body))
	if err != nil {
		return nil, errUnsent
	}

	// Clear GetBody, with which the transport could repeat the request.
	req.Header = r.header
	req.GetBody = nil
	api.TrackUpload(req)
	resp, err := n.Transport.RoundTrip(req)
	if err != nil && !connected.Load() {
		return nil, fmt.Errorf("%w: %w", errUnsent, err)
	}

	if err != nil {
		return nil, err
	}

	api.TrackResponse(ctx, resp)
	return resp, nil
}

// A nodePool holds the home nodes. It is safe for concurrent use.
type nodePool struct {
	nodes          []Node
	preferredIndex atomic.Int32 // the node to try first
}

// inPreferredOrder yields each node once, starting with the preferred node. If the caller continues
// the iteration, the current node is taken to have failed, and the next node becomes the preferred
// one.
func (n *nodePool) inPreferredOrder(yield func(Node) bool) {
	start := int(n.preferredIndex.Load())
	for i := range n.nodes {
		index := (start + i) % len(n.nodes)
		if !yield(n.nodes[index]) {
			return
		}

		n.preferredIndex.CompareAndSwap(int32(index), int32((index+1)%len(n.nodes)))
	}
}

// call makes one of the mirror's own calls under its token, and returns the response of the first
// node that accepts it. All such calls are safe to repeat. body is nil for a GET.
func (l *Link) call(ctx context.Context, path, contentType string, body []byte) (respBody []byte, errs error) {
	r := request{method: http.MethodGet, requestURI: path, header: http.Header{}, body: body}
	r.header.Set("Authorization", "Bearer "+l.cfg.Token)
	if body != nil {
		r.method = http.MethodPost
		r.header.Set("Content-Type", contentType)
	}

	for node := range l.pool.inPreferredOrder {
		respBody, err := node.call(ctx, r)
		if err == nil || ctx.Err() != nil {
			return respBody, err
		}

		errs = errors.Join(errs, fmt.Errorf("calling the home node %s: %w", node.Address, err))
	}

	return nil, errs
}

func (n Node) call(ctx context.Context, r request) ([]byte, error) {
	ctx, watchdog := api.WatchRequest(ctx, callTimeout)
	defer watchdog.Stop()

	resp, err := n.send(ctx, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	respBody, err := io.ReadAll(io.LimitReader(resp.Body, maxCallResponseBytes))
	if err != nil {
		return respBody, err
	}

	if resp.StatusCode == http.StatusOK {
		return respBody, nil
	}

	var problem api.Problem
	if strictjson.UnmarshalResponse(respBody, &problem) == nil && problem.Code == "unauthorized" {
		return nil, errNotAdmitted
	}

	return nil, fmt.Errorf("the node responded with status %d %.40s", resp.StatusCode, problem.Code)
}

// callJSON is like call, with JSON in both directions.
func (l *Link) callJSON(ctx context.Context, path string, in, out any) error {
	body, err := strictjson.Marshal(in)
	if err != nil {
		return err
	}

	body, err = l.call(ctx, path, route.JSONMediaType, body)
	if err != nil {
		return err
	}

	return strictjson.UnmarshalResponse(body, out)
}
