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
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/access/login"
	"github.com/hutong-project/hutong/node/access/session"
	"github.com/hutong-project/hutong/node/services/records"
	"github.com/hutong-project/hutong/node/status/subjectkeys"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The calls that this package adds to those of consensus. docs/formats/cluster-calls.md lists all of them.
const (
	callConfirmations = "confirmations"
	callPublished     = "published"
	callUses          = "uses"
	callSubjectKey    = "subject-key"
	callSignOut       = "sign-out"
	callNonce         = "nonce"
	callVitals        = "vitals"
	callTicket        = "backup-ticket"
)

const (
	callTimeout = 4 * time.Second
	// leaderWait is how long the leader waits for a confirmation before the caller checks again which node leads.
	leaderWait = 2 * time.Second
)

// A cluster makes and serves the calls between the nodes of a cluster that concern data outside the registry: confirmations of other
// provinces, records of use, subject keys, sign-outs, nonces, reports and backup tickets.
type cluster struct {
	serving    atomic.Bool // the other fields are set; the Raft port opens before that
	registry   *consensus.Registry
	federation *federation.Node
	subjects   *subjectkeys.Keeper
	sessions   *session.Manager
	nonces     *login.Nonces
	clock      func() time.Time
	operations operations
	records    *records.Keeper // nil if records are off
}

func (c *cluster) table() (t transport.Table) {
	transport.Handle(&t, callPublished, membersOnly(c, c.servePublished))
	transport.Handle(&t, callConfirmations, membersOnly(c, c.serveConfirmations))
	transport.Handle(&t, callUses, membersOnly(c, c.serveUses))
	transport.Handle(&t, callSubjectKey, membersOnly(c, c.serveSubjectKey))
	transport.Handle(&t, callSignOut, membersOnly(c, c.serveSignOut))
	transport.Handle(&t, callNonce, membersOnly(c, c.serveNonce))
	transport.Handle(&t, callVitals, membersOnly(c, c.operations.serveReport))
	transport.Handle(&t, callTicket, membersOnly(c, c.operations.serveTicket))
	return t
}

func (c *cluster) serve(r *consensus.Registry, f *federation.Node, subjects *subjectkeys.Keeper, uses *records.Keeper) {
	c.registry, c.federation, c.subjects, c.records = r, f, subjects, uses
	c.serving.Store(true)
}

// membersOnly checks the caller on every call, because a removed node may still have an open connection.
func membersOnly[Q, A any](c *cluster, handle func(context.Context, Q) (A, error)) func(context.Context, string, Q) (A, error) {
	return func(ctx context.Context, from string, q Q) (none A, _ error) {
		if !c.serving.Load() {
			return none, errors.New("the node is still starting")
		}
		if !slices.Contains(c.Others(), from) {
			return none, trust.Refuse(trust.UnknownMember, "%.100q is not a member of the cluster", from)
		}
		return handle(ctx, q)
	}
}

func call[A any](ctx context.Context, c *cluster, to, kind string, request any) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	link, _ := c.registry.Cluster().Others()
	return transport.Ask[A](ctx, link, to, kind, request)
}

// Others returns the ids of the other members.
func (c *cluster) Others() []string {
	_, ids := c.registry.Cluster().Others()
	return ids
}

// QueryUses returns the matching records of use of another member.
func (c *cluster) QueryUses(ctx context.Context, id string, q wire.UseQuery) ([]wire.Use, error) {
	uses, err := call[[]wire.Use](ctx, c, id, callUses, q)
	if err != nil {
		return nil, err
	}
	return uses, wire.CheckUses(uses)
}

func (c *cluster) serveUses(ctx context.Context, q wire.UseQuery) ([]wire.Use, error) {
	if err := q.Check(); err != nil || c.records == nil {
		return nil, err
	}
	return c.records.Held(ctx, q)
}

// SubjectKey implements subjectkeys.Source. It asks other provinces first, then the other members.
func (c *cluster) SubjectKey(ctx context.Context, code trust.Province, digest trust.Digest) (*statuslog.SubjectKey, error) {
	key, err := c.federation.SubjectKey(ctx, code, digest)
	if err == nil {
		return key, nil
	}
	for _, id := range c.Others() {
		raw, callErr := call[[]byte](ctx, c, id, callSubjectKey, digest)
		if key, err := statuslog.ReadSubjectKey(raw); err == nil && key.Digest() == digest {
			return key, nil
		}
		err = errors.Join(err, callErr)
	}
	return nil, err
}

// serveSubjectKey returns a key only if an adopted trust list names it.
func (c *cluster) serveSubjectKey(_ context.Context, digest trust.Digest) ([]byte, error) {
	key, view := c.subjects.SubjectKey(digest), registryAdapter{c.registry}.View()
	for _, p := range view.Provinces {
		if key != nil && p.List != nil && slices.Contains(p.List.SubjectKeys(), digest) {
			return key.Bytes(), nil
		}
	}
	return nil, nil
}

// A publishedRequest asks whether another province has confirmed a head that pins Size leaves of an own or hosted log.
type publishedRequest struct {
	_                struct{} `cbor:",toarray"`
	Province         trust.Province
	Generation, Size uint64
}

// AwaitPublished implements httpapi.Publication. Only the leader pushes heads and receives confirmations, so a follower asks it.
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
	return fmt.Errorf("waiting until another province holds leaf %d of %s: %w", receipt.Position, receipt.Province, cmp.Or(last, ctx.Err()))
}

func (c *cluster) askPublished(ctx context.Context, receipt consensus.Receipt) (bool, error) {
	reading := c.registry.Reading()
	held := reading.View.Provinces[receipt.Province]
	reading.Close()
	if held == nil || held.Log.Size <= receipt.Leaf {
		return false, consensus.ErrBusy // this node has not applied the leaf yet
	}
	q := publishedRequest{Province: receipt.Province, Generation: held.Log.Generation, Size: receipt.Leaf + 1}
	leader, _, self := c.registry.Leader()
	switch {
	case self:
		return c.servePublished(ctx, q)
	case leader == "":
		return false, consensus.ErrNoLeader
	}
	return call[bool](ctx, c, leader, callPublished, q)
}

func (c *cluster) servePublished(ctx context.Context, q publishedRequest) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	return c.federation.AwaitPublished(ctx, q.Province, q.Generation, q.Size) == nil, nil
}

// clusterRecords implements httpapi.Records.
type clusterRecords struct {
	*records.Keeper
	cluster *cluster
}

// Find searches the records of all members.
func (c clusterRecords) Find(ctx context.Context, q wire.UseQuery) (found []wire.Use, missing []string, err error) {
	return c.Keeper.Find(ctx, q, c.cluster)
}
