// Package relay carries queries to other provinces and receives theirs (docs/formats/query.md).
// Queries and answers contain personal data, so each is encrypted to the key in the recipient's
// trust list, and signed with a key in the sender's.
//
// A query can spend a holder's single-use code, so it is delivered at most once: the sender never
// retries, and the receiving node rejects a query whose ID it has seen or that is more than five
// minutes old. Only a signed answer can say "not found" or "not allowed". A timeout or an unsigned
// refusal becomes "try later".
//
// The number of open queries is limited for each home province, so that one that hangs delays no
// other. The package writes nothing to disk and logs no content. It authenticates the sending
// province, and leaves the rights of the individual requester to Config.Home.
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

// Existing clients expect a response within 8 s. Each hop has a shorter deadline than the one before
// it, so that the home province stops working on a query before the requester gives up on it.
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

// A Network delivers a query to a node of its home province, at most once. turn selects the node
// that is tried first: the same value prefers the same node, and the next value another.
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
		cfg:   cfg,
		homes: slots.New(homeLimits),
		turns: map[trust.Province]*atomic.Uint32{},
		queries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hutong_relay_queries_total",
			Help: "Encrypted queries, by direction, other province and result.",
		}, []string{"direction", "province", "result"}),
	}
}

// Describe implements prometheus.Collector.
func (c *Relay) Describe(ch chan<- *prometheus.Desc) { c.queries.Describe(ch) }

// Collect implements prometheus.Collector.
func (c *Relay) Collect(ch chan<- prometheus.Metric) { c.queries.Collect(ch) }

// Ask encrypts and signs q, sends it to a node of q.Home, and verifies and decrypts the answer. It
// returns within 7 s.
//
// Only the home's signed answer can be Answered, NotFound or NotAllowed. A failure on the way is
// TryLater, and the home may then have processed q all the same. Ask does not retry, because q may
// spend a single-use code. Another attempt needs a new ID, or the home rejects it as a replay.
// After a failure the next query prefers another node of that province.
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
	case !c.cfg.Cipher.HasListedKeys(own):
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
func (c *Relay) exchange(
	ctx context.Context,
	request *query.Message,
	home *list.List,
	turn uint32,
) (a query.Answer, reason string, err error) {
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

var errUnlisted = trust.Refuse(
	trust.NotReady,
	"the node lacks the encryption key or the operator key of the own trust list; install its newest bundle",
)

// lists returns the trust lists of both ends of a query. Expired data is refused, because it may
// name a stolen key.
func (c *Relay) lists(view *registry.View, from, to trust.Province) (requester, home *list.List, err error) {
	var both [2]*list.List
	for i, code := range []trust.Province{from, to} {
		entry, p, err := view.Member(code)
		if err != nil {
			return nil, nil, err
		}

		age := view.Age(code, trust.TimeOf(c.cfg.Clock()))
		if entry.Status != national.Admitted || age.Freshness > registry.Stale {
			return nil, nil, trust.Refuse(trust.NotReady, "%s is %s and its data is %s",
				code, entry.Status, age.Freshness)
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
