package client

import (
	"context"
	"net/url"

	"github.com/hutong-project/hutong/node/api"
)

// Query sends a query to the home province of a credential. A refusal is an Answer, not an error.
func (c *Client) Query(ctx context.Context, token string, in api.Query) (api.Answer, error) {
	return call[api.Answer](ctx, c, request{path: "/v1/queries", token: token, json: in, again: ifUnsent})
}

// CheckIdentity asks whether a name and a number belong together.
func (c *Client) CheckIdentity(ctx context.Context, token string, in api.IdentityCheck) (api.Answer, error) {
	return call[api.Answer](ctx, c, request{path: "/v1/identity-checks", token: token, json: in, again: ifUnsent})
}

// HolderCode returns a holder's code. It needs the holder platform's token.
func (c *Client) HolderCode(ctx context.Context, token string, in api.HolderCodeRequest) (api.HolderCode, error) {
	return call[api.HolderCode](ctx, c, request{path: "/v1/holder-codes", token: token, json: in, again: ifUnsent})
}

// Consents returns a page of undecided requests. after is empty, or Next of the previous page.
func (c *Client) Consents(ctx context.Context, token, after string) (api.Consents, error) {
	return call[api.Consents](ctx, c, request{
		path:  "/v1/consents?after=" + url.QueryEscape(after),
		token: token,
		again: harmless,
	})
}

// DecideConsent stores the holder's decision about a request. The call is idempotent.
func (c *Client) DecideConsent(ctx context.Context, token, id string, d api.ConsentDecision) error {
	_, err := c.read(ctx, request{path: "/v1/consents/" + url.PathEscape(id), token: token, json: d, again: idempotent})
	return err
}
