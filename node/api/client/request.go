package client

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A request describes one HTTP request to the node. It is a POST if it has a body, and a GET otherwise.
type request struct {
	path        string // with the query
	token       string // bearer token, if any
	key         string // idempotency key, if any
	json        any    // encoded as the body; alternative to body and contentType
	body        io.Reader
	content     []byte        // of body, for the signature
	contentType string        // default: application/json
	timeout     time.Duration // including the response body; default: defaultTimeout
}

const (
	defaultTimeout    = 30 * time.Second
	compactionTimeout = api.CompactionTime + 20*time.Second
	noTimeout         = -1

	maxResponse = 64 << 20 // bytes, unless the response is streamed
)

// call sends r and decodes its JSON response.
func call[T any](ctx context.Context, c *Client, r request) (out T, err error) {
	body, err := c.read(ctx, r)
	if err != nil {
		return out, err
	}
	if err := strictjson.Unmarshal(body, &out); err != nil {
		return out, fmt.Errorf("calling %s: %w: %v", c.base, ErrResponse, err)
	}
	return out, nil
}

// read sends r and returns the whole response body.
func (c *Client) read(ctx context.Context, r request) ([]byte, error) {
	body, err := c.open(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.readAndClose(body)
}

// download sends r and copies the response body to w.
func download(ctx context.Context, c *Client, r request, w io.Writer) (int64, error) {
	body, err := c.open(ctx, r)
	if err != nil {
		return 0, err
	}
	defer body.Close()
	n, err := io.Copy(w, body)
	if err != nil {
		err = fmt.Errorf("reading %s of %s: %w", r.path, c.base, err)
	}
	return n, err
}

// openOnce sends r and returns the body of a 200 response, which the caller must close. Any other status is an error.
func openOnce(ctx context.Context, c *Client, r request) (io.ReadCloser, error) {
	resp, err := c.send(ctx, r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	body, err := c.readAndClose(resp.Body)
	if err != nil {
		return nil, err
	}
	var p api.Problem
	if err := strictjson.Unmarshal(body, &p); err != nil {
		if resp.StatusCode >= http.StatusBadGateway && resp.StatusCode <= http.StatusGatewayTimeout {
			return nil, fmt.Errorf("calling %s: a proxy responds, but cannot reach the node: status %d", c.base, resp.StatusCode)
		}
		return nil, fmt.Errorf("calling %s: %w: status %s", c.base, ErrResponse, resp.Status)
	}
	return nil, &ProblemError{p}
}

func (c *Client) send(ctx context.Context, r request) (*http.Response, error) {
	if r.json != nil {
		body, err := strictjson.Marshal(r.json)
		if err != nil {
			return nil, err
		}
		r.body, r.content = bytes.NewReader(body), body
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+r.path, r.body)
	if err != nil {
		return nil, err
	}
	if r.body != nil {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", cmp.Or(r.contentType, "application/json"))
	}
	if r.key != "" {
		req.Header.Set(api.IdempotencyKey, r.key)
		// Go's transport retries requests with this header and reports only the last attempt, for example "connection refused"
		// after an attempt that took effect. Leave retries to the caller, which then knows that the outcome is unknown.
		req.GetBody = nil
	}
	if err := authorize(c, req, r); err != nil {
		return nil, err
	}
	client := c.http
	client.Timeout = max(cmp.Or(client.Timeout, r.timeout, defaultTimeout), 0)
	resp, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("calling a node: %w", err)
	}
	return resp, nil
}

func (c *Client) readAndClose(body io.ReadCloser) ([]byte, error) {
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, maxResponse))
	if err != nil {
		return nil, fmt.Errorf("reading the response of %s: %w", c.base, err)
	}
	return data, nil
}
