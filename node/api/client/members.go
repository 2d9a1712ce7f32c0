package client

import (
	"context"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Members returns the members of the cluster. It needs an operator's token.
func (c *Client) Members(ctx context.Context, token string) ([]api.ClusterNode, error) {
	out, err := call[api.Cluster](ctx, c, request{path: "/v1/cluster/members", token: token, target: firstNode})
	return out.Nodes, err
}

// NewJoinToken creates a token with which one node may join. It needs an operator's token.
func (c *Client) NewJoinToken(ctx context.Context, token string, lifetime time.Duration) (api.JoinToken, error) {
	req := api.TokenRequest{Seconds: int64(lifetime / time.Second)}
	return call[api.JoinToken](ctx, c, request{
		path:     "/v1/cluster/join-tokens",
		token:    token,
		jsonBody: req,
		retry:    retryIfUnsent,
	})
}

// Join adds a node and returns all members. It needs a join token.
func (c *Client) Join(ctx context.Context, token string, req api.Join) ([]api.ClusterNode, error) {
	out, err := call[api.Cluster](
		ctx,
		c,
		request{path: "/v1/cluster/join", token: token, jsonBody: req, retry: retryIfUnsent},
	)
	return out.Nodes, err
}

// ChangeMember applies promote, demote, remove, move or transfer-leader with an api.MemberChange,
// or give-up with an api.GiveUpRequest. It needs an operator's token.
func (c *Client) ChangeMember(ctx context.Context, token, action string, req any) error {
	_, err := call[api.MemberChangeResponse](
		ctx,
		c,
		request{path: "/v1/cluster/" + action, token: token, jsonBody: req, retry: retryIfUnsent},
	)
	return err
}

// Upgrade returns the progress of an upgrade. With finalize it first raises the cluster version. It
// needs an operator's token.
func (c *Client) Upgrade(ctx context.Context, token string, finalize bool) (api.Versions, error) {
	r := request{path: "/v1/cluster/upgrade", token: token, target: firstNode}
	if finalize {
		r.jsonBody = struct{}{}
	}

	return call[api.Versions](ctx, c, r)
}

// LossReport returns the report of the cluster's latest recovery. It needs an operator's token.
func (c *Client) LossReport(ctx context.Context, token string) (registry.Loss, error) {
	return call[registry.Loss](ctx, c, request{path: "/v1/cluster/loss", token: token, target: firstNode})
}

// AcknowledgeLoss records that the token's owner has read the report of the recovery that ended at
// finishedAt, and returns the report.
func (c *Client) AcknowledgeLoss(ctx context.Context, token string, finishedAt trust.Time) (registry.Loss, error) {
	return call[registry.Loss](ctx, c, request{
		path:     "/v1/cluster/loss",
		token:    token,
		jsonBody: api.LossAcknowledgement{Finished: finishedAt},
		target:   firstNode,
	})
}

// UsageRecordsState describes the node's usage records. It needs an operator's token.
func (c *Client) UsageRecordsState(ctx context.Context, token string) (api.RecordsState, error) {
	return call[api.RecordsState](ctx, c, request{path: "/v1/cluster/records", token: token, target: firstNode})
}
