// Package client calls the HTTP API of nodes and mirrors. The hutong commands use it too.
// The package is provisional: it may change in a minor release (docs/reference/stability.md).
//
// A credential that fails a check is a verdict, not an error. An error is a [*ProblemError] if the
// node refused the request, wraps [ErrUnexpectedResponse] if the server is not a node, and
// otherwise comes from the connection or the context. Unless its comment says otherwise, a call
// reads at most 256 MiB, and fails after 30 seconds in which less than 64 KiB was transferred. With
// a body of more than 64 KiB, that limit applies to each address separately. If the upload stalls,
// the error wraps [api.ErrUploadStalled].
//
// A node of a later release may send members and values that this release does not know. The client
// ignores such members. It passes an unknown result, outcome, standing or code on unchanged, so
// compare with the one value that you accept. An unknown status is statuslog.StatusUnknown.
//
// The package reads no file and no environment variable, and has no settings outside [Config]. It
// trusts the server that it calls: it verifies neither verdicts nor the signed files that it
// downloads. To verify without trusting a node, use package
// [github.com/hutong-project/hutong/node/mirror/folder].
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// ErrUnexpectedResponse is returned when the server is not a Hutong node, or a known member of its
// response is missing or malformed.
var ErrUnexpectedResponse = errors.New("unexpected response")

// A ProblemError is an error response from the node.
type ProblemError struct{ api.Problem }

// Error returns the title, the code and the detail.
func (e *ProblemError) Error() string {
	text := e.Title
	if e.Detail != "" {
		text += ": " + e.Detail
	}

	return fmt.Sprintf("%s (%d %s)", text, e.Status, e.Code)
}

// Is makes the problem api.CodeUploadStalled match api.ErrUploadStalled.
func (e *ProblemError) Is(target error) bool {
	return target == api.ErrUploadStalled && e.Code == api.CodeUploadStalled
}

// Config holds what a Client needs besides the address. The zero value is usable.
type Config struct {
	// HTTP sends the requests, and so determines the CAs, client certificates and proxies. If it is
	// nil, a client with NewTransport is used. A non-zero Timeout replaces the time limits of all
	// calls, including streams, uploads and downloads. Redirects are never followed.
	HTTP *http.Client
	// Signer signs the calls that pass ByCertificate as their token. It is optional.
	Signer *api.RequestSigner

	// Region is where the caller is, as a GB/T 2260 code such as 330100. Addresses in that region
	// or its city come first. It is optional.
	Region string
	// DiscoveryAllowlist makes the client use the province's address list too, but only the
	// addresses in these domains or IP ranges, such as hutong.zj.example or 10.33.0.0/16. Name only
	// what the province controls. Empty means no discovery.
	DiscoveryAllowlist []string
	// ProbeTimeout is how long an address may be silent before it is probed, and then how long the
	// probe may take before the call goes to another address. The default is 500 ms. A failed
	// address is probed again after ten times that.
	ProbeTimeout time.Duration
}

// A Client calls the nodes and mirrors of one province. It is safe for concurrent use.
type Client struct {
	pool       *endpointPool
	httpClient http.Client
	signer     *api.RequestSigner
}

// New returns a client for one address, such as http://127.0.0.1:8101 or, behind a proxy,
// https://portal.example/hutong, or for a comma-separated list of addresses; see MirrorPrefix. It
// opens no connection. It fails if an address is not http or https with a host, if the addresses
// mix the two, or if cfg is malformed.
//
// With one address and no discovery, every call is sent to that address once. Otherwise a call goes
// to the nearest fresh address that may receive it. If that address fails or reports that it is not
// fresh, the call moves on to the next, provided that a retry is safe (docs/formats/addresses.md).
func New(addresses string, cfg Config) (*Client, error) {
	configuredEndpoints, err := parseAddresses(addresses)
	if err != nil {
		return nil, err
	}

	allowlist, err := parseAllowlist(cfg.DiscoveryAllowlist)
	if err != nil {
		return nil, err
	}

	if cfg.Region != "" && !regionCodePattern.MatchString(cfg.Region) {
		return nil, fmt.Errorf("invalid region %.20q: must be six digits, such as 330100", cfg.Region)
	}

	if cfg.HTTP == nil {
		cfg.HTTP = &http.Client{Transport: NewTransport()}
	}

	c := &Client{httpClient: *cfg.HTTP, signer: cfg.Signer}

	// Never follow a redirect, which could lead to an untrusted server.
	c.httpClient.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.pool = &endpointPool{
		configuredEndpoints: configuredEndpoints,
		endpoints:           configuredEndpoints,
		region:              cfg.Region,
		allowlist:           allowlist,
		probeTimeout:        cmp.Or(max(cfg.ProbeTimeout, 0), defaultProbeTimeout),
		fetchAddressList:    c.fetchAddressList,
		probeCancels:        map[*endpoint]context.CancelFunc{},
		probeDoneCh:         make(chan struct{}),
	}
	return c, nil
}

// NewTransport returns a new transport like the default one of a Client, for the caller to adjust.
// It trusts the system's CAs, uses no proxy and keeps up to 512 idle connections to a node.
func NewTransport() *http.Transport {
	t := &http.Transport{}
	if defaultTransport, ok := http.DefaultTransport.(*http.Transport); ok { // a program may have replaced it
		t = defaultTransport.Clone()
	}

	t.MaxIdleConns = 512
	t.MaxIdleConnsPerHost = 512
	t.Proxy = nil
	return t
}

// BaseURL returns the address of the first node, which gets the calls that are about one node.
func (c *Client) BaseURL() string { return c.pool.primaryEndpoint().baseURL }

// Close ends the probes and drops the idle connections of the HTTP client. The Client stays usable.
func (c *Client) Close() {
	c.pool.stopProbes()
	c.httpClient.CloseIdleConnections()
}

// Verify returns the verdict on one credential. A credential of more than api.MaxFileBytes bytes is
// not sent: the error is the refusal trust.TooLarge.
func (c *Client) Verify(ctx context.Context, req verdict.Request) (*verdict.Verdict, error) {
	return c.VerifyAs(ctx, "", req)
}

// VerifyAs is like Verify, but acts on behalf of a requester. If req.Purpose is set, the node sends
// a province's own code to its home province. That province may use up the code, so do not retry
// after an error: ask the holder for a fresh code.
func (c *Client) VerifyAs(ctx context.Context, token string, req verdict.Request) (*verdict.Verdict, error) {
	return callVerify(ctx, c, newVerifyRequest("/v1/verify", token, req), req, verdictQuality)
}

type followUpKey struct{}

// WithFollowUp returns a context in which a node does not count Verify, VerifyAs or ShowPage as a
// check; see api.FollowUpHeader.
func WithFollowUp(ctx context.Context) context.Context {
	return context.WithValue(ctx, followUpKey{}, true)
}

// ShowPage verifies a credential and returns its fields and the given page, numbered from 1, along
// with as many following pages as the node sends at once. Each call is recorded as a disclosure.
// token identifies the requester in that record, and may be empty.
func (c *Client) ShowPage(
	ctx context.Context,
	token string,
	req verdict.Request,
	pageNumber int,
) (*disclosure.Rendering, error) {
	r := newVerifyRequest("/v1/verify/pages/"+strconv.Itoa(pageNumber), token, req)
	out, err := callVerify(
		ctx,
		c,
		r,
		req,
		func(s *disclosure.Rendering) responseQuality { return verdictQuality(s.Verdict) },
	)
	for i, page := range out.Pages {
		// a node does not send a bare PDF back
		if page.PDF == nil && page.PDFBytes > 0 && page.PDFBytes <= len(req.Credential) {
			out.Pages[i].PDF = []byte(req.Credential[:page.PDFBytes])
		}
	}

	return out, err
}

// CheckReceipt reports whether a receipt is genuine. input is the receipt's file, the text of its
// code, or a photo of the code. A server that may be missing the newest national list refuses with
// the code not-ready.
func (c *Client) CheckReceipt(ctx context.Context, input string) (*receipt.Finding, error) {
	req := verdict.Request{Credential: input}
	return callVerify(
		ctx,
		c,
		newVerifyRequest("/v1/receipts/check", "", req),
		req,
		func(*receipt.Finding) responseQuality {
			return responseQuality{grade: gradeDecided}
		},
	)
}

// callVerify is callWithFallback for a request that carries verifyReq.
func callVerify[T any](
	ctx context.Context,
	c *Client,
	r request,
	verifyReq verdict.Request,
	qualityOf func(*T) responseQuality,
) (*T, error) {
	if len(verifyReq.Credential) > api.MaxFileBytes {
		return new(T), trust.Refuse(trust.TooLarge, "the file is %d bytes, but a node accepts at most %d",
			len(verifyReq.Credential), api.MaxFileBytes)
	}

	out, err := callWithFallback(ctx, c, r, qualityOf)
	return &out, err
}

func newVerifyRequest(path, token string, verifyReq verdict.Request) request {
	r := request{path: path, token: token, target: verifyTarget(verifyReq)}
	if verifyReq.Purpose == "" { // otherwise the home province may use up a live code
		r.retry = retryReadOnly
	}

	switch mediaType := formats.MediaType(verifyReq.Credential); {
	case mediaType == formats.TextType:
		r.jsonBody = verifyReq
	case verifyReq.HolderName != nil || verifyReq.HolderNumber != nil: // proxies log URLs
		r.contentType, r.body = encodeVerifyForm(verifyReq, mediaType)
	default:
		r.path = path + "?" + api.VerifyURLQuery(verifyReq)
		r.contentType = mediaType
		r.body = bytes.NewReader([]byte(verifyReq.Credential))
	}

	return r
}

// encodeVerifyForm encodes a file of a media type with its parameters. Writing to a buffer cannot
// fail.
func encodeVerifyForm(req verdict.Request, mediaType string) (contentType string, _ *bytes.Reader) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	parameters, _ := url.ParseQuery(api.VerifyURLQuery(req))
	for name := range parameters {
		_ = form.WriteField(name, parameters.Get(name))
	}

	file, _ := form.CreatePart(textproto.MIMEHeader{
		"Content-Disposition": {`form-data; name="credential"`},
		"Content-Type":        {mediaType},
	})
	_, _ = io.WriteString(file, req.Credential)
	_ = form.Close()
	return form.FormDataContentType(), bytes.NewReader(body.Bytes())
}

func verifyTarget(req verdict.Request) requestTarget {
	if req.Purpose != "" || req.Index != 0 || req.Consistency == "linearizable" {
		return anyNode
	}

	return anyEndpoint
}

// PushBatch pushes a status batch that the authority signed.
func (c *Client) PushBatch(ctx context.Context, token string, signedBatch []byte) (api.Receipt, error) {
	r := request{
		path:        "/v1/status-batches",
		token:       token,
		contentType: api.BatchMediaType,
		body:        bytes.NewReader(signedBatch),
		retry:       retryIdempotent,
	}
	return call[api.Receipt](ctx, c, r)
}

// PushBatchAndWait is like PushBatch, but waits until another province confirms the batch. After a
// timeout the batch is still durable, and the error is a *ProblemError with the code not-published
// and the receipt.
func (c *Client) PushBatchAndWait(ctx context.Context, token string, signedBatch []byte) (api.Receipt, error) {
	r := request{
		path:        "/v1/status-batches?wait=published",
		token:       token,
		contentType: api.BatchMediaType,
		body:        bytes.NewReader(signedBatch),
		retry:       retryIdempotent,
	}
	return call[api.Receipt](ctx, c, r)
}

// PushEvents pushes changes for the cluster to sign with its operator key, under a new idempotency key.
func (c *Client) PushEvents(ctx context.Context, token string, events api.Events) (api.Receipt, error) {
	return c.PushEventsOnce(ctx, token, NewIdempotencyKey(), events)
}

// NewIdempotencyKey returns a new idempotency key.
func NewIdempotencyKey() string { return rand.Text() }

// PushEventsOnce is PushEvents with the caller's idempotency key, which makes a retry after an
// unknown outcome safe.
func (c *Client) PushEventsOnce(ctx context.Context, token, key string, events api.Events) (api.Receipt, error) {
	if key == "" {
		return api.Receipt{}, errors.New("pushing events: the idempotency key is empty")
	}

	return call[api.Receipt](ctx, c, request{
		path:           "/v1/status-batches",
		token:          token,
		idempotencyKey: key,
		jsonBody:       events,
		retry:          retryIdempotent,
	})
}

// PushEventsAndWait is PushEventsOnce, and waits as PushBatchAndWait does. key must not be empty.
func (c *Client) PushEventsAndWait(ctx context.Context, token, key string, events api.Events) (api.Receipt, error) {
	return call[api.Receipt](ctx, c, request{
		path:           "/v1/status-batches?wait=published",
		token:          token,
		idempotencyKey: key,
		jsonBody:       events,
		retry:          retryPolicyForKey(key),
	})
}

// ImportCRL imports a CRL (DER) of the authority's CA. Repeat the call until the response is complete.
func (c *Client) ImportCRL(ctx context.Context, token string, der []byte) (api.CRLImport, error) {
	r := request{
		path:        "/v1/crls",
		token:       token,
		contentType: api.CRLMediaType,
		body:        bytes.NewReader(der),
		retry:       retryIdempotent,
	}
	return call[api.CRLImport](ctx, c, r)
}

// PublishNationalList submits a national list. It waits like PublishTrustList.
func (c *Client) PublishNationalList(ctx context.Context, envelope []byte) (api.ListAccepted, error) {
	return call[api.ListAccepted](ctx, c, request{
		path:          "/v1/national-list",
		isLongRunning: true,
		body:          bytes.NewReader(envelope),
		retry:         retryIdempotent,
	})
}

// PublishTrustList submits a trust list. The node must belong to the list's province. A large
// list or a long status log can take minutes, so the call waits for as long as the node responds to
// probes. A cluster that has no list yet needs PublishFirstTrustList.
func (c *Client) PublishTrustList(ctx context.Context, envelope []byte) (api.ListAccepted, error) {
	return c.PublishFirstTrustList(ctx, "", envelope)
}

// PublishFirstTrustList is PublishTrustList with an operator's token.
func (c *Client) PublishFirstTrustList(ctx context.Context, token string, envelope []byte) (api.ListAccepted, error) {
	return call[api.ListAccepted](ctx, c, request{
		path:          "/v1/trust-lists",
		token:         token,
		isLongRunning: true,
		body:          bytes.NewReader(envelope),
		retry:         retryIdempotent,
	})
}

// Node returns the state of the first node.
func (c *Client) Node(ctx context.Context) (api.NodeState, error) {
	return call[api.NodeState](ctx, c, request{path: "/v1/node", target: firstNode})
}

// Federation returns the state of the exchange with every province. With an operator's token it
// includes the peers.
func (c *Client) Federation(ctx context.Context, token string) (api.FederationState, error) {
	return call[api.FederationState](ctx, c, request{path: "/v1/federation", token: token, target: firstNode})
}

// Snapshot writes a backup to w and returns its size. It waits like PublishTrustList. Only verifying
// the backup's digest proves it complete.
func (c *Client) Snapshot(ctx context.Context, token string, w io.Writer) (int64, error) {
	return download(ctx, c, request{path: "/v1/snapshot", token: token, isLongRunning: true}, w)
}

// Status looks up a credential by its status handle (32 hexadecimal digits).
func (c *Client) Status(ctx context.Context, province trust.Province, handle string) (api.CredentialStatus, error) {
	return c.StatusAt(ctx, province, handle, Local())
}

// LookupStatus looks up a credential by handle or, with an access token, by identifier.
func (c *Client) LookupStatus(ctx context.Context, token string, req api.StatusRequest) (api.CredentialStatus, error) {
	return callWithFallback(ctx, c, request{
		path:     "/v1/credentials/status",
		token:    token,
		jsonBody: req,
		retry:    retryReadOnly,
	}, statusQuality)
}

// UsageRecords returns usage records from the credential's home province. It needs the token of the
// issuing authority or the holder platform.
func (c *Client) UsageRecords(ctx context.Context, token string, req api.UsageRequest) (api.UsagePage, error) {
	return call[api.UsagePage](
		ctx,
		c,
		request{path: "/v1/credentials/uses", token: token, jsonBody: req, retry: retryReadOnly},
	)
}

// FetchRaw returns the response body of a GET request, such as a signed envelope. Any node serves
// signed lists. All other paths go to the first node.
func (c *Client) FetchRaw(ctx context.Context, path string) ([]byte, error) {
	if strings.HasPrefix(path, "/v1/national-list") || strings.HasPrefix(path, "/v1/trust-lists/") {
		return c.callRaw(ctx, request{path: path, retry: retryReadOnly})
	}

	return c.callRaw(ctx, request{path: path, target: firstNode})
}

// Ready reports whether the node is ready, with the result of each check as text.
func (c *Client) Ready(ctx context.Context) (ready bool, text string, err error) {
	ep := c.pool.primaryEndpoint()
	r := request{path: "/readyz?verbose"}
	ctx, watchdog := api.WatchRequest(ctx, c.timeLimit(r))
	defer watchdog.Stop()

	resp, err := c.send(ctx, ep, r)
	if err != nil {
		return false, "", err
	}

	body, err := readAndClose(ep, r, resp.Body)
	return resp.StatusCode == http.StatusOK, string(body), err
}
