// Package client asks a node over its HTTP interface: docs/http-api.md.
//
// The commands, the demo and the benchmarks use it, so that all of them go the way that every user goes.
package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

const maxAnswer = 64 << 20

// ErrAnswer is returned when what answers is not a Hutong node, or one of another version.
var ErrResponse = errors.New("unexpected answer")

// A ProblemError is a refusal by the node.
type ProblemError struct{ httpapi.Problem }

// Error returns the title, the code and the detail.
func (e *ProblemError) Error() string {
	text := e.Title
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return fmt.Sprintf("%s (%d %s)", text, e.Status, e.Code)
}

// A Client asks one node. It may be used concurrently.
type Client struct {
	base string
	http *http.Client
}

// New returns a client of the node at base, such as http://127.0.0.1:8101.
func New(base string) (*Client, error) {
	u, err := url.Parse(base)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("reading a node's address: %.80q, want http://host:port", base)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = 64
	transport.Proxy = nil
	return &Client{base: strings.TrimRight(base, "/"), http: &http.Client{Transport: transport, Timeout: 30 * time.Second}}, nil
}

// Base returns the node's address.
func (c *Client) Base() string { return c.base }

// Close drops idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Verify asks for a verdict.
func (c *Client) Verify(ctx context.Context, in httpapi.Verify) (*verdict.Verdict, error) {
	var out verdict.Verdict
	if kind := formats.MediaType(in.Credential); kind != formats.TextType {
		return &out, c.call(ctx, http.MethodPost, "/v1/verify?"+verifyQuery(in), kind, "", []byte(in.Credential), &out)
	}
	body, err := strictjson.Marshal(in)
	if err != nil {
		return nil, err
	}
	return &out, c.call(ctx, http.MethodPost, "/v1/verify", "application/json", "", body, &out)
}

// verifyQuery holds what is asked beside what is too long for JSON's limit, or no text.
func verifyQuery(in httpapi.Verify) string {
	q := url.Values{}
	set := func(name, value string) {
		if value != "" {
			q.Set(name, value)
		}
	}
	if !in.ValidAt.IsZero() {
		q.Set("validAt", in.ValidAt.String())
	}
	if in.AcceptStale {
		q.Set("acceptStale", "true")
	}
	if in.Disclose {
		q.Set("disclose", "true")
	}
	if in.Index > 0 {
		q.Set("index", strconv.FormatUint(in.Index, 10))
	}
	set("nonce", in.Nonce)
	set("audience", in.Audience)
	set("consistency", in.Consistency)
	return q.Encode()
}

// PushBatch pushes a status batch that the authority signed.
func (c *Client) PushBatch(ctx context.Context, token string, signed []byte) (httpapi.Receipt, error) {
	var out httpapi.Receipt
	return out, c.call(ctx, http.MethodPost, "/v1/status-batches", httpapi.BatchType, token, signed, &out)
}

// PushPublished is PushBatch that also waits until another province has confirmed the batch. When none has in time, the
// error is a *ProblemError with code not-published and the receipt: the batch is durable all the same.
func (c *Client) PushPublished(ctx context.Context, token string, signed []byte) (httpapi.Receipt, error) {
	var out httpapi.Receipt
	return out, c.call(ctx, http.MethodPost, "/v1/status-batches?wait=published", httpapi.BatchType, token, signed, &out)
}

// PushEvents pushes changes for the cluster to sign with its operator key, under a new idempotency key.
func (c *Client) PushEvents(ctx context.Context, token string, in httpapi.Events) (httpapi.Receipt, error) {
	return c.PushEventsOnce(ctx, token, NewKey(), in)
}

// NewKey returns a new idempotency key.
func NewKey() string { return rand.Text() }

// PushEventsOnce is PushEvents under an idempotency key, so that the same may be sent again when its outcome is unknown.
func (c *Client) PushEventsOnce(ctx context.Context, token, key string, in httpapi.Events) (httpapi.Receipt, error) {
	var out httpapi.Receipt
	body, err := strictjson.Marshal(in)
	if err != nil {
		return out, err
	}
	return out, c.callWith(ctx, http.MethodPost, "/v1/status-batches", "application/json", token, http.Header{httpapi.IdempotencyKey: {key}}, body, &out)
}

// Places asks for the places of credentials that are about to be signed in the Token Status Lists that the province publishes. It may be sent again.
func (c *Client) Places(ctx context.Context, token string, in httpapi.PlacesRequest) (httpapi.Places, error) {
	var out httpapi.Places
	body, err := strictjson.Marshal(in)
	if err != nil {
		return out, err
	}
	if err := c.call(ctx, http.MethodPost, "/v1/status-places", "application/json", token, body, &out); err != nil {
		return out, err
	}
	if len(out.Places) != len(in.Credentials) {
		return out, fmt.Errorf("asking %s: %w: %d places for %d credentials", c.base, ErrResponse, len(out.Places), len(in.Credentials))
	}
	return out, nil
}

// ImportCRL hands in a CRL (DER) of the authority's CA: with plan the answer holds the events for the authority to sign,
// else the cluster signs them with its operator key. The same CRL goes again until the answer is complete.
func (c *Client) ImportCRL(ctx context.Context, token string, der []byte, plan bool) (httpapi.CRLImport, error) {
	path := "/v1/crls"
	if plan {
		path += "?plan=true"
	}
	var out httpapi.CRLImport
	return out, c.call(ctx, http.MethodPost, path, httpapi.CRLType, token, der, &out)
}

// PublishNational hands a national list to the node.
func (c *Client) PublishNational(ctx context.Context, envelope []byte) (httpapi.Adopted, error) {
	var out httpapi.Adopted
	return out, c.call(ctx, http.MethodPost, "/v1/national-list", "application/json", "", envelope, &out)
}

// PublishList hands a trust list to a node of the province that it is of, or of that province's host.
func (c *Client) PublishList(ctx context.Context, envelope []byte) (httpapi.Adopted, error) {
	var out httpapi.Adopted
	return out, c.call(ctx, http.MethodPost, "/v1/trust-lists", "application/json", "", envelope, &out)
}

// PlanCompaction asks a node what its province's log may drop: the statement in an envelope without signatures. It needs
// an operator's token.
func (c *Client) PlanCompaction(ctx context.Context, token string, retention time.Duration) ([]byte, error) {
	return c.patient().roundTrip(ctx, http.MethodGet, "/v1/compaction?retention="+strconv.FormatInt(int64(retention/time.Second), 10), "", token, nil)
}

// Compact hands a signed compaction statement to a node of the province that it is of.
func (c *Client) Compact(ctx context.Context, envelope []byte) (httpapi.Adopted, error) {
	var out httpapi.Adopted
	return out, c.patient().call(ctx, http.MethodPost, "/v1/compaction", "application/json", "", envelope, &out)
}

// patient returns a client that waits for as long as a compaction may take.
func (c *Client) patient() *Client {
	transport := *c.http
	transport.Timeout = httpapi.CompactionTime + 20*time.Second
	return &Client{base: c.base, http: &transport}
}

// Node asks what the node believes and how current that is.
func (c *Client) Node(ctx context.Context) (httpapi.NodeState, error) {
	var out httpapi.NodeState
	return out, c.call(ctx, http.MethodGet, "/v1/node", "", "", nil, &out)
}

// Federation asks how the node's cluster stands with every province. With an operator's token the peers are shown, too.
func (c *Client) Federation(ctx context.Context, token string) (httpapi.FederationState, error) {
	var out httpapi.FederationState
	return out, c.call(ctx, http.MethodGet, "/v1/federation", "", token, nil, &out)
}

// Import hands the node one line of an exported file. It needs an operator's token.
func (c *Client) Import(ctx context.Context, token string, line []byte) (httpapi.Imported, error) {
	var out httpapi.Imported
	return out, c.call(ctx, http.MethodPost, "/v1/federation/import", "application/json", token, line, &out)
}

// Status asks what the status log of a province says about a random handle (32 hexadecimal digits).
func (c *Client) Status(ctx context.Context, province trust.Province, handle string) (httpapi.CredentialStatus, error) {
	var out httpapi.CredentialStatus
	query := url.Values{"province": {string(province)}, "handle": {handle}}
	return out, c.call(ctx, http.MethodGet, "/v1/credentials/status?"+query.Encode(), "", "", nil, &out)
}

// Ask asks for the status of a credential by its handle, or by its identifier, which takes an access token. An authority
// of the node's province is told under which subject it speaks of the credential.
func (c *Client) LookupStatus(ctx context.Context, token string, in httpapi.StatusRequest) (httpapi.CredentialStatus, error) {
	var out httpapi.CredentialStatus
	body, err := strictjson.Marshal(in)
	if err != nil {
		return out, err
	}
	return out, c.call(ctx, http.MethodPost, "/v1/credentials/status", "application/json", token, body, &out)
}

// Uses asks a node of a credential's province where the credential was judged, with the access token of the authority that
// issued it or of the platform for holders.
func (c *Client) Uses(ctx context.Context, token string, in httpapi.UsesRequest) (httpapi.Uses, error) {
	var out httpapi.Uses
	body, err := strictjson.Marshal(in)
	if err != nil {
		return out, err
	}
	return out, c.call(ctx, http.MethodPost, "/v1/credentials/uses", "application/json", token, body, &out)
}

// Raw returns the body of a GET, such as an envelope as carried.
func (c *Client) Raw(ctx context.Context, path string) ([]byte, error) {
	return c.roundTrip(ctx, http.MethodGet, path, "", "", nil)
}

// Ready reports whether the node is ready; the text is what it says of each check.
func (c *Client) Ready(ctx context.Context) (ready bool, text string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+"/readyz?verbose", nil)
	if err != nil {
		return false, "", err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return false, "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return resp.StatusCode == http.StatusOK, string(body), err
}

func (c *Client) call(ctx context.Context, method, path, kind, token string, body []byte, out any) error {
	return c.callWith(ctx, method, path, kind, token, nil, body, out)
}

func (c *Client) callWith(ctx context.Context, method, path, kind, token string, more http.Header, body []byte, out any) error {
	answer, err := c.roundTripWith(ctx, method, path, kind, token, more, body)
	if err != nil {
		return err
	}
	if err := strictjson.Unmarshal(answer, out); err != nil {
		return fmt.Errorf("asking %s: %w: %v", c.base, ErrResponse, err)
	}
	return nil
}

func (c *Client) roundTrip(ctx context.Context, method, path, kind, token string, body []byte) ([]byte, error) {
	return c.roundTripWith(ctx, method, path, kind, token, nil, body)
}

func (c *Client) roundTripWith(ctx context.Context, method, path, kind, token string, more http.Header, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for name, values := range more {
		req.Header[name] = values
	}
	if more != nil {
		// With an idempotency key Go's transport would send the request again by itself, and tell of the last attempt alone:
		// "connection refused", say, when the one before took effect. The caller repeats, and knows what may have happened.
		req.GetBody = nil
	}
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("asking a node: %w", err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, fmt.Errorf("reading the answer of %s: %w", c.base, err)
	}
	if resp.StatusCode == http.StatusOK {
		return answer, nil
	}
	var p httpapi.Problem
	if err := strictjson.Unmarshal(answer, &p); err != nil {
		return nil, fmt.Errorf("asking %s: %w: status %s", c.base, ErrResponse, resp.Status)
	}
	return nil, &ProblemError{p}
}
