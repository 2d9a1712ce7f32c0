package client

import (
	"bytes"
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// NationalDrafts returns the national lists that wait for signatures at the first node.
func (c *Client) NationalDrafts(ctx context.Context) (api.NationalDrafts, error) {
	return call[api.NationalDrafts](ctx, c, request{path: "/v1/national-drafts", target: firstNode})
}

// NationalDraft returns the envelope of one draft national list, with all signatures that the first
// node has.
func (c *Client) NationalDraft(ctx context.Context, digest trust.Digest) ([]byte, error) {
	return c.FetchRaw(ctx, "/v1/national-drafts/"+digest.String())
}

// PostNationalDraft submits a partly signed national list to the first node, which does not forward
// it. The node merges its signatures with those that it has, and accepts the list if they are
// enough.
func (c *Client) PostNationalDraft(ctx context.Context, envelope []byte) (api.NationalDrafts, error) {
	return call[api.NationalDrafts](ctx, c, request{
		path:   "/v1/national-drafts",
		body:   bytes.NewReader(envelope),
		target: firstNode,
		retry:  retryIdempotent,
	})
}
