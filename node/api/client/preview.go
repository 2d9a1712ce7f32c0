package client

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// Preview returns what each event would do. It changes nothing.
func (c *Client) Preview(ctx context.Context, token string, events api.Events) ([]api.EventPreview, error) {
	return call[[]api.EventPreview](ctx, c, request{
		path:     "/v1/status-previews",
		token:    token,
		jsonBody: events,
		retry:    retryReadOnly,
	})
}

// LookupRanges returns the calling authority's statements about each of the signed ranges, in order.
func (c *Client) LookupRanges(ctx context.Context, token string, req api.RangesRequest) ([]api.RangeStatus, error) {
	return call[[]api.RangeStatus](
		ctx,
		c,
		request{path: "/v1/authority/ranges", token: token, jsonBody: req, retry: retryReadOnly},
	)
}

// LookupLicences returns the calling authority's events about each of the licences, in order.
func (c *Client) LookupLicences(
	ctx context.Context,
	token string,
	req api.LicencesRequest,
) ([]api.LicenceHistory, error) {
	return call[[]api.LicenceHistory](
		ctx,
		c,
		request{path: "/v1/authority/licences", token: token, jsonBody: req, retry: retryReadOnly},
	)
}
