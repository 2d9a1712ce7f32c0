package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// Country returns the state of all members as the node knows it, and what is due.
func (c *Client) Country(ctx context.Context) (api.Country, error) {
	return call[api.Country](ctx, c, request{path: "/v1/country", target: firstNode})
}

// CountryMember returns the state of one member with a page of its authorities. offset is 0, or the
// previous page's Next.
// If search is not empty, the page has only authorities whose name or code contains each of its words.
func (c *Client) CountryMember(
	ctx context.Context,
	province trust.Province,
	search string,
	offset int,
) (api.MemberDetail, error) {
	query := url.Values{"from": {strconv.Itoa(offset)}, "search": {search}}
	path := "/v1/country/members/" + url.PathEscape(string(province)) + "?" + query.Encode()
	return call[api.MemberDetail](ctx, c, request{path: path, target: firstNode})
}
