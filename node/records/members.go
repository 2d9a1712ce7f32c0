package records

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
)

// The calls between the nodes.
const (
	callUses    = "uses"
	callQueries = "uses-queries"
	callLeave   = "uses-leave"
)

const (
	// exchangeInterval is how often a node exchanges summaries with the other members.
	exchangeInterval = 10 * time.Second
	// announceWithin bounds an exchange for which a caller waits.
	announceWithin = time.Second
	// lateness is how old a record usually is at most when it reaches a store. An older one is
	// announced to the members at once.
	lateness = time.Minute
)

// Members are the other nodes of the cluster.
type Members interface {
	transport.Link       // bounds the time of each call
	Others() []string    // their ids
	Gone(id string) bool // whether a node is certainly no member any more
}

type alone struct{ transport.Link }

func (alone) Others() []string { return nil }
func (alone) Gone(string) bool { return false }

// Calls returns what a node answers to the other nodes. manager returns nil if records are off; the
// calls then fail.
func Calls(manager func() *Manager) []feature.Call {
	return []feature.Call{
		serve(manager, callUses, (*Manager).serveUses),
		serve(manager, callQueries, (*Manager).serveQueries),
		serve(manager, callLeave, (*Manager).serveLeave),
	}
}

func serve[Q, A any](
	manager func() *Manager,
	kind string,
	handle func(*Manager, context.Context, Q) (A, error),
) feature.Call {
	return feature.Serve(kind, func(ctx context.Context, q Q) (none A, _ error) {
		if m := manager(); m != nil {
			return handleOpen(ctx, m, handle, q)
		}

		return none, errClosed
	})
}

func handleOpen[Q, A any](
	ctx context.Context,
	m *Manager,
	handle func(*Manager, context.Context, Q) (A, error),
	q Q,
) (none A, _ error) {
	ctx, done, err := m.begin(ctx)
	if err != nil {
		return none, err
	}
	defer done()

	return handle(m, ctx, q)
}

// call sends a call to a member, which may be this node.
func call[Q, A any](
	ctx context.Context,
	m *Manager,
	id, kind string,
	handle func(*Manager, context.Context, Q) (A, error),
	q Q,
) (A, error) {
	if id == m.cfg.Node {
		return handleOpen(ctx, m, handle, q)
	}

	return transport.Invoke[A](ctx, m.cfg.Members, id, kind, q)
}

// A summary says from what time on a node's store has records that exist nowhere else. It has times
// only, no records.
//
// A store that is destroyed cannot report its own loss. So the members exchange their summaries
// every exchangeInterval, and each saves the last one of every other. While a node does not
// respond, answers list the period of its summary as unavailable. Once its store is known to be
// gone, because the node was removed or came back with another store, the members write that period
// as a permanent gap.
type summary struct {
	_       struct{} `cbor:",toarray"`
	Node    string
	Store   int64      // random, drawn when the store is created
	Run     int64      // random, drawn when it is opened
	Resumed uint64     // the Number that the run found on the disk
	Number  uint64     // counts the store's summaries; each is durable before it is sent. 0: there is none
	Made    trust.Time // the store has the records of all earlier verdicts, or gaps for them

	// of the rows, under the own province, and of each other province's queues; never changed
	Oldest map[trust.Province]trust.Time
	// records that arrive later are not older than this
	Next trust.Time

	Since    trust.Time // the cluster can account for its records only from then on; 0: since it was founded
	Database bool       // some of the node's records may be in PostgreSQL
}

// from returns the time of the oldest record for a province that the store may have alone.
func (s *summary) from(home trust.Province) trust.Time {
	return min(cmp.Or(s.Oldest[home], s.Next), s.Next)
}

// saved is what a store keeps of its own and the members' summaries.
type saved struct {
	_      struct{} `cbor:",toarray"`
	Own    summary
	Others map[string]summary
}

const savedName = "summaries"

func (m *Manager) summary() summary {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.own
}

// note saves a member's summary, unless it already has a newer one from the same process. A new Run
// means that the member has restarted, and its store may have been lost meanwhile. Either Store
// differs, so the disk was replaced, or the process resumed from a lower Number than we have seen,
// so the disk was restored from an older copy. In both cases the period of the previous summary
// becomes a gap.
func (m *Manager) note(s summary) {
	if s.Number == 0 || s.Node == m.cfg.Node || m.cfg.Members.Gone(s.Node) {
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	was, known := m.others[s.Node]
	if was.Run == s.Run && was.Number >= s.Number {
		return
	}

	if known && was.Run != s.Run && (was.Store != s.Store || was.Number > s.Resumed) {
		m.loseStore(&was)
	}

	m.changed = m.changed || was.Run != s.Run || s.Since < m.since || s.from(m.cfg.Own) < was.from(m.cfg.Own)
	m.others[s.Node] = s
	m.since = min(m.since, s.Since)
}

// heard returns the ids of the nodes whose summaries this node has.
func (m *Manager) heard() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.others))
}

// otherIDs returns the other members that may have records. Members.Others omits some until they
// have started again after a restore.
func (m *Manager) otherIDs() []string {
	ids := slices.Concat(m.cfg.Members.Others(), slices.DeleteFunc(m.heard(), m.cfg.Members.Gone))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// noteRemovals notes the loss of the stores whose nodes have left the cluster.
func (m *Manager) noteRemovals() {
	ids := slices.DeleteFunc(m.heard(), func(id string) bool { return !m.cfg.Members.Gone(id) })
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, id := range ids {
		if was, known := m.others[id]; known {
			m.loseStore(&was)
			delete(m.others, id)
			m.changed = true
		}
	}
}

// loseStore notes gaps for all that a store may have had alone. After a handover that is nothing.
// The caller holds mu.
func (m *Manager) loseStore(s *summary) {
	for _, home := range m.homes() {
		if p := (period{s.from(home), m.now()}); p.from <= p.until {
			m.losses[loss{home, gapLost}] = m.losses[loss{home, gapLost}].with(p)
			if home == m.cfg.Own {
				m.cfg.Logger.Warn("a node's records of use are gone; answers name their period as a gap",
					"node", s.Node, "from", p.from)
			}
		}
	}
}

// A usesRequest carries the caller's summary, so that a member knows of a lost store before it answers.
type usesRequest struct {
	_       struct{} `cbor:",toarray"`
	Summary summary
	Query   *wire.UsageQuery // nil: only exchange summaries
}

type usesResponse struct {
	_       struct{} `cbor:",toarray"`
	Summary summary
	Found   row.Found
}

func (m *Manager) serveUses(ctx context.Context, r usesRequest) (response usesResponse, err error) {
	m.note(r.Summary)
	if r.Query != nil {
		response.Found, err = m.held(ctx, *r.Query)
	}

	response.Summary = m.summary()
	if err != nil {
		return response, err
	}

	return response, m.store.Err()
}

// exchange sends this node's summary and a query, which may be nil, to all other members at once.
// It notes their summaries, and returns their responses and the ids of those that gave none.
func (m *Manager) exchange(
	ctx context.Context,
	q *wire.UsageQuery,
) (responses map[string]usesResponse, missing []string) {
	request := usesRequest{Summary: m.summary(), Query: q}
	ids := m.otherIDs()
	all := make([]usesResponse, len(ids))
	errs := make([]error, len(ids))
	var group sync.WaitGroup
	for i, id := range ids {
		group.Go(func() { all[i], errs[i] = transport.Invoke[usesResponse](ctx, m.cfg.Members, id, callUses, request) })
	}

	group.Wait()
	responses = map[string]usesResponse{}
	for i, id := range ids {
		err := errs[i]
		if err == nil {
			err = wire.ValidateUsageRecords(all[i].Found.Uses)
		}

		if err != nil {
			m.cfg.Logger.Debug("querying records of use", "store", id, "error", err)
			missing = append(missing, id)
			continue
		}

		m.note(all[i].Summary)
		responses[id] = all[i]
	}

	return responses, missing
}

// announce writes a new summary and sends it to the members that respond within a second.
func (m *Manager) announce(ctx context.Context) {
	m.flush(true)
	ctx, cancel := context.WithTimeout(ctx, announceWithin)
	defer cancel()

	m.exchange(ctx, nil)
}
