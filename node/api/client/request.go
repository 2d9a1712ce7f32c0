package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A request describes one HTTP request. It is a POST if it has a body, and a GET otherwise.
type request struct {
	path        string        // with the query
	token       string        // bearer token, if any
	key         string        // idempotency key, if any
	json        any           // encoded as the body; alternative to body and contentType
	body        *bytes.Reader // never read: each attempt reads a copy
	contentType string        // default: application/json
	timeout     time.Duration // including the response body; default: defaultTimeout
	wait        time.Duration // the part of timeout for which a healthy node may be silent
	limit       int64         // bytes of the response; default: maxResponse

	to    target
	again repetition
}

const (
	defaultTimeout      = 30 * time.Second
	noTimeout           = -1
	defaultProbeTimeout = 500 * time.Millisecond

	maxResponse = 64 << 20 // bytes, unless the response is streamed
)

// call sends r and decodes its JSON response.
func call[T any](ctx context.Context, c *Client, r request) (T, error) {
	return callFor(ctx, c, r, func(*T) quality { return quality{grade: decided} })
}

// callFor is like call, but tries further addresses while the response is not final. If none is, it
// returns the best.
func callFor[T any](ctx context.Context, c *Client, r request, qualityOf func(*T) quality) (out T, err error) {
	if r, err = r.encoded(); err != nil {
		return out, err
	}

	var kept quality
	err = c.do(ctx, r, func(ctx context.Context, a *address) error {
		got, err := callAt[T](ctx, c, a, r)
		if err != nil {
			return err
		}

		q := qualityOf(&got)
		if q.replaces(kept) {
			out = got
			kept = q
		}

		err = c.book.weigh(a, q)
		if r.again == harmless {
			return err
		}

		return nil
	})

	return out, err
}

func callAt[T any](ctx context.Context, c *Client, a *address, r request) (out T, err error) {
	body, err := c.readAt(ctx, a, r)
	if err != nil {
		return out, err
	}

	if err := strictjson.UnmarshalResponse(body, &out); err != nil {
		return out, fmt.Errorf("calling %s: %w: %v", a.base, ErrResponse, err)
	}

	return out, nil
}

// read sends r and returns the whole response body.
func (c *Client) read(ctx context.Context, r request) (body []byte, err error) {
	if r, err = r.encoded(); err != nil {
		return nil, err
	}

	err = c.do(ctx, r, func(ctx context.Context, a *address) (err error) {
		body, err = c.readAt(ctx, a, r)
		return err
	})

	return body, err
}

func (c *Client) readAt(ctx context.Context, a *address, r request) ([]byte, error) {
	body, err := c.open(ctx, a, r)
	if err != nil {
		return nil, err
	}

	return readAndClose(a, r, body)
}

// download sends r to the first node and copies the response body to w.
func download(ctx context.Context, c *Client, r request, w io.Writer) (n int64, err error) {
	r.to = firstNode
	r.again = ifUnsent
	err = c.do(ctx, r, func(ctx context.Context, a *address) error {
		body, err := c.open(ctx, a, r)
		if err != nil {
			return err
		}
		defer body.Close()

		if n, err = io.Copy(w, body); err != nil {
			err = fmt.Errorf("reading %s of %s: %w", r.path, a.base, err)
		}

		return err
	})

	return n, err
}

// encoded returns r with its JSON as the body.
func (r request) encoded() (request, error) {
	if r.json == nil {
		return r, nil
	}

	body, err := strictjson.Marshal(r.json)
	r.body = bytes.NewReader(body)
	return r, err
}

// large reports whether the time limit of r applies to each attempt, and leaves out the time in
// which the body moves.
func (r request) large() bool { return r.body != nil && r.body.Size() > api.UploadChunkBytes }

// watchUpload returns the context of one attempt. Any other request than a large one has its time
// limit from Client.do and Client.send.
func (c *Client) watchUpload(ctx context.Context, r request) (context.Context, *api.UploadWatchdog) {
	if !r.large() {
		return api.WatchUpload(ctx, 0)
	}

	return api.WatchUpload(ctx, c.timeLimit(r))
}

// content returns a new reader of the body, which is nil if there is none.
func (r request) content() io.Reader {
	if r.body == nil {
		return nil
	}

	return new(*r.body)
}

// A statusError is an error response that is no problem document, such as a proxy's.
type statusError struct {
	error
	status int
}

// Unwrap returns the cause.
func (e statusError) Unwrap() error { return e.error }

// statusOf returns the HTTP status behind err, or 0.
func statusOf(err error) int {
	if p, ok := errors.AsType[*ProblemError](err); ok {
		return p.Status
	}

	e, _ := errors.AsType[statusError](err)
	return e.status
}

// openOnce sends r and returns the body of a 200 response, which the caller must close. Any other
// status is an error.
func openOnce(ctx context.Context, c *Client, a *address, r request) (io.ReadCloser, error) {
	resp, err := c.send(ctx, a, r)
	if err != nil {
		return nil, err
	}

	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}

	body, err := readAndClose(a, r, resp.Body)
	if err != nil {
		return nil, err
	}

	var p api.Problem
	if err := strictjson.UnmarshalResponse(body, &p); err != nil {
		if resp.StatusCode >= http.StatusBadGateway && resp.StatusCode <= http.StatusGatewayTimeout {
			return nil, fmt.Errorf("calling %s: a proxy responds, but cannot reach the node: status %d",
				a.base, resp.StatusCode)
		}

		if resp.StatusCode == http.StatusRequestTimeout {
			return nil, statusError{fmt.Errorf("calling %s: %w", a.base, api.ErrUploadStalled), resp.StatusCode}
		}

		// Go and nginx
		if resp.StatusCode == http.StatusBadRequest && a.scheme == "http" && bytes.Contains(body, []byte("HTTPS")) {
			return nil, statusError{
				fmt.Errorf("calling %s: %w: it speaks HTTPS; write https:// in its address", a.base, ErrResponse),
				resp.StatusCode,
			}
		}

		return nil, statusError{
			fmt.Errorf("calling %s: %w: status %s", a.base, ErrResponse, resp.Status),
			resp.StatusCode,
		}
	}

	return nil, &ProblemError{p}
}

func (c *Client) send(ctx context.Context, a *address, r request) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.base+r.path, r.content())
	if err != nil {
		return nil, err
	}

	if r.body != nil {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", cmp.Or(r.contentType, "application/json"))
	}

	if r.key != "" {
		req.Header.Set(api.IdempotencyKeyHeader, r.key)

		// Go's transport retries requests with this header and reports only the last attempt, for
		// example "connection refused" after an attempt that took effect. Without its retries, the
		// client knows when an outcome is unknown.
		req.GetBody = nil
	}

	if err := authorize(c, a, req, r); err != nil {
		return nil, err
	}

	client := c.http
	if !api.TrackUpload(req) {
		client.Timeout = c.timeLimit(r)
	}

	resp, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("calling a node: %w", err)
	}

	return resp, nil
}

// timeLimit returns 0 if r has none.
func (c *Client) timeLimit(r request) time.Duration {
	return max(cmp.Or(c.http.Timeout, r.timeout, defaultTimeout), 0)
}

func readAndClose(a *address, r request, body io.ReadCloser) ([]byte, error) {
	defer body.Close()

	data, err := io.ReadAll(io.LimitReader(body, cmp.Or(r.limit, maxResponse)))
	if err != nil {
		return nil, fmt.Errorf("reading the response of %s: %w", a.base, err)
	}

	return data, nil
}
