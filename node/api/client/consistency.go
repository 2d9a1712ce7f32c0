package client

import (
	"context"
	"maps"
	"net/url"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A Consistency is the consistency that a lookup requires (docs/integrate/http.md). The zero value
// equals Local.
type Consistency struct {
	query url.Values
}

// Local accepts the node's current state.
func Local() Consistency { return Consistency{} }

// Linearizable requires the response to reflect every write that any node acknowledged before the
// request.
func Linearizable() Consistency { return Consistency{url.Values{"consistency": {"linearizable"}}} }

// AtIndex requires the response to reflect the write whose receipt has this index.
func AtIndex(index uint64) Consistency {
	return Consistency{url.Values{"index": {strconv.FormatUint(index, 10)}}}
}

// StatusAt is like Status, but requires the given consistency. If the node cannot reach that
// consistency in time, the error is a *ProblemError with status 503.
func (c *Client) StatusAt(
	ctx context.Context,
	province trust.Province,
	handle string,
	consistency Consistency,
) (api.CredentialStatus, error) {
	query := url.Values{"province": {string(province)}, "handle": {handle}}
	maps.Copy(query, consistency.query)
	r := request{path: "/v1/credentials/status?" + query.Encode(), retry: retryReadOnly}
	if consistency.query == nil {
		r.target = anyEndpoint
	}

	return callWithFallback(ctx, c, r, statusQuality)
}
