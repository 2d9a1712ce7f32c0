// Package remote makes the connector's requests to the province's nodes. It retries a request while the node is
// busy, and tells a failure of the node from a refusal. It stores nothing.
package remote

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Signer is an authority that signs its own batches and heartbeats.
type Signer interface {
	// Append signs events as the batch with exactly this number, and sends it. Its error wraps the
	// node's *client.ProblemError, if any.
	Append(ctx context.Context, number uint64, events []statuslog.Event) error
	// SignHeartbeat returns an issuer heartbeat in its envelope.
	SignHeartbeat(statuslog.Heartbeat) ([]byte, error)
}

// A Node is the connection that all authorities of a connector share. It is safe for concurrent use.
type Node struct {
	Client *client.Client
	Signer Signer // nil if the operator signs
	Log    *slog.Logger

	province atomic.Pointer[Province] // the one that was loaded last; nil at first
}

// retryTimeout is how long one request is retried while the node responds with 429 or 503.
const retryTimeout = 5 * time.Minute

// callWithRetry retries a request while the node is busy or not ready, until retryTimeout has passed or ctx is done.
// It returns the last attempt's result, with an error that is transient unless the node has refused the request.
// Every request of the connector is safe to retry.
func callWithRetry[T any](ctx context.Context, n *Node, send func() (T, error)) (T, error) {
	start := time.Now()
	for isFirstAttempt := true; ; isFirstAttempt = false {
		response, err := send()
		if !isNodeBusy(err) || time.Since(start) > retryTimeout {
			return response, markIfNodeFailed(err)
		}

		if isFirstAttempt {
			n.Log.Info("waiting for the node", "error", err)
		}

		pause := time.Second/2 + rand.N(time.Second/2)
		sleepErr := delay.Sleep(ctx, pause)
		if sleepErr != nil {
			return response, markIfNodeFailed(err)
		}
	}
}

// Profile returns what the node says about the authority of a token.
func (n *Node) Profile(ctx context.Context, token string) (api.AuthorityProfile, error) {
	return callWithRetry(ctx, n, func() (api.AuthorityProfile, error) { return n.Client.AuthorityProfile(ctx, token) })
}

// PushHeartbeat sends heartbeat once, and returns the updated profile. Errors are those of the signer and of
// [client.Client.PushHeartbeat].
func (n *Node) PushHeartbeat(
	ctx context.Context,
	token string,
	heartbeat api.IssuerHeartbeat,
) (api.AuthorityProfile, error) {
	if n.Signer == nil {
		return n.Client.PushHeartbeat(ctx, token, heartbeat)
	}

	envelope, err := n.Signer.SignHeartbeat(heartbeat)
	if err != nil {
		return api.AuthorityProfile{}, err
	}

	return n.Client.PushSignedHeartbeat(ctx, token, envelope)
}
