package client

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
)

// SignerReports returns what the status log says against certificates and seals. It requires an
// operator's token.
func (c *Client) SignerReports(
	ctx context.Context,
	token string,
	req api.SignerReportsRequest,
) (api.SignerReports, error) {
	return call[api.SignerReports](
		ctx,
		c,
		request{path: "/v1/signer-reports", token: token, jsonBody: req, retry: retryReadOnly},
	)
}
