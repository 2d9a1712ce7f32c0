// Package client calls the HTTP API of nodes and mirrors. The hutong commands use it too.
// The package is provisional: it may change in a minor release (docs/reference/stability.md).
//
// A credential that fails a check is a verdict, not an error. An error is a [*ProblemError] if the
// node refused the request, wraps [ErrResponse] if the server is not a node, and otherwise comes
// from the connection or the context. A call takes at most 30 seconds and reads at most 64 MiB
// unless its comment says otherwise. With a body of more than [api.UploadChunk], each address has
// those seconds, and the time in which the body moves does not count. If it stops moving, the error
// wraps [api.ErrStalled].
//
// A node of a later release may send members and values that this one lacks. The client ignores
// such members. It passes an unknown result, outcome, standing or code on unchanged, so compare
// with the one value that you accept. An unknown status is statuslog.StatusUnknown.
//
// The package reads no file and no environment variable, and has no settings outside [Config]. It
// trusts the server that it calls: it verifies neither verdicts nor the signed files that it
// downloads. To verify without trusting a node, use package
// [github.com/hutong-project/hutong/trust/offline].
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

// ErrResponse is returned when the server is not a Hutong node, or a known member of its response
// is missing or malformed.
var ErrResponse = errors.New("unexpected response")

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

// Is makes the problem api.UploadStalled match api.ErrStalled.
func (e *ProblemError) Is(target error) bool {
	return target == api.ErrUploadStalled && e.Code == api.CodeUploadStalled
}

// Config holds what a Client needs besides the address. The zero value is usable.
type Config struct {
	// HTTP sends the requests, and so decides about CAs, client certificates and proxies. Nil
	// selects a client with NewTransport. A Timeout other than zero replaces the time limits of all
	// calls, also of streams, uploads and downloads. Redirects are never followed.
	HTTP *http.Client
	// Signer signs the calls that pass ByCertificate as their token. It is optional.
	Signer *api.Signer

	// Region is where the caller is, as a GB/T 2260 code such as 330100. Addresses in that region
	// or its city come first. It is optional.
	Region string
	// Discover makes the client use the province's address list too, but only the addresses in
	// these domains or IP ranges, such as hutong.zj.example or 10.33.0.0/16. Name only what the
	// province controls. Empty means no discovery.
	Discover []string
	// ProbeTimeout is how long an address may be silent before it is probed, and then how long the
	// probe may take before the call goes to another address. The default is 500 ms. A failed
	// address is probed again after ten times that.
	ProbeTimeout time.Duration
}

// A Client calls the nodes and mirrors of one province. It is safe for concurrent use.
type Client struct {
	book   *book
	http   http.Client
	signer *api.Signer
}

// New returns a client of one address, such as http://127.0.0.1:8101 or, behind a proxy,
// https://portal.example/hutong, or of several with commas between them; see MirrorPrefix. It opens
// no connection. It fails if an address is not http or https with a host, if the addresses mix the
// two, or if cfg is malformed.
//
// With one address and no discovery, every call goes there once. Otherwise a call goes to the
// nearest fresh address that may have it, and to the next if that fails or says that it is not
// fresh, and a repetition is safe (docs/formats/addresses.md).
func New(addresses string, cfg Config) (*Client, error) {
	given, err := parseAddresses(addresses)
	if err != nil {
		return nil, err
	}

	fence, err := parseFence(cfg.Discover)
	if err != nil {
		return nil, err
	}

	if cfg.Region != "" && !regionCode.MatchString(cfg.Region) {
		return nil, fmt.Errorf("reading the region: %.20q, want six digits such as 330100", cfg.Region)
	}

	if cfg.HTTP == nil {
		cfg.HTTP = &http.Client{Transport: NewTransport()}
	}

	c := &Client{http: *cfg.HTTP, signer: cfg.Signer}

	// it could lead to a stranger
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.book = &book{
		given:        given,
		all:          given,
		region:       cfg.Region,
		fence:        fence,
		probeTimeout: cmp.Or(max(cfg.ProbeTimeout, 0), defaultProbeTimeout),
		fetch:        c.fetchList,
		probes:       map[*address]context.CancelFunc{},
		changed:      make(chan struct{}),
	}
	return c, nil
}

// NewTransport returns a new transport like the default one of a Client, for the caller to adjust.
// It trusts the system's CAs, uses no proxy and keeps up to 64 idle connections to a node.
func NewTransport() *http.Transport {
	t := &http.Transport{}
	if standard, ok := http.DefaultTransport.(*http.Transport); ok { // a program may have replaced it
		t = standard.Clone()
	}

	t.MaxIdleConns = 512
	t.MaxIdleConnsPerHost = 512
	t.Proxy = nil
	return t
}

// Base returns the address of the first node, which gets the calls that are about one node.
func (c *Client) Base() string { return c.book.first().base }

// Close ends the probes and drops the idle connections of the HTTP client. The Client stays usable.
func (c *Client) Close() {
	c.book.close()
	c.http.CloseIdleConnections()
}

// Verify returns the verdict on one credential. One of more than api.MaxFile bytes is not sent: the
// error is the refusal trust.TooLarge.
func (c *Client) Verify(ctx context.Context, in verdict.Request) (*verdict.Verdict, error) {
	return c.VerifyAs(ctx, "", in)
}

// VerifyAs is like Verify, in the name of a requester. With in.Purpose, the node sends a province's
// own code to its home. The home may spend the code, so do not repeat the call after an error: ask
// the holder for a fresh code.
func (c *Client) VerifyAs(ctx context.Context, token string, in verdict.Request) (*verdict.Verdict, error) {
	return callVerify(ctx, c, verifyRequest("/v1/verify", token, in), in, verdictQuality)
}

// ShowPage verifies a credential and returns its fields and the page of this number, from 1, with
// as many following pages as the node sends at once. Each call leaves the record of a disclosure.
// token names a requester in that record, and may be empty.
func (c *Client) ShowPage(
	ctx context.Context,
	token string,
	in verdict.Request,
	number int,
) (*disclosure.Showing, error) {
	r := verifyRequest("/v1/verify/pages/"+strconv.Itoa(number), token, in)
	out, err := callVerify(ctx, c, r, in, func(s *disclosure.Showing) quality { return verdictQuality(s.Verdict) })
	for i, page := range out.Pages {
		// a node does not send a bare PDF back
		if page.PDF == nil && page.PDFBytes > 0 && page.PDFBytes <= len(in.Credential) {
			out.Pages[i].PDF = []byte(in.Credential[:page.PDFBytes])
		}
	}

	return out, err
}

// CheckReceipt says whether a receipt is genuine. input is its file, the text of its code, or a
// photo of that. A server that may lack the newest national list refuses with the code not-ready.
func (c *Client) CheckReceipt(ctx context.Context, input string) (*receipt.Finding, error) {
	in := verdict.Request{Credential: input}
	return callVerify(ctx, c, verifyRequest("/v1/receipts/check", "", in), in, func(*receipt.Finding) quality {
		return quality{grade: decided}
	})
}

// callVerify is callFor for a request that carries in.
func callVerify[T any](
	ctx context.Context,
	c *Client,
	r request,
	in verdict.Request,
	qualityOf func(*T) quality,
) (*T, error) {
	if len(in.Credential) > api.MaxFileBytes {
		return new(T), trust.Refuse(trust.TooLarge, "the file has %d bytes, and a node takes at most %d",
			len(in.Credential), api.MaxFileBytes)
	}

	out, err := callFor(ctx, c, r, qualityOf)
	return &out, err
}

func verifyRequest(path, token string, in verdict.Request) request {
	r := request{path: path, token: token, to: verifyTarget(in)}
	if in.Purpose == "" { // otherwise the home may spend a live code
		r.again = harmless
	}

	switch kind := formats.MediaType(in.Credential); {
	case kind == formats.TextType:
		r.json = in
	case in.HolderName != nil || in.HolderNumber != nil: // proxies log URLs
		r.contentType, r.body = verifyForm(in, kind)
	default:
		r.path = path + "?" + api.VerifyURLQuery(in)
		r.contentType = kind
		r.body = bytes.NewReader([]byte(in.Credential))
	}

	return r
}

// verifyForm encodes a file of a media type with its parameters. Writing to a buffer cannot fail.
func verifyForm(in verdict.Request, kind string) (contentType string, _ *bytes.Reader) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	parameters, _ := url.ParseQuery(api.VerifyURLQuery(in))
	for name := range parameters {
		_ = form.WriteField(name, parameters.Get(name))
	}

	file, _ := form.CreatePart(textproto.MIMEHeader{
		"Content-Disposition": {`form-data; name="credential"`},
		"Content-Type":        {kind},
	})
	_, _ = io.WriteString(file, in.Credential)
	_ = form.Close()
	return form.FormDataContentType(), bytes.NewReader(body.Bytes())
}

func verifyTarget(in verdict.Request) target {
	if in.Purpose != "" || in.Index != 0 || in.Consistency == "linearizable" {
		return anyNode
	}

	return anywhere
}

// PushBatch pushes a status batch that the authority signed.
func (c *Client) PushBatch(ctx context.Context, token string, signed []byte) (api.Receipt, error) {
	r := request{
		path:        "/v1/status-batches",
		token:       token,
		contentType: api.BatchMediaType,
		body:        bytes.NewReader(signed),
		again:       idempotent,
	}
	return call[api.Receipt](ctx, c, r)
}

// PushPublished is like PushBatch, but waits until another province confirms the batch. After a
// timeout the batch is still durable, and the error is a *ProblemError with the code not-published
// and the receipt.
func (c *Client) PushPublished(ctx context.Context, token string, signed []byte) (api.Receipt, error) {
	r := request{
		path:        "/v1/status-batches?wait=published",
		token:       token,
		contentType: api.BatchMediaType,
		body:        bytes.NewReader(signed),
		again:       idempotent,
	}
	return call[api.Receipt](ctx, c, r)
}

// PushEvents pushes changes for the cluster to sign with its operator key, under a new idempotency key.
func (c *Client) PushEvents(ctx context.Context, token string, in api.Events) (api.Receipt, error) {
	return c.PushEventsOnce(ctx, token, NewKey(), in)
}

// NewKey returns a new idempotency key.
func NewKey() string { return rand.Text() }

// PushEventsOnce is PushEvents with the caller's idempotency key, which makes a retry after an
// unknown outcome safe.
func (c *Client) PushEventsOnce(ctx context.Context, token, key string, in api.Events) (api.Receipt, error) {
	if key == "" {
		return api.Receipt{}, errors.New("pushing events: the idempotency key is empty")
	}

	return call[api.Receipt](ctx, c, request{
		path:  "/v1/status-batches",
		token: token,
		key:   key,
		json:  in,
		again: idempotent,
	})
}

// PushEventsPublished is PushEventsOnce, and waits as PushPublished does. key must not be empty.
func (c *Client) PushEventsPublished(ctx context.Context, token, key string, in api.Events) (api.Receipt, error) {
	return call[api.Receipt](ctx, c, request{
		path:  "/v1/status-batches?wait=published",
		token: token,
		key:   key,
		json:  in,
		again: keyed(key),
	})
}

// ImportCRL imports a CRL (DER) of the authority's CA. Repeat the call until the response is complete.
func (c *Client) ImportCRL(ctx context.Context, token string, der []byte) (api.CRLImport, error) {
	r := request{
		path:        "/v1/crls",
		token:       token,
		contentType: api.CRLMediaType,
		body:        bytes.NewReader(der),
		again:       idempotent,
	}
	return call[api.CRLImport](ctx, c, r)
}

// PublishNational submits a national list.
func (c *Client) PublishNational(ctx context.Context, envelope []byte) (api.ListAccepted, error) {
	return call[api.ListAccepted](ctx, c, request{
		path:  "/v1/national-list",
		body:  bytes.NewReader(envelope),
		again: idempotent,
	})
}

// PublishList submits a trust list. The node must belong to the list's province.
func (c *Client) PublishList(ctx context.Context, envelope []byte) (api.ListAccepted, error) {
	return call[api.ListAccepted](ctx, c, request{
		path:  "/v1/trust-lists",
		body:  bytes.NewReader(envelope),
		again: idempotent,
	})
}

// PublishListUntilCounted repeats PublishList until the cluster has counted its status log under the
// list. Each request advances the count, so there is no pause and no limit but ctx. It calls
// counting before each repetition.
func (c *Client) PublishListUntilCounted(
	ctx context.Context,
	envelope []byte,
	counting func(),
) (api.ListAccepted, error) {
	for {
		accepted, err := c.PublishList(ctx, envelope)
		problem, answered := errors.AsType[*ProblemError](err)
		if !answered || problem.Code != "counting" {
			return accepted, err
		}

		counting()
	}
}

// Node returns the state of the first node.
func (c *Client) Node(ctx context.Context) (api.NodeState, error) {
	return call[api.NodeState](ctx, c, request{path: "/v1/node", to: firstNode})
}

// Federation returns the state of the exchange with every province. With an operator's token it
// includes the peers.
func (c *Client) Federation(ctx context.Context, token string) (api.FederationState, error) {
	return call[api.FederationState](ctx, c, request{path: "/v1/federation", token: token, to: firstNode})
}

// Snapshot writes a backup to w, without a time limit, and returns its size. Only verifying the
// backup's digest proves it complete.
func (c *Client) Snapshot(ctx context.Context, token string, w io.Writer) (int64, error) {
	return download(ctx, c, request{path: "/v1/snapshot", token: token, timeout: noTimeout}, w)
}

// Status looks up a credential by its status handle (32 hexadecimal digits).
func (c *Client) Status(ctx context.Context, province trust.Province, handle string) (api.CredentialStatus, error) {
	return c.StatusAt(ctx, province, handle, Local())
}

// LookupStatus looks up a credential by handle or, with an access token, by identifier.
func (c *Client) LookupStatus(ctx context.Context, token string, in api.StatusRequest) (api.CredentialStatus, error) {
	return callFor(ctx, c, request{
		path:  "/v1/credentials/status",
		token: token,
		json:  in,
		again: harmless,
	}, statusQuality)
}

// Uses returns records of use from the credential's home province. It needs the token of the
// issuing authority or the holder platform.
func (c *Client) Uses(ctx context.Context, token string, in api.UsesRequest) (api.Uses, error) {
	return call[api.Uses](ctx, c, request{path: "/v1/credentials/uses", token: token, json: in, again: harmless})
}

// Raw returns the response body of a GET request, such as a signed envelope. Any node serves signed
// lists. All other paths go to the first node.
func (c *Client) Raw(ctx context.Context, path string) ([]byte, error) {
	if strings.HasPrefix(path, "/v1/national-list") || strings.HasPrefix(path, "/v1/trust-lists/") {
		return c.read(ctx, request{path: path, again: harmless})
	}

	return c.read(ctx, request{path: path, to: firstNode})
}

// Ready reports whether the node is ready, with the result of each check as text.
func (c *Client) Ready(ctx context.Context) (ready bool, text string, err error) {
	a := c.book.first()
	r := request{path: "/readyz?verbose"}
	resp, err := c.send(ctx, a, r)
	if err != nil {
		return false, "", err
	}

	body, err := readAndClose(a, r, resp.Body)
	return resp.StatusCode == http.StatusOK, string(body), err
}
