package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
)

// ByCertificate replaces an access token in any call. The client then signs the request if it has a
// signer, and otherwise asks the node to use the TLCP client certificate.
const ByCertificate = "(certificate)"

type signerKey struct{}

// WithSigner returns a context in which s signs the calls that pass ByCertificate, in place of
// Config.Signer. With it, one Client can act for several people.
func WithSigner(ctx context.Context, s *api.RequestSigner) context.Context {
	return context.WithValue(ctx, signerKey{}, s)
}

type tokenIgnoredKey struct{}

// WithTokenIgnoredHook returns a context in which a verification calls hook if the node has ignored
// its access token; see api.TokenIgnoredHeader. hook may be called concurrently.
func WithTokenIgnoredHook(ctx context.Context, hook func()) context.Context {
	return context.WithValue(ctx, tokenIgnoredKey{}, hook)
}

func reportIgnoredToken(ctx context.Context, resp *http.Response) {
	hook, hasHook := ctx.Value(tokenIgnoredKey{}).(func())
	if hasHook && resp.Header.Get(api.TokenIgnoredHeader) != "" {
		hook()
	}
}

func (c *Client) signerFor(ctx context.Context) *api.RequestSigner {
	s, _ := ctx.Value(signerKey{}).(*api.RequestSigner)
	return cmp.Or(s, c.signer)
}

// openResponse is like openResponseOnce, but signs and sends the request a second time if the node
// refuses the challenge. A node does that before the request has any effect.
func (c *Client) openResponse(ctx context.Context, ep *endpoint, r request) (io.ReadCloser, error) {
	body, err := openResponseOnce(ctx, c, ep, r)
	problem, isProblem := errors.AsType[*ProblemError](err)
	if !isProblem || r.token != ByCertificate || c.signerFor(ctx) == nil {
		return body, err
	}

	// The transport itself replays a GET on a broken connection.
	if problem.Code == string(api.CodeStaleChallenge) || (problem.Code == string(api.CodeReplayed) && r.body == nil) {
		ep.challenge.Store(nil)
		return openResponseOnce(ctx, c, ep, r)
	}

	return nil, err
}

// addAuthHeaders adds the headers for r.token to req, which must otherwise be complete.
func addAuthHeaders(c *Client, ep *endpoint, req *http.Request, r request) error {
	switch signer := c.signerFor(req.Context()); {
	case r.token == "":
	case r.token != ByCertificate:
		req.Header.Set("Authorization", "Bearer "+r.token)
	case signer == nil:
		req.Header.Set(api.LoginHeader, "tlcp")
	default:
		challenge := ep.challenge.Load()
		if challenge == nil {
			out, err := callEndpoint[api.Challenge](req.Context(), c, ep, request{path: "/v1/session/challenge"})
			if err != nil {
				return err
			}

			challenge = &out.Challenge
			ep.challenge.Store(challenge)
		}

		// The signature covers the path that the node sees, without the prefix that a proxy
		// removes. The copy shares the headers.
		nodeReq := *req
		var err error
		if nodeReq.URL, err = url.ParseRequestURI(r.path); err != nil {
			return err
		}

		var content []byte
		if r.body != nil {
			content, _ = io.ReadAll(r.newBodyReader()) // reading from memory cannot fail
		}

		return signer.Sign(&nodeReq, content, *challenge, time.Now())
	}

	return nil
}

// ConsoleSignInCode returns a signed POST /v1/session as text for the console's sign-in form. It
// works once, within api.SignatureWindowSeconds seconds. It needs a signer.
func ConsoleSignInCode(ctx context.Context, c *Client) (string, error) {
	if c.signerFor(ctx) == nil {
		return "", errors.New("a sign-in code requires a login certificate; pass --login")
	}

	ep := c.pool.primaryEndpoint()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, ep.baseURL+"/v1/session", nil)
	if err != nil {
		return "", err
	}

	ep.challenge.Store(nil)
	if err := addAuthHeaders(c, ep, req, request{path: "/v1/session", token: ByCertificate}); err != nil {
		return "", err
	}

	lines := []string{
		req.Header.Get(api.DigestHeader),
		req.Header.Get(api.SignatureInputHeader),
		req.Header.Get(api.SignatureHeader),
	}
	return "hl_" + base64.StdEncoding.EncodeToString([]byte(strings.Join(lines, "\n"))), nil
}
