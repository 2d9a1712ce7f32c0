package client

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// ListedAuthorities returns the codes of the authorities in a province's trust list.
func (c *Client) ListedAuthorities(ctx context.Context, province trust.Province) (api.ListedAuthorities, error) {
	path := "/v1/trust-lists/" + string(province) + "/authorities"
	return call[api.ListedAuthorities](ctx, c, request{path: path, retry: retryReadOnly})
}

// ListedTypes returns the credential types that occur in a province's trust list.
func (c *Client) ListedTypes(ctx context.Context, province trust.Province) (api.ListedTypes, error) {
	path := "/v1/trust-lists/" + string(province) + "/types"
	return call[api.ListedTypes](ctx, c, request{path: path, retry: retryReadOnly})
}
