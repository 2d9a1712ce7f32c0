package upstream

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Resolve implements adapter.Adapter. Like Find and Copy, it requires the dialect "adapter" and
// leaves it to the caller to call Check on the response.
func (s *Client) Resolve(ctx context.Context, req adapter.ResolveRequest) (resp adapter.Resolution, err error) {
	err = s.callAdapter(ctx, "resolve", req, &resp)
	return resp, err
}

// Find implements adapter.Adapter.
func (s *Client) Find(ctx context.Context, req adapter.FindRequest) (resp adapter.FindResponse, err error) {
	err = s.callAdapter(ctx, "find", req, &resp)
	return resp, err
}

// Copy implements adapter.Adapter.
func (s *Client) Copy(ctx context.Context, req adapter.CopyRequest) (resp adapter.CopyResponse, err error) {
	err = s.callAdapter(ctx, "copy", req, &resp)
	return resp, err
}

// callAdapter makes one call to the adapter. Its errors quote neither the request nor the response.
func (s *Client) callAdapter(ctx context.Context, operation string, request, response any) error {
	// Any response may contain a file. A photo that is too large to pass on must not fail the call,
	// which may have spent a code.
	const limit = dialect.MaxFileMessageBytes

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	body, err := json.Marshal(request)
	if err != nil {
		return err
	}

	header := http.Header{"Authorization": {strings.Join([]string{"Bearer", s.currentToken()}, " ")}}
	if operation != "resolve" {
		header[retryableHeader] = nil
	}

	httpResp, err := s.postJSON(ctx, operation, header, body, limit+1)
	status := httpResp.status
	body = httpResp.body
	switch {
	case errors.Is(err, context.Canceled):
		return context.Canceled
	case err != nil:
		return sanitizeError(err)
	case status == http.StatusNotImplemented:
		return adapter.ErrNotOffered
	case status == http.StatusBadGateway:
		return fmt.Errorf("%w: HTTP status %d", adapter.ErrBadResponse, status)
	case status >= 500, status == http.StatusTooManyRequests:
		return fmt.Errorf("HTTP status %d", status)
	case status != http.StatusOK:
		return fmt.Errorf("%w: HTTP status %d", adapter.ErrRefused, status)
	case len(body) > limit || strictjson.Unmarshal(body, response) != nil:
		return fmt.Errorf("%w: expected at most %d bytes of JSON with only the members that the contract defines",
			adapter.ErrBadResponse, limit)
	}

	return nil
}

// WithWrongToken returns a client of the same adapter with a wrong token. It shares the connections
// of s.
func (s *Client) WithWrongToken() *Client {
	client := &Client{cfg: s.cfg, transport: s.transport}
	client.token.Store(new(rand.Text()))
	return client
}
