package client

import (
	"context"
	"maps"
	"net/url"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A Freshness is the consistency that a lookup requires (docs/integrate/http.md). The zero value
// equals Local.
type Freshness struct {
	query url.Values
}

// Local accepts the node's current state.
func Local() Freshness { return Freshness{} }

// Linearizable requires the response to reflect every write that any node acknowledged before the
// request.
func Linearizable() Freshness { return Freshness{url.Values{"consistency": {"linearizable"}}} }

// AtIndex requires the response to reflect the write whose receipt has this index.
func AtIndex(index uint64) Freshness {
	return Freshness{url.Values{"index": {strconv.FormatUint(index, 10)}}}
}

// StatusAt is Status at the consistency freshness. If the node cannot reach it in time, the error
// is a *ProblemError with status 503.
func (c *Client) StatusAt(
	ctx context.Context,
	province trust.Province,
	handle string,
	freshness Freshness,
) (api.CredentialStatus, error) {
	query := url.Values{"province": {string(province)}, "handle": {handle}}
	maps.Copy(query, freshness.query)
	r := request{path: "/v1/credentials/status?" + query.Encode(), retry: retryReadOnly}
	if freshness.query == nil {
		r.target = anyEndpoint
	}

	return callWithFallback(ctx, c, r, statusQuality)
}
