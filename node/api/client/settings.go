package client

import (
	"bytes"
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// PublishSettings submits signed province settings. On success they are durable and in force at the
// node that responded; the result says whether they are replicated. Resubmitting the document in
// force succeeds. Any other document without a higher number is refused.
func (c *Client) PublishSettings(ctx context.Context, envelope []byte) (api.SettingsState, error) {
	return call[api.SettingsState](ctx, c, request{
		path:  "/v1/settings",
		body:  bytes.NewReader(envelope),
		retry: retryIdempotent,
	})
}

// RemoveAccess removes the access entries with the given names or digests, with the guarantees of
// PublishSettings. It needs an operator's token. If the document in force has none of them, the
// problem has the status 404.
func (c *Client) RemoveAccess(
	ctx context.Context,
	token string,
	namesOrDigests ...string,
) (api.RemovalResponse, error) {
	req := api.RemovalRequest{NamesOrDigests: namesOrDigests}
	return call[api.RemovalResponse](
		ctx,
		c,
		request{path: "/v1/settings/removals", token: token, jsonBody: req, retry: retryIdempotent},
	)
}

// Settings returns the province settings in force at a node. It needs an operator's token. Node
// returns their numbers without a token.
func (c *Client) Settings(ctx context.Context, token string) (api.Settings, error) {
	return call[api.Settings](ctx, c, request{path: "/v1/settings", token: token, retry: retryIdempotent})
}
