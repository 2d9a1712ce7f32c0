package client

import (
	"context"
	"net/url"

	"github.com/hutong-project/hutong/node/api"
)

// ObjectionClient calls the routes of objections with one access token.
type ObjectionClient struct {
	Client *Client
	Token  string
}

// File files an objection. The idempotency key makes a retry safe; see NewIdempotencyKey.
func (o ObjectionClient) File(ctx context.Context, key string, claim api.Complaint) (api.Objection, error) {
	return call[api.Objection](ctx, o.Client, request{
		path:           "/v1/objections",
		token:          o.Token,
		idempotencyKey: key,
		jsonBody:       claim,
		retry:          retryPolicyForKey(key),
	})
}

// List returns a page. cursor is empty, or the previous page's Next.
func (o ObjectionClient) List(ctx context.Context, cursor string) (api.ObjectionPage, error) {
	r := request{path: "/v1/objections?before=" + url.QueryEscape(cursor), token: o.Token, retry: retryReadOnly}
	return call[api.ObjectionPage](ctx, o.Client, r)
}

// Find returns one objection.
func (o ObjectionClient) Find(ctx context.Context, id string) (api.Objection, error) {
	return call[api.Objection](ctx, o.Client, request{
		path:  "/v1/objections/" + url.PathEscape(id),
		token: o.Token,
		retry: retryReadOnly,
	})
}

// Decide stores a step of the issuing authority. The call is idempotent.
func (o ObjectionClient) Decide(ctx context.Context, id string, decision api.Decision) (api.Objection, error) {
	r := request{
		path:     "/v1/objections/" + url.PathEscape(id) + "/steps",
		token:    o.Token,
		jsonBody: decision,
		retry:    retryIdempotent,
	}
	return call[api.Objection](ctx, o.Client, r)
}
