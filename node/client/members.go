package client

import (
	"context"
	"time"

	"github.com/hutong-project/hutong/node/httpapi"
)

// Members asks which nodes the cluster has. token is an operator's.
func (c *Client) Members(ctx context.Context, token string) ([]httpapi.ClusterNode, error) {
	out, err := call[httpapi.Cluster](ctx, c, request{path: "/v1/cluster/members", token: token})
	return out.Nodes, err
}

// NewJoinToken has the cluster make a token with which one node may join. token is an operator's.
func (c *Client) NewJoinToken(ctx context.Context, token string, life time.Duration) (httpapi.JoinToken, error) {
	in := httpapi.TokenRequest{Seconds: int64(life / time.Second)}
	return call[httpapi.JoinToken](ctx, c, request{path: "/v1/cluster/join-tokens", token: token, json: in})
}

// Join lets a node in, and returns all nodes of the cluster. token is a join token.
func (c *Client) Join(ctx context.Context, token string, in httpapi.Join) ([]httpapi.ClusterNode, error) {
	out, err := call[httpapi.Cluster](ctx, c, request{path: "/v1/cluster/join", token: token, json: in})
	return out.Nodes, err
}

// ChangeMember makes a change: promote, demote, remove, move or transfer-leader. token is an operator's.
func (c *Client) ChangeMember(ctx context.Context, token, change string, in httpapi.MemberChange) error {
	_, err := call[httpapi.Done](ctx, c, request{path: "/v1/cluster/" + change, token: token, json: in})
	return err
}
