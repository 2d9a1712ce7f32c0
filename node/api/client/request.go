package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/progress"
)

// A request describes one HTTP request. It is a POST if it has a body, and a GET otherwise.
type request struct {
	path             string        // with the query
	token            string        // bearer token, if any
	idempotencyKey   string        // optional
	jsonBody         any           // encoded as the body; alternative to body and contentType
	body             *bytes.Reader // never read: each attempt reads a copy
	contentType      string        // default: application/json
	timeout          time.Duration // restarts while a body makes progress; default: defaultTimeout
	longPollWait     time.Duration // the part of timeout for which a healthy node may be silent
	isLongRunning    bool          // the node may work for any time; see keepAliveWhileResponsive
	maxResponseBytes int64         // defaults to defaultMaxResponseBytes

	target requestTarget
	retry  retryPolicy
}

const (
	defaultTimeout      = 30 * time.Second
	defaultProbeTimeout = 500 * time.Millisecond

	defaultMaxResponseBytes = 256 << 20 // does not apply to streamed responses
)

// call sends r and decodes its JSON response.
func call[T any](ctx context.Context, c *Client, r request) (T, error) {
	return callWithFallback(ctx, c, r, func(*T) responseQuality { return responseQuality{grade: gradeDecided} })
}

// callWithFallback is like call, but tries additional endpoints while the response is not final. If
// no response is final, it returns the best one.
func callWithFallback[T any](
	ctx context.Context,
	c *Client,
	r request,
	qualityOf func(*T) responseQuality,
) (out T, err error) {
	if r, err = r.withEncodedBody(); err != nil {
		return out, err
	}

	var bestQuality responseQuality
	err = c.doWithFailover(ctx, r, func(ctx context.Context, ep *endpoint) error {
		resp, err := callEndpoint[T](ctx, c, ep, r)
		if err != nil {
			return err
		}

		q := qualityOf(&resp)
		if q.shouldReplace(bestQuality) {
			out = resp
			bestQuality = q
		}

		err = c.pool.recordQuality(ep, q)
		if r.retry == retryReadOnly {
			return err
		}

		return nil
	})

	return out, err
}

func callEndpoint[T any](ctx context.Context, c *Client, ep *endpoint, r request) (out T, err error) {
	body, err := c.readFromEndpoint(ctx, ep, r)
	if err != nil {
		return out, err
	}

	if err := strictjson.UnmarshalResponse(body, &out); err != nil {
		return out, fmt.Errorf("calling %s: %w: %v", ep.baseURL, ErrUnexpectedResponse, err)
	}

	return out, nil
}

// callRaw sends r and returns the whole response body.
func (c *Client) callRaw(ctx context.Context, r request) (body []byte, err error) {
	if r, err = r.withEncodedBody(); err != nil {
		return nil, err
	}

	err = c.doWithFailover(ctx, r, func(ctx context.Context, ep *endpoint) (err error) {
		body, err = c.readFromEndpoint(ctx, ep, r)
		return err
	})

	return body, err
}

func (c *Client) readFromEndpoint(ctx context.Context, ep *endpoint, r request) ([]byte, error) {
	body, err := c.openResponse(ctx, ep, r)
	if err != nil {
		return nil, err
	}

	return readAndClose(ep, r, body)
}

// withKeepAlive returns an attempt that does not time out while its node responds to probes.
func (c *Client) withKeepAlive(attempt attemptFunc) attemptFunc {
	return func(ctx context.Context, ep *endpoint) error {
		stop := c.keepAliveWhileResponsive(ctx, ep)
		defer stop()

		return attempt(ctx, ep)
	}
}

// keepAliveInterval is the time between the probes of keepAliveWhileResponsive.
const keepAliveInterval = 5 * time.Second

// keepAliveWhileResponsive probes ep until stop is called, and restarts the timeouts of ctx whenever
// the node responds. A call therefore waits for a node that is working, but not for one that is frozen
// or unreachable.
func (c *Client) keepAliveWhileResponsive(ctx context.Context, ep *endpoint) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var prober sync.WaitGroup
	prober.Go(func() {
		for {
			select {
			case <-time.After(keepAliveInterval):
			case <-ctx.Done():
				return
			}

			_, _, err := c.fetchAddressList(ctx, ep)
			if _, isProblem := errors.AsType[*ProblemError](err); err == nil || isProblem {
				progress.FromContext(ctx).KeepAlive()
			}
		}
	})

	return func() {
		cancel()
		prober.Wait()
	}
}

// download sends r to the first node and copies the response body to w.
func download(ctx context.Context, c *Client, r request, w io.Writer) (n int64, err error) {
	r.target = firstNode
	r.retry = retryIfUnsent
	err = c.doWithFailover(ctx, r, func(ctx context.Context, ep *endpoint) error {
		body, err := c.openResponse(ctx, ep, r)
		if err != nil {
			return err
		}
		defer body.Close()

		if n, err = io.Copy(w, body); err != nil {
			err = fmt.Errorf("reading %s of %s: %w", r.path, ep.baseURL, err)
		}

		return err
	})

	return n, err
}

// withEncodedBody returns r with its JSON as the body.
func (r request) withEncodedBody() (request, error) {
	if r.jsonBody == nil {
		return r, nil
	}

	body, err := strictjson.Marshal(r.jsonBody)
	r.body = bytes.NewReader(body)
	return r, err
}

// hasLargeBody reports whether the body exceeds one step. If so, the time limit applies to each
// attempt separately.
func (r request) hasLargeBody() bool { return r.body != nil && r.body.Size() > progress.Step }

// newBodyReader returns a new reader of the body, which is nil if there is none.
func (r request) newBodyReader() io.Reader {
	if r.body == nil {
		return nil
	}

	return new(*r.body)
}

// A statusError is an error response that is not a problem document, such as a proxy's.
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

// openResponseOnce sends r and returns the body of a 200 response, which the caller must close. Any
// other status is an error.
func openResponseOnce(ctx context.Context, c *Client, ep *endpoint, r request) (io.ReadCloser, error) {
	resp, err := c.send(ctx, ep, r)
	if err != nil {
		return nil, err
	}

	if resp.StatusCode == http.StatusOK {
		reportIgnoredToken(ctx, resp)
		return resp.Body, nil
	}

	body, err := readAndClose(ep, r, resp.Body)
	if err != nil {
		return nil, err
	}

	var problem api.Problem
	if err := strictjson.UnmarshalResponse(body, &problem); err != nil {
		if resp.StatusCode >= http.StatusBadGateway && resp.StatusCode <= http.StatusGatewayTimeout {
			return nil, fmt.Errorf("calling %s: a proxy responded but cannot reach the node: status %d",
				ep.baseURL, resp.StatusCode)
		}

		if resp.StatusCode == http.StatusRequestTimeout {
			return nil, statusError{fmt.Errorf("calling %s: %w", ep.baseURL, api.ErrUploadStalled), resp.StatusCode}
		}

		// This is how Go and nginx respond to plain HTTP on an HTTPS port.
		if resp.StatusCode == http.StatusBadRequest && ep.scheme == "http" && bytes.Contains(body, []byte("HTTPS")) {
			return nil, statusError{
				fmt.Errorf("calling %s: %w: the server expects HTTPS; use https:// in its address",
					ep.baseURL, ErrUnexpectedResponse),
				resp.StatusCode,
			}
		}

		return nil, statusError{
			fmt.Errorf("calling %s: %w: status %s", ep.baseURL, ErrUnexpectedResponse, resp.Status),
			resp.StatusCode,
		}
	}

	return nil, &ProblemError{problem}
}

// send sends r once. ctx must limit the time.
func (c *Client) send(ctx context.Context, ep *endpoint, r request) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, ep.baseURL+r.path, r.newBodyReader())
	if err != nil {
		return nil, err
	}

	if r.body != nil {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", cmp.Or(r.contentType, "application/json"))
	}

	if ctx.Value(followUpKey{}) != nil {
		req.Header.Set(api.FollowUpHeader, api.FollowUpAlways)
	}

	if r.idempotencyKey != "" {
		req.Header.Set(api.IdempotencyKeyHeader, r.idempotencyKey)

		// Go's transport retries requests with this header and reports only the last attempt, for
		// example "connection refused" after an attempt that took effect. Without its retries, the
		// client knows when an outcome is unknown.
		req.GetBody = nil
	}

	if err := addAuthHeaders(c, ep, req, r); err != nil {
		return nil, err
	}

	api.TrackUpload(req)
	resp, err := c.httpClient.Do(req)
	if err != nil {
		return nil, fmt.Errorf("calling a node: %w", err)
	}

	api.TrackResponse(ctx, resp)
	return resp, nil
}

// timeLimit returns how long r may make no progress, or 0 if Config.HTTP has a negative timeout.
func (c *Client) timeLimit(r request) time.Duration {
	return max(cmp.Or(c.httpClient.Timeout, r.timeout, defaultTimeout), 0)
}

func readAndClose(ep *endpoint, r request, body io.ReadCloser) ([]byte, error) {
	defer body.Close()

	data, err := io.ReadAll(io.LimitReader(body, cmp.Or(r.maxResponseBytes, defaultMaxResponseBytes)))
	if err != nil {
		return nil, fmt.Errorf("reading the response of %s: %w", ep.baseURL, err)
	}

	return data, nil
}
