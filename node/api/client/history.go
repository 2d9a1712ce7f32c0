package client

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// CountryChanges returns the history and the warnings of a member, or of all if province is empty.
func (c *Client) CountryChanges(ctx context.Context, province trust.Province) (api.CountryChanges, error) {
	path := "/v1/country/changes"
	if province != "" {
		path += "?province=" + string(province)
	}

	return call[api.CountryChanges](ctx, c, request{path: path, retry: retryReadOnly})
}
