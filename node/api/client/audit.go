package client

import "context"

// AuditCheckpoint returns the latest segment signature of the node's audit log, unverified. It
// needs an operator's token.
func AuditCheckpoint(ctx context.Context, c *Client, token string) ([]byte, error) {
	return c.callRaw(ctx, request{path: "/v1/audit/checkpoint", token: token, target: firstNode})
}
