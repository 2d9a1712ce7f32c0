package client

import (
	"bytes"
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// CRLs returns the state of the CRLs that the node's province fetches.
func (c *Client) CRLs(ctx context.Context) (api.CRLs, error) {
	return call[api.CRLs](ctx, c, request{path: "/v1/crls", retry: retryReadOnly})
}

// FetchCRLs has the province fetch all its CRLs now. It needs an operator's token. The fetches are
// over once CRLs shows no pending address.
func (c *Client) FetchCRLs(ctx context.Context, token string) (api.CRLs, error) {
	return call[api.CRLs](ctx, c, request{
		path:  "/v1/crls/fetch",
		token: token,
		body:  bytes.NewReader(nil),
		retry: retryIdempotent,
	})
}
