package client

import (
	"context"
	"net/url"

	"github.com/hutong-project/hutong/node/api"
)

// Query sends a query to the home province of a credential. A refusal is an Answer, not an error.
func (c *Client) Query(ctx context.Context, token string, query api.Query) (api.Answer, error) {
	return call[api.Answer](ctx, c, request{path: "/v1/queries", token: token, jsonBody: query, retry: retryIfUnsent})
}

// CheckIdentity asks whether a name and a number belong together.
func (c *Client) CheckIdentity(ctx context.Context, token string, check api.IdentityCheck) (api.Answer, error) {
	return call[api.Answer](
		ctx,
		c,
		request{path: "/v1/identity-checks", token: token, jsonBody: check, retry: retryIfUnsent},
	)
}

// HolderCode returns a holder's code. It needs the holder platform's token.
func (c *Client) HolderCode(ctx context.Context, token string, req api.HolderCodeRequest) (api.HolderCode, error) {
	return call[api.HolderCode](
		ctx,
		c,
		request{path: "/v1/holder-codes", token: token, jsonBody: req, retry: retryIfUnsent},
	)
}

// Consents returns a page of undecided requests. cursor is empty, or the previous page's Next.
func (c *Client) Consents(ctx context.Context, token, cursor string) (api.Consents, error) {
	return call[api.Consents](ctx, c, request{
		path:  "/v1/consents?after=" + url.QueryEscape(cursor),
		token: token,
		retry: retryReadOnly,
	})
}

// DecideConsent stores the holder's decision about a request. The call is idempotent.
func (c *Client) DecideConsent(ctx context.Context, token, id string, decision api.ConsentDecision) error {
	_, err := c.callRaw(
		ctx,
		request{path: "/v1/consents/" + url.PathEscape(id), token: token, jsonBody: decision, retry: retryIdempotent},
	)
	return err
}
