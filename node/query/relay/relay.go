// Package relay sends encrypted queries to their home province and answers those of other provinces (docs/formats/query.md).
//
// It selects keys from the trust lists, rejects replays, and limits open queries per home, so that a hanging home delays no other.
// It stores nothing, logs no content, and leaves the requester's rights to Config.Home.
package relay

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/query/slots"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Deadlines. Existing clients expect a response within 8 s.
const (
	askWithin    = 7 * time.Second
	answerWithin = 6500 * time.Millisecond
)

// The reasons in answers that a Relay makes itself.
const (
	ReasonMalformed      = "malformed-query"
	ReasonNoOwnKey       = "no-encryption-key"
	ReasonNoHomeKey      = "home-has-no-encryption-key"
	ReasonNoList         = "trust-list-unusable"
	ReasonBusy           = "home-busy"
	ReasonUnreachable    = "home-unreachable"
	ReasonRefused        = "home-refused"
	ReasonUnusableAnswer = "answer-unusable"
)

// A Home answers authenticated queries. Ask is called concurrently and must return when ctx ends.
type Home interface {
	Ask(context.Context, query.Query) query.Answer
}

// A Network delivers a query at most once. Different turns prefer different nodes of the home province.
type Network interface {
	SendQuery(ctx context.Context, request *query.Message, turn uint32) (*query.Message, error)
}

// Config configures a Relay.
type Config struct {
	Own     trust.Province
	Cipher  *query.Cipher
	View    func() *registry.View
	Network Network
	Home    Home
	Clock   func() time.Time
	Logger  *slog.Logger
}

// A Relay is safe for concurrent use. It implements prometheus.Collector.
type Relay struct {
	cfg     Config
	seen    seenIDs
	homes   *slots.Pool
	queries *prometheus.CounterVec

	mu    sync.Mutex
	turns map[trust.Province]*atomic.Uint32
}

// New returns a Relay.
func New(cfg Config) *Relay {
	return &Relay{
		cfg: cfg, homes: slots.New(homeLimits),
		turns: map[trust.Province]*atomic.Uint32{}, queries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hutong_relay_queries_total", Help: "Encrypted queries, by direction, other province and result.",
		}, []string{"direction", "province", "result"}),
	}
}

// Describe implements prometheus.Collector.
func (c *Relay) Describe(ch chan<- *prometheus.Desc) { c.queries.Describe(ch) }

// Collect implements prometheus.Collector.
func (c *Relay) Collect(ch chan<- prometheus.Metric) { c.queries.Collect(ch) }

// Ask sends q to q.Home and returns within 7 s. Only the home's signed answer can be Answered, NotFound or NotAllowed. After TryLater
// the home may have processed q, and another attempt needs a new ID.
func (c *Relay) Ask(ctx context.Context, q query.Query) query.Answer {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	view := c.cfg.View()
	fail := func(outcome query.Outcome, reason string, err error) query.Answer {
		c.count(view, "sent", q.Home, reason, err)
		return query.Answer{ID: q.ID, Outcome: outcome, Reason: reason}
	}
	own, home, err := c.lists(view, c.cfg.Own, q.Home)
	switch {
	case err != nil:
		return fail(query.TryLater, ReasonNoList, err)
	case !c.cfg.Cipher.Listed(own):
		return fail(query.NotProvided, ReasonNoOwnKey, errUnlisted)
	case home.EncryptionKey == nil:
		return fail(query.NotProvided, ReasonNoHomeKey, nil)
	}
	leave := c.homes.Enter(ctx, q.Home)
	if leave == nil {
		return fail(query.TryLater, ReasonBusy, nil)
	}
	defer leave()
	request, err := c.cfg.Cipher.EncryptQuery(&q, home)
	if err != nil {
		return fail(query.Malformed, ReasonMalformed, err)
	}
	turns := c.turnOf(q.Home)
	turn := turns.Load()
	a, reason, err := c.exchange(ctx, request, home, turn)
	if err != nil || a.Outcome == query.TryLater {
		turns.CompareAndSwap(turn, turn+1) // that node may be cut off from its cluster or store
	}
	if err != nil {
		return fail(query.TryLater, reason, err)
	}
	c.count(view, "sent", q.Home, resultOK, nil)
	a.ID = q.ID
	return a
}

// exchange sends a query and opens the answer. The reason applies if there is an error.
func (c *Relay) exchange(ctx context.Context, request *query.Message, home *list.List, turn uint32) (a query.Answer, reason string, err error) {
	reply, err := c.cfg.Network.SendQuery(ctx, request, turn)
	if _, refused := trust.AsRefusal(err); refused {
		return a, ReasonRefused, err
	}
	if err != nil {
		return a, ReasonUnreachable, err
	}
	a, err = c.cfg.Cipher.OpenAnswer(reply, request, home)
	return a, ReasonUnusableAnswer, err
}

var errUnlisted = trust.Refuse(trust.NotReady, "the node lacks the encryption key or the operator key of the own trust list; install its newest bundle")

// lists returns the trust lists of both ends of a query. Expired data is refused, because it may name a stolen key.
func (c *Relay) lists(view *registry.View, from, to trust.Province) (requester, home *list.List, err error) {
	var both [2]*list.List
	for i, code := range []trust.Province{from, to} {
		entry, p, err := view.Member(code)
		if err != nil {
			return nil, nil, err
		}
		if age := view.Age(code, trust.TimeOf(c.cfg.Clock())); entry.Status != national.Admitted || age.Freshness > registry.Stale {
			return nil, nil, trust.Refuse(trust.NotReady, "%s is %s and its data is %s", code, entry.Status, age.Freshness)
		}
		both[i] = p.List.WithoutAnchors()
	}
	return both[0], both[1], nil
}

const resultOK = "ok"

// count counts a query and logs err, if there is one.
func (c *Relay) count(view *registry.View, direction string, other trust.Province, result string, err error) {
	if view.Provinces[other] == nil {
		other = "unknown" // bounds the label
	}
	c.queries.WithLabelValues(direction, string(other), result).Inc()
	if err != nil {
		c.cfg.Logger.Warn("a query failed", "direction", direction, "province", other, "error", err)
	}
}
