package client

import (
	"context"
	"fmt"
	"net/url"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// Country returns the state of all members as the node knows it, and what is due.
func (c *Client) Country(ctx context.Context) (api.Country, error) {
	return call[api.Country](ctx, c, request{path: "/v1/country", target: firstNode})
}

// CountryMember returns the state of one member with a page of its authorities. offset is 0, or the
// previous page's Next.
func (c *Client) CountryMember(ctx context.Context, province trust.Province, offset int) (api.MemberDetail, error) {
	path := fmt.Sprintf("/v1/country/members/%s?from=%d", url.PathEscape(string(province)), offset)
	return call[api.MemberDetail](ctx, c, request{path: path, target: firstNode})
}
