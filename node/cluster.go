package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/verify/subjectkeys"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The calls that this package adds to those of consensus. docs/formats/cluster-calls.md lists all of them.
const (
	callConfirmations = "confirmations"
	callPublished     = "published"
	callSubjectKey    = "subject-key"
	callSignOut       = "sign-out"
	callNonce         = "nonce"
	callVitals        = "vitals"
	callTicket        = "backup-ticket"
)

// leaderWait is how long the leader waits for a confirmation before the caller checks again which node leads.
const leaderWait = 2 * time.Second

// A cluster makes and serves the calls between the nodes of a cluster that concern data outside the registry: confirmations of other
// provinces, subject keys, sign-outs, nonces, reports and backup tickets.
type cluster struct {
	feature.Members
	serving    atomic.Bool     // all features are open; the Raft port opens before that
	table      transport.Table // of all features
	federation *federation.Node
	subjects   *subjectkeys.Keeper
	sessions   *session.Manager
	nonces     *login.Nonces
	clock      func() time.Time
	operations operations
}

// admit checks the caller on every call, because a removed node may still have an open connection.
func (c *cluster) admit(from string) error {
	if !c.serving.Load() {
		return errors.New("the node is still starting")
	}
	if !slices.Contains(c.Others(), from) {
		return trust.Refuse(trust.UnknownMember, "%.100q is not a member of the cluster", from)
	}
	return nil
}

// SubjectKey implements subjectkeys.Source. It asks other provinces first, then the other members.
func (c *cluster) SubjectKey(ctx context.Context, code trust.Province, digest trust.Digest) (*statuslog.SubjectKey, error) {
	key, err := c.federation.SubjectKey(ctx, code, digest)
	if err == nil {
		return key, nil
	}
	for _, id := range c.Others() {
		raw, callErr := feature.Ask[[]byte](ctx, c.Members, id, callSubjectKey, digest)
		if key, err := statuslog.ReadSubjectKey(raw); err == nil && key.Digest() == digest {
			return key, nil
		}
		err = errors.Join(err, callErr)
	}
	return nil, err
}

// serveSubjectKey returns a key only if an adopted trust list names it.
func (c *cluster) serveSubjectKey(_ context.Context, digest trust.Digest) ([]byte, error) {
	key, view := c.subjects.SubjectKey(digest), registryAdapter{c.Registry}.View()
	for _, p := range view.Provinces {
		if key != nil && p.List != nil && slices.Contains(p.List.SubjectKeys(), digest) {
			return key.Bytes(), nil
		}
	}
	return nil, nil
}

// AwaitPublished implements issuing.Publication. Only the leader pushes heads and receives confirmations, so a follower asks it.
func (c *cluster) AwaitPublished(ctx context.Context, receipt consensus.Receipt) error {
	var last error
	for ctx.Err() == nil {
		published, err := c.askPublished(ctx, receipt)
		if published {
			return nil
		}
		last = cmp.Or(err, last)
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond): // an election may be in progress
		}
	}
	return fmt.Errorf("waiting until another province holds leaf %d: %w", receipt.Position, cmp.Or(last, ctx.Err()))
}

func (c *cluster) askPublished(ctx context.Context, receipt consensus.Receipt) (bool, error) {
	reading := c.Registry.Reading()
	held := reading.View.Provinces[reading.View.Own]
	reading.Close()
	if held == nil || held.Log.Size <= receipt.Leaf {
		return false, consensus.ErrBusy // this node has not applied the leaf yet
	}
	size := receipt.Leaf + 1
	leader, _, self := c.Registry.Leader()
	switch {
	case self:
		return c.servePublished(ctx, size)
	case leader == "":
		return false, consensus.ErrNoLeader
	}
	return feature.Ask[bool](ctx, c.Members, leader, callPublished, size)
}

// servePublished reports whether another province has confirmed a head that pins size leaves of the own log.
func (c *cluster) servePublished(ctx context.Context, size uint64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	return c.federation.AwaitPublished(ctx, size) == nil, nil
}
