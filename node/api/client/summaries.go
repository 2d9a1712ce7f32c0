package client

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// PushSummary replaces the summary of one source of the token's authority. It needs no leader, and a
// retry is safe.
func (c *Client) PushSummary(ctx context.Context, token string, summary api.SourceSummary) error {
	_, err := call[api.SummaryReceipt](ctx, c, request{
		path:     "/v1/authority/summaries",
		token:    token,
		jsonBody: summary,
		retry:    retryIdempotent,
	})
	return err
}

// Gaps returns how many licences in force would be turned away. An operator's token gives the
// report on all authorities, and an authority's token gives only its own.
func (c *Client) Gaps(ctx context.Context, token string) (api.GapReport, error) {
	return call[api.GapReport](ctx, c, request{path: "/v1/gaps", token: token, retry: retryReadOnly})
}
