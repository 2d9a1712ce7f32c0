package client

import (
	"context"
	"time"

	"github.com/hutong-project/hutong/consensus/members"
	"github.com/hutong-project/hutong/node/httpapi"
)

// Members returns the members of the cluster. It needs an operator's token.
func (c *Client) Members(ctx context.Context, token string) ([]httpapi.ClusterNode, error) {
	out, err := call[httpapi.Cluster](ctx, c, request{path: "/v1/cluster/members", token: token})
	return out.Nodes, err
}

// NewJoinToken creates a token with which one node may join. It needs an operator's token.
func (c *Client) NewJoinToken(ctx context.Context, token string, life time.Duration) (httpapi.JoinToken, error) {
	in := httpapi.TokenRequest{Seconds: int64(life / time.Second)}
	return call[httpapi.JoinToken](ctx, c, request{path: "/v1/cluster/join-tokens", token: token, json: in})
}

// Join adds a node and returns all members. It needs a join token.
func (c *Client) Join(ctx context.Context, token string, in httpapi.Join) ([]httpapi.ClusterNode, error) {
	out, err := call[httpapi.Cluster](ctx, c, request{path: "/v1/cluster/join", token: token, json: in})
	return out.Nodes, err
}

// ChangeMember applies promote, demote, remove, move or transfer-leader with an httpapi.MemberChange, or give-up with an httpapi.GiveUp.
// It needs an operator's token.
func (c *Client) ChangeMember(ctx context.Context, token, change string, in any) error {
	_, err := call[httpapi.Done](ctx, c, request{path: "/v1/cluster/" + change, token: token, json: in})
	return err
}

// Upgrade returns the progress of an upgrade. With finalize it first raises the cluster version. It needs an operator's token.
func (c *Client) Upgrade(ctx context.Context, token string, finalize bool) (members.Versions, error) {
	r := request{path: "/v1/cluster/upgrade", token: token}
	if finalize {
		r.json = struct{}{}
	}
	return call[members.Versions](ctx, c, r)
}
