// Package localnet starts, watches and stops the nodes of a federation on one machine, inside this
// process or as child processes. The demo, the tests and the benchmarks all use it.
//
// The caller supplies each node's configuration and keys. If a node exits unexpectedly, the error
// contains the end of its log. On Linux a child process does not outlive this process, even if this
// process is killed, so a failed test leaves no node running.
package localnet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
)

// Timeout bounds the wait for a node or cluster to become available.
const Timeout = time.Minute

// A Federation is a set of clusters.
type Federation struct{ Clusters []*Cluster }

// A Cluster is the nodes of one province.
type Cluster struct {
	Province trust.Province
	Dir      string // contains the keys and the nodes' files
	Nodes    []*Node
}

// Nodes returns the nodes of all clusters.
func (f *Federation) Nodes() (nodes []*Node) {
	for _, c := range f.Clusters {
		nodes = append(nodes, c.Nodes...)
	}

	return nodes
}

// Start starts all nodes concurrently.
func (f *Federation) Start() error { return Parallel(f.Nodes(), (*Node).Start) }

// Close stops all running nodes concurrently and waits for them. The nodes can be started again.
func (f *Federation) Close() error { return Parallel(f.Nodes(), (*Node).Stop) }

// CheckAlive returns an error if a node has exited unexpectedly.
func (f *Federation) CheckAlive() error { return checkAlive(f.Nodes()) }

// WaitForAllNodes waits until check has succeeded for every node. description and timeout apply to each node,
// as in Retry.
func (f *Federation) WaitForAllNodes(
	ctx context.Context,
	description string,
	timeout time.Duration,
	check func(*Node, context.Context) error,
) error {
	nodes := f.Nodes()
	for _, n := range nodes {
		err := Retry(ctx, "node "+n.Name+" "+description, timeout, func(ctx context.Context) error {
			return check(n, ctx)
		}, nodes...)
		if err != nil {
			return err
		}
	}

	return nil
}

// WaitForNational waits until every node has the national list with that number, or a later one.
func (f *Federation) WaitForNational(ctx context.Context, sequence uint64) error {
	return f.WaitForAllNodes(ctx, "to receive the national list", Timeout, func(n *Node, ctx context.Context) error {
		state, err := n.Client.Node(ctx)
		if err != nil {
			return err
		}

		if state.National == nil || state.National.Sequence < sequence {
			return fmt.Errorf("it is missing national list %d", sequence)
		}

		return nil
	})
}

// Leader returns the first node that reports being the leader. It queries all nodes concurrently,
// so a frozen node does not delay it.
func (c *Cluster) Leader(ctx context.Context) (*Node, error) {
	results := make(chan *Node, len(c.Nodes))
	for _, n := range c.Nodes {
		go func() {
			if state, err := n.Client.Node(ctx); err != nil || !state.Leading {
				n = nil
			}

			results <- n
		}()
	}

	for range c.Nodes {
		if n := <-results; n != nil {
			return n, nil
		}
	}

	return nil, errors.New("no node is the leader")
}

// WaitForLeader waits for a leader and returns it.
func (c *Cluster) WaitForLeader(ctx context.Context) (leader *Node, err error) {
	err = Retry(ctx, "a leader in "+string(c.Province), Timeout, func(ctx context.Context) (err error) {
		leader, err = c.Leader(ctx)
		return err
	}, c.Nodes...)

	return leader, err
}

// PublishNational sends a national list to the leader. It retries while the cluster is unavailable.
func (c *Cluster) PublishNational(ctx context.Context, envelope []byte) error {
	return publishToLeader(ctx, c, "the national list", envelope, (*client.Client).PublishNationalList)
}

// PublishList sends a trust list to the leader. It retries while the cluster is unavailable.
func (c *Cluster) PublishList(ctx context.Context, envelope []byte) error {
	err := c.PublishListAs(ctx, "", envelope)
	if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Status != http.StatusUnauthorized {
		return err
	}

	// The first list needs an operator, who then leaves again.
	const operatorName = "first-list"
	node := c.Nodes[0]
	token, err := node.AddOperator(operatorName)
	if err != nil {
		return err
	}

	return errors.Join(c.PublishListAs(ctx, token, envelope), node.RemoveAccess(operatorName))
}

// PublishListAs is PublishList with an operator's token.
func (c *Cluster) PublishListAs(ctx context.Context, token string, envelope []byte) error {
	send := func(leader *client.Client, ctx context.Context, envelope []byte) (api.ListAccepted, error) {
		return leader.PublishFirstTrustList(ctx, token, envelope)
	}

	return publishToLeader(ctx, c, "a trust list", envelope, send)
}

func publishToLeader[T any](
	ctx context.Context,
	c *Cluster,
	description string,
	envelope []byte,
	send func(*client.Client, context.Context, []byte) (T, error),
) error {
	return Retry(
		ctx,
		"the cluster of "+string(c.Province)+" to accept "+description,
		Timeout,
		func(ctx context.Context) error {
			leader, err := c.Leader(ctx)
			if err != nil {
				return err
			}

			_, err = client.RetryWhileBusy(ctx, func() (T, error) { return send(leader.Client, ctx, envelope) })
			if p, ok := errors.AsType[*client.ProblemError](err); ok && p.Status != http.StatusServiceUnavailable {
				return Permanent(err)
			}

			return err
		},
		c.Nodes...,
	)
}
