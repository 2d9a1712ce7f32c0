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
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// ErrAnswer is returned when what answers is not a Hutong node, or one of another version.
var ErrResponse = errors.New("unexpected response")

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
	base      string
	transport *http.Transport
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
	return &Client{base: strings.TrimRight(base, "/"), transport: transport}, nil
}

// DialWith has c reach its node through connections that dial makes. It is called before c is used.
func (c *Client) DialWith(dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	c.transport.DialContext = dial
}

// Base returns the node's address.
func (c *Client) Base() string { return c.base }

// Close drops idle connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Verify asks for a verdict.
func (c *Client) Verify(ctx context.Context, in verdict.Request) (*verdict.Verdict, error) {
	r := request{path: "/v1/verify", json: in}
	if kind := formats.MediaType(in.Credential); kind != formats.TextType {
		r = request{path: "/v1/verify?" + httpapi.VerifyQuery(in), contentType: kind, body: strings.NewReader(in.Credential)}
	}
	out, err := call[verdict.Verdict](ctx, c, r)
	return &out, err
}

// VerifyBatch asks about one credential a line (docs/http-api.md), however many there are, and returns the answers, one a
// line (httpapi.LineAnswer), which come while questions is still being read: take them, or the node stops reading. What asked
// holds beside a credential is asked about all. The caller closes the answers; an error in reading them means that they
// broke off.
func (c *Client) VerifyBatch(ctx context.Context, defaults verdict.Request, lines io.Reader) (io.ReadCloser, error) {
	path := "/v1/verify/batch?" + httpapi.VerifyQuery(defaults)
	return c.open(ctx, request{path: path, contentType: httpapi.LinesType, body: io.NopCloser(lines), timeout: noTimeout})
}

// PushBatch pushes a status batch that the authority signed.
func (c *Client) PushBatch(ctx context.Context, token string, signed []byte) (httpapi.Receipt, error) {
	r := request{path: "/v1/status-batches", token: token, contentType: httpapi.BatchType, body: bytes.NewReader(signed)}
	return call[httpapi.Receipt](ctx, c, r)
}

// PushPublished is PushBatch that also waits until another province has confirmed the batch. When none has in time, the
// error is a *ProblemError with code not-published and the receipt: the batch is durable all the same.
func (c *Client) PushPublished(ctx context.Context, token string, signed []byte) (httpapi.Receipt, error) {
	r := request{path: "/v1/status-batches?wait=published", token: token, contentType: httpapi.BatchType, body: bytes.NewReader(signed)}
	return call[httpapi.Receipt](ctx, c, r)
}

// PushEvents pushes changes for the cluster to sign with its operator key, under a new idempotency key.
func (c *Client) PushEvents(ctx context.Context, token string, in httpapi.Events) (httpapi.Receipt, error) {
	return c.PushEventsOnce(ctx, token, NewKey(), in)
}

// NewKey returns a new idempotency key.
func NewKey() string { return rand.Text() }

// PushEventsOnce is PushEvents under an idempotency key, so that the same may be sent again when its outcome is unknown.
func (c *Client) PushEventsOnce(ctx context.Context, token, key string, in httpapi.Events) (httpapi.Receipt, error) {
	if key == "" {
		return httpapi.Receipt{}, errors.New("pushing events: the idempotency key is empty")
	}
	return call[httpapi.Receipt](ctx, c, request{path: "/v1/status-batches", token: token, key: key, json: in})
}

// Places asks for the places of credentials that are about to be signed in the Token Status Lists that the province publishes. It may be sent again.
func (c *Client) Places(ctx context.Context, token string, in httpapi.PlacesRequest) (httpapi.Places, error) {
	out, err := call[httpapi.Places](ctx, c, request{path: "/v1/status-places", token: token, json: in})
	if err == nil && len(out.Places) != len(in.Credentials) {
		err = fmt.Errorf("calling %s: %w: %d places for %d credentials", c.base, ErrResponse, len(out.Places), len(in.Credentials))
	}
	return out, err
}

// ImportCRL hands in a CRL (DER) of the authority's CA: with plan the answer holds the events for the authority to sign,
// else the cluster signs them with its operator key. The same CRL goes again until the answer is complete.
func (c *Client) ImportCRL(ctx context.Context, token string, der []byte, plan bool) (httpapi.CRLImport, error) {
	path := "/v1/crls"
	if plan {
		path += "?plan=true"
	}
	return call[httpapi.CRLImport](ctx, c, request{path: path, token: token, contentType: httpapi.CRLType, body: bytes.NewReader(der)})
}

// PublishNational hands a national list to the node.
func (c *Client) PublishNational(ctx context.Context, envelope []byte) (httpapi.Adopted, error) {
	return call[httpapi.Adopted](ctx, c, request{path: "/v1/national-list", body: bytes.NewReader(envelope)})
}

// PublishList hands a trust list to a node of the province that it is of, or of that province's host.
func (c *Client) PublishList(ctx context.Context, envelope []byte) (httpapi.Adopted, error) {
	return call[httpapi.Adopted](ctx, c, request{path: "/v1/trust-lists", body: bytes.NewReader(envelope)})
}

// PlanCompaction asks a node what its province's log may drop: the statement in an envelope without signatures. It needs
// an operator's token.
func (c *Client) PlanCompaction(ctx context.Context, token string, retention time.Duration) ([]byte, error) {
	path := fmt.Sprintf("/v1/compaction?retention=%d", retention/time.Second)
	return c.read(ctx, request{path: path, token: token, timeout: compactionTimeout})
}

// Compact hands a signed compaction statement to a node of the province that it is of.
func (c *Client) Compact(ctx context.Context, envelope []byte) (httpapi.Adopted, error) {
	return call[httpapi.Adopted](ctx, c, request{path: "/v1/compaction", body: bytes.NewReader(envelope), timeout: compactionTimeout})
}

// Node asks what the node believes and how current that is.
func (c *Client) Node(ctx context.Context) (httpapi.NodeState, error) {
	return call[httpapi.NodeState](ctx, c, request{path: "/v1/node"})
}

// Federation asks how the node's cluster stands with every province. With an operator's token the peers are shown, too.
func (c *Client) Federation(ctx context.Context, token string) (httpapi.FederationState, error) {
	return call[httpapi.FederationState](ctx, c, request{path: "/v1/federation", token: token})
}

// Snapshot writes a backup of the node's whole state to w, however long that takes, and returns its size. Whether all of
// it arrived only its own digest tells: see consensus.VerifyBackup.
func (c *Client) Snapshot(ctx context.Context, token string, w io.Writer) (int64, error) {
	return c.download(ctx, request{path: "/v1/snapshot", token: token, timeout: noTimeout}, w)
}

// Export writes everything signed that the node holds to w (docs/formats/export.md), however long that takes, and returns
// its size. Whether all of it arrived only its last line tells.
func (c *Client) Export(ctx context.Context, token string, w io.Writer) (int64, error) {
	return c.download(ctx, request{path: "/v1/federation/export", token: token, timeout: noTimeout}, w)
}

// Import hands the node one line of an exported file. It needs an operator's token.
func (c *Client) Import(ctx context.Context, token string, line []byte) (httpapi.Imported, error) {
	return call[httpapi.Imported](ctx, c, request{path: "/v1/federation/import", token: token, body: bytes.NewReader(line)})
}

// Status asks what the status log of a province says about a random handle (32 hexadecimal digits).
func (c *Client) Status(ctx context.Context, province trust.Province, handle string) (httpapi.CredentialStatus, error) {
	return c.StatusAt(ctx, province, handle, Local())
}

// Ask asks for the status of a credential by its handle, or by its identifier, which takes an access token. An authority
// of the node's province is told under which subject it speaks of the credential.
func (c *Client) LookupStatus(ctx context.Context, token string, in httpapi.StatusRequest) (httpapi.CredentialStatus, error) {
	return call[httpapi.CredentialStatus](ctx, c, request{path: "/v1/credentials/status", token: token, json: in})
}

// Uses asks a node of a credential's province where the credential was judged, with the access token of the authority that
// issued it or of the platform for holders.
func (c *Client) Uses(ctx context.Context, token string, in httpapi.UsesRequest) (httpapi.Uses, error) {
	return call[httpapi.Uses](ctx, c, request{path: "/v1/credentials/uses", token: token, json: in})
}

// Raw returns the body of a GET, such as an envelope as carried.
func (c *Client) Raw(ctx context.Context, path string) ([]byte, error) {
	return c.read(ctx, request{path: path})
}

// Ready reports whether the node is ready; the text is what it says of each check.
func (c *Client) Ready(ctx context.Context) (ready bool, text string, err error) {
	resp, err := c.send(ctx, request{path: "/readyz?verbose"})
	if err != nil {
		return false, "", err
	}
	body, err := c.readAndClose(resp.Body)
	return resp.StatusCode == http.StatusOK, string(body), err
}
