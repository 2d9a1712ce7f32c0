package client

import (
	"context"
	"maps"
	"net/url"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A Freshness is the consistency that a lookup demands (docs/integrate/http.md). The zero value
// equals Local.
type Freshness struct {
	query url.Values
}

// Local accepts the node's current state.
func Local() Freshness { return Freshness{} }

// Linearizable demands every write that any node acknowledged before the request.
func Linearizable() Freshness { return Freshness{url.Values{"consistency": {"linearizable"}}} }

// AtIndex demands the write whose receipt has this index.
func AtIndex(index uint64) Freshness {
	return Freshness{url.Values{"index": {strconv.FormatUint(index, 10)}}}
}

// StatusAt is Status at the consistency f. If the node cannot reach it in time, the error is a
// *ProblemError with status 503.
func (c *Client) StatusAt(
	ctx context.Context,
	province trust.Province,
	handle string,
	f Freshness,
) (api.CredentialStatus, error) {
	query := url.Values{"province": {string(province)}, "handle": {handle}}
	maps.Copy(query, f.query)
	r := request{path: "/v1/credentials/status?" + query.Encode(), again: harmless}
	if f.query == nil {
		r.to = anywhere
	}

	return callFor(ctx, c, r, statusQuality)
}
