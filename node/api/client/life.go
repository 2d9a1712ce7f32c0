package client

import (
	"bytes"
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// Profile returns how the token's authority changes statuses, and the state of its signs of life.
func (c *Client) Profile(ctx context.Context, token string) (api.AuthorityProfile, error) {
	return call[api.AuthorityProfile](ctx, c, request{path: "/v1/authority", token: token, again: harmless})
}

// PushLife sends the sign of life of an authority for which the operator signs, and returns the profile after it. A retry is safe.
//
// A *ProblemError with the code conflict means that the sign does not fit the log. Read the Profile again. If it still has an interval,
// compare the whole source with the log, and send the next sign with that profile's epoch.
func (c *Client) PushLife(ctx context.Context, token string, s api.SignOfLife) (api.AuthorityProfile, error) {
	return call[api.AuthorityProfile](ctx, c, request{path: "/v1/signs-of-life", token: token, json: s, again: idempotent})
}

// PushSignedLife is PushLife for an authority that signs for itself. envelope is the result of [api.SignOfLife]'s method Sign.
func (c *Client) PushSignedLife(ctx context.Context, token string, envelope []byte) (api.AuthorityProfile, error) {
	r := request{path: "/v1/signs-of-life", token: token, contentType: api.EnvelopeType, body: bytes.NewReader(envelope), again: idempotent}
	return call[api.AuthorityProfile](ctx, c, r)
}
