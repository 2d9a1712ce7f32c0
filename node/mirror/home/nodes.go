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
	// connectWithin is how long one node may take to accept a connection before the next is tried.
	connectWithin = 3 * time.Second
	// callWithin bounds one of the mirror's own calls to one node.
	callWithin = 10 * time.Second
	// maxOwnAnswer bounds the answer to such a call, in bytes. The longest has the province
	// settings and their removals.
	maxOwnAnswer = 16 << 20
)

var (
	// errUnsent is returned when no byte of a request has left the mirror.
	errUnsent = errors.New("no connection")
	// errNotAdmitted is returned when a node does not take the token for a mirror's.
	errNotAdmitted = errors.New("the node does not know this mirror's token")
)

// A Node is one node of the mirror's province.
type Node struct {
	Address   string // see config.ValidHome; without a slash at the end
	Transport http.RoundTripper
}

// A request is what goes to a node.
type request struct {
	method, target string // target has the path and the query
	header         http.Header
	body           []byte
}

// send sends r to the node once, and follows no redirect. The response lasts until ctx ends. The
// error never quotes r.
func (n Node) send(ctx context.Context, r request) (*http.Response, error) {
	var connected atomic.Bool
	ctx, cancel := context.WithCancel(ctx)
	late := time.AfterFunc(connectWithin, cancel)
	defer late.Stop()

	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		connected.Store(true)
		late.Stop()
	}})

	req, err := http.NewRequestWithContext(ctx, r.method, n.Address+r.target, bytes.NewReader(r.body))
	if err != nil {
		return nil, errUnsent
	}

	// with GetBody the transport could repeat the request
	req.Header = r.header
	req.GetBody = nil
	api.TrackUpload(req)
	resp, err := n.Transport.RoundTrip(req)
	if err != nil && !connected.Load() {
		return nil, fmt.Errorf("%w: %w", errUnsent, err)
	}

	return resp, err
}

// nodes are the home nodes. They are safe for concurrent use.
type nodes struct {
	all   []Node
	first atomic.Int32 // index of the node to try first
}

// inTurn yields each node once, the preferred one first. A caller that goes on to the next has
// found the node wanting, so the next becomes the preferred one.
func (n *nodes) inTurn(yield func(Node) bool) {
	first := int(n.first.Load())
	for i := range n.all {
		at := (first + i) % len(n.all)
		if !yield(n.all[at]) {
			return
		}

		n.first.CompareAndSwap(int32(at), int32((at+1)%len(n.all)))
	}
}

// call makes one of the mirror's own calls under its token, and returns the answer of the first
// node that accepts it. All such calls are safe to repeat. body is nil for a GET.
func (l *Link) call(ctx context.Context, path, contentType string, body []byte) (answer []byte, all error) {
	r := request{method: http.MethodGet, target: path, header: http.Header{}, body: body}
	r.header.Set("Authorization", "Bearer "+l.cfg.Token)
	if body != nil {
		r.method = http.MethodPost
		r.header.Set("Content-Type", contentType)
	}

	for node := range l.nodes.inTurn {
		answer, err := node.call(ctx, r)
		if err == nil || ctx.Err() != nil {
			return answer, err
		}

		all = errors.Join(all, fmt.Errorf("calling the home node %s: %w", node.Address, err))
	}

	return nil, all
}

func (n Node) call(ctx context.Context, r request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()

	resp, err := n.send(ctx, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxOwnAnswer))
	if err != nil || resp.StatusCode == http.StatusOK {
		return answer, err
	}

	var p api.Problem
	if strictjson.UnmarshalResponse(answer, &p) == nil && p.Code == "unauthorized" {
		return nil, errNotAdmitted
	}

	return nil, fmt.Errorf("the node answers with status %d %.40s", resp.StatusCode, p.Code)
}

// callJSON is call with JSON in both directions.
func (l *Link) callJSON(ctx context.Context, path string, in, out any) error {
	body, err := strictjson.Marshal(in)
	if err == nil {
		body, err = l.call(ctx, path, route.JSONType, body)
	}

	if err != nil {
		return err
	}

	return strictjson.UnmarshalResponse(body, out)
}
