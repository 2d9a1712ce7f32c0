package client

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// Profile returns how the authority with this token changes statuses.
func (c *Client) Profile(ctx context.Context, token string) (api.AuthorityProfile, error) {
	return call[api.AuthorityProfile](ctx, c, request{path: "/v1/authority", token: token})
}

// Preview returns what each event would do. It changes nothing.
func (c *Client) Preview(ctx context.Context, token string, in api.Events) ([]api.EventPreview, error) {
	return call[[]api.EventPreview](ctx, c, request{path: "/v1/status-previews", token: token, json: in})
}

// Propose submits events to a second officer. It is idempotent for one key.
func (c *Client) Propose(ctx context.Context, token, key string, in api.Events) (api.Proposal, error) {
	return call[api.Proposal](ctx, c, request{path: "/v1/status-proposals", token: token, key: key, json: in})
}
