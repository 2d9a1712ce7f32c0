package client

import (
	"bytes"
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// AuthorityProfile returns how the token's authority changes statuses, and the state of its
// heartbeats.
func (c *Client) AuthorityProfile(ctx context.Context, token string) (api.AuthorityProfile, error) {
	return call[api.AuthorityProfile](ctx, c, request{path: "/v1/authority", token: token, retry: retryReadOnly})
}

// PushHeartbeat sends the issuer heartbeat of an authority for which the operator signs, and
// returns the updated profile. A retry is safe.
//
// A *ProblemError with the code conflict means that the heartbeat is inconsistent with the log.
// Read the AuthorityProfile again. If it still has an interval, compare the whole source with the
// log, and send the next heartbeat with that profile's generation.
func (c *Client) PushHeartbeat(
	ctx context.Context,
	token string,
	heartbeat api.IssuerHeartbeat,
) (api.AuthorityProfile, error) {
	return call[api.AuthorityProfile](ctx, c, request{
		path:     "/v1/issuer-heartbeats",
		token:    token,
		jsonBody: heartbeat,
		retry:    retryIdempotent,
	})
}

// PushSignedHeartbeat is PushHeartbeat for an authority that signs for itself. envelope is the
// result of [api.IssuerHeartbeat]'s method Sign.
func (c *Client) PushSignedHeartbeat(ctx context.Context, token string, envelope []byte) (api.AuthorityProfile, error) {
	r := request{
		path:        "/v1/issuer-heartbeats",
		token:       token,
		contentType: api.EnvelopeMediaType,
		body:        bytes.NewReader(envelope),
		retry:       retryIdempotent,
	}
	return call[api.AuthorityProfile](ctx, c, r)
}

// FirstHeartbeats returns the first heartbeats of the province's authorities that are later than
// the start of their coverage in the trust list, in ascending order of authority.
func (c *Client) FirstHeartbeats(ctx context.Context) ([]api.FirstHeartbeat, error) {
	return call[[]api.FirstHeartbeat](ctx, c, request{path: "/v1/first-heartbeats", target: firstNode})
}
