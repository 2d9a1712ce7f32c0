package client

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// CredentialTypes returns the national catalogue, and which members issue each type.
func (c *Client) CredentialTypes(ctx context.Context) (api.CredentialTypes, error) {
	return call[api.CredentialTypes](ctx, c, request{path: "/v1/credential-types", retry: retryReadOnly})
}
