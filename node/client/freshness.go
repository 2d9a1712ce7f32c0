package client

import (
	"context"
	"maps"
	"net/url"
	"strconv"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
)

// A Freshness says how new an answer must be: docs/http-api.md. The zero value takes what the node has.
type Freshness struct {
	query url.Values
}

// Local takes what the node has.
func Local() Freshness { return Freshness{} }

// Linearizable asks for everything that any node had acknowledged before the question.
func Linearizable() Freshness { return Freshness{url.Values{"consistency": {"linearizable"}}} }

// AtIndex asks for an answer of a node that has applied the write whose receipt names index.
func AtIndex(index uint64) Freshness {
	return Freshness{url.Values{"index": {strconv.FormatUint(index, 10)}}}
}

// StatusAt is Status with an answer that is as new as f says. Where the node cannot grant that in time the error is a
// *ProblemError with status 503.
func (c *Client) StatusAt(ctx context.Context, province trust.Province, handle string, f Freshness) (httpapi.CredentialStatus, error) {
	query := url.Values{"province": {string(province)}, "handle": {handle}}
	maps.Copy(query, f.query)
	return call[httpapi.CredentialStatus](ctx, c, request{path: "/v1/credentials/status?" + query.Encode()})
}
