package client

import (
	"context"
	"net/url"

	"github.com/hutong-project/hutong/node/api"
)

// Tasks returns the tasks of the whole cluster. It needs an operator's token.
func (c *Client) Tasks(ctx context.Context, token string) (api.TaskList, error) {
	return call[api.TaskList](ctx, c, request{path: "/v1/tasks", token: token, target: firstNode})
}

// EnrolmentTasks returns those of the Tasks that concern anchors and refused licences.
// They do not say whose licences were refused, and need no token.
func (c *Client) EnrolmentTasks(ctx context.Context) (api.TaskList, error) {
	return call[api.TaskList](ctx, c, request{path: "/v1/tasks/enrolment", target: firstNode})
}

// ExpiringCertificates returns the anchors that need a successor, earliest expiry first. It needs an
// operator's token.
func (c *Client) ExpiringCertificates(ctx context.Context, token string) ([]api.ExpiringCertificate, error) {
	req := request{path: "/v1/expiring-certificates", token: token, target: firstNode}
	return call[[]api.ExpiringCertificate](ctx, c, req)
}

// Refusals returns how often the province's licences were turned away. An operator's token gives
// the counts of all authorities, and an authority's token gives only its own.
func (c *Client) Refusals(ctx context.Context, token string) (api.Refusals, error) {
	return call[api.Refusals](ctx, c, request{path: "/v1/refusals", token: token, retry: retryReadOnly})
}

// AuthorityDetail describes one of the province's authorities. It needs an operator's token.
func (c *Client) AuthorityDetail(ctx context.Context, token, authority string) (api.AuthorityDetail, error) {
	req := request{path: "/v1/authorities/" + url.PathEscape(authority), token: token, retry: retryReadOnly}
	return call[api.AuthorityDetail](ctx, c, req)
}
