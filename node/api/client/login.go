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
// Config.Signer. With it, one Client acts for several persons.
func WithSigner(ctx context.Context, s *api.Signer) context.Context {
	return context.WithValue(ctx, signerKey{}, s)
}

func (c *Client) signerOf(ctx context.Context) *api.Signer {
	s, _ := ctx.Value(signerKey{}).(*api.Signer)
	return cmp.Or(s, c.signer)
}

// open is like openOnce. It signs a request once more if the node has refused the challenge, which
// it does before any effect.
func (c *Client) open(ctx context.Context, a *address, r request) (io.ReadCloser, error) {
	body, err := openOnce(ctx, c, a, r)
	p, refused := errors.AsType[*ProblemError](err)
	if !refused || r.token != ByCertificate || c.signerOf(ctx) == nil {
		return body, err
	}

	// The transport itself replays a GET on a broken connection.
	if p.Code == string(api.StaleChallenge) || (p.Code == string(api.Replayed) && r.body == nil) {
		a.challenge.Store(nil)
		return openOnce(ctx, c, a, r)
	}

	return nil, err
}

// authorize adds the headers for r.token to req, which must be complete otherwise.
func authorize(c *Client, a *address, req *http.Request, r request) error {
	switch signer := c.signerOf(req.Context()); {
	case r.token == "":
	case r.token != ByCertificate:
		req.Header.Set("Authorization", "Bearer "+r.token)
	case signer == nil:
		req.Header.Set(api.LoginHeader, "tlcp")
	default:
		challenge := a.challenge.Load()
		if challenge == nil {
			out, err := callAt[api.Challenge](req.Context(), c, a, request{path: "/v1/session/challenge"})
			if err != nil {
				return err
			}

			challenge = &out.Challenge
			a.challenge.Store(challenge)
		}

		// The signature covers the path that the node sees, without the prefix that a proxy
		// removes. The copy shares the headers.
		atNode := *req
		var err error
		if atNode.URL, err = url.ParseRequestURI(r.path); err != nil {
			return err
		}

		var content []byte
		if r.body != nil {
			content, _ = io.ReadAll(r.content()) // it reads memory
		}

		return signer.Sign(&atNode, content, *challenge, time.Now())
	}

	return nil
}

// ConsoleCode returns a signed POST /v1/session as text for the console's sign-in form. It works
// once, within api.SignatureWindow seconds. It needs a signer.
func ConsoleCode(ctx context.Context, c *Client) (string, error) {
	if c.signerOf(ctx) == nil {
		return "", errors.New("a sign-in code needs a log-in certificate; pass --login")
	}

	a := c.book.first()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, a.base+"/v1/session", nil)
	if err != nil {
		return "", err
	}

	a.challenge.Store(nil)
	if err := authorize(c, a, req, request{path: "/v1/session", token: ByCertificate}); err != nil {
		return "", err
	}

	lines := []string{
		req.Header.Get(api.DigestHeader),
		req.Header.Get(api.SignatureInputHeader),
		req.Header.Get(api.SignatureHeader),
	}
	return "hl_" + base64.StdEncoding.EncodeToString([]byte(strings.Join(lines, "\n"))), nil
}
