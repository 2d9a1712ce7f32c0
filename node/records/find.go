package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
)

// findWithin bounds a query's wait for the other nodes, and then that for the database.
const findWithin = 4 * time.Second

// DatabaseName stands for PostgreSQL among the stores that did not respond.
const DatabaseName = "PostgreSQL"

// An Answer is what all stores of a cluster have for a query.
type Answer struct {
	Uses    []wire.UsageRecord // the newest first, each once; their ids are shortened
	Missing []string           // the stores that did not respond, including this node's if it has failed
	Gaps    []api.UseGap       // within the period of the query

	Since, QueriesSince trust.Time // older records of verdicts, and of queries, have expired
}

// search limits a query to the times that records can have.
func (m *Manager) search(q wire.UsageQuery) *row.Search {
	q.StartTime = max(q.StartTime, m.start(row.Queries))
	if latest := wire.UsagePositionAfter(m.now().Add(maxSkew)); q.EndPosition.Compare(latest) > 0 {
		q.EndPosition = latest
	}

	return &row.Search{Query: q, Since: m.start(row.Verdicts)}
}

// held searches this node's store. The gaps include those that it has not written.
func (m *Manager) held(ctx context.Context, q wire.UsageQuery) (row.Found, error) {
	if err := q.Validate(); err != nil {
		return row.Found{}, err
	}

	m.noteRemovals()
	m.mu.Lock()
	losses := maps.Clone(m.losses)
	expired := maps.Clone(m.expired)
	m.mu.Unlock()
	maps.DeleteFunc(losses, func(l loss, _ period) bool { return l.home != q.HomeProvince })
	search := m.search(q)
	err := m.store.Find(ctx, search)
	search.Gaps = append(search.Gaps, m.gapsOf(losses)...)
	for kind, until := range expired {
		search.Gaps = append(search.Gaps, m.gap(m.cfg.Own, m.cfg.Own, period{m.start(kind), until}, gapLost)...)
	}

	return search.Found, err
}

// Find searches all stores of the cluster and merges their results. A store that does not respond
// is no error: the answer names it, and lists its period as a gap. Find fails only if ctx ends or
// the Manager is closed.
//
// The order matters twice. The other members come before the own store, because their summaries may
// reveal a loss, which the own store then reports. The database comes last, because a row is
// written there before it is deleted from its node. A row that moves during the search is thus
// found at least once, and duplicates are removed.
func (m *Manager) Find(ctx context.Context, q wire.UsageQuery) (a Answer, _ error) {
	ctx, done, err := m.begin(ctx)
	if err != nil {
		return a, err
	}
	defer done()

	search := m.search(q)
	q = search.Query
	a.Since = search.Since
	a.QueriesSince = m.start(row.Queries)

	bounded, cancel := context.WithTimeout(ctx, findWithin)
	defer cancel()

	responses, missing := m.exchange(bounded, &q)
	if own, err := m.held(ctx, q); err == nil {
		responses[m.cfg.Node] = usesResponse{Summary: m.summary(), Found: own}
	} else {
		missing = append(missing, m.cfg.Node)
	}

	database := m.cfg.Database != nil
	for _, r := range responses {
		m.take(&a, r.Found)
		database = database || r.Summary.Database
	}

	if database && m.findInDatabase(ctx, search) {
		m.take(&a, search.Found)
	} else if database {
		missing = append(missing, DatabaseName)
	}

	slices.Sort(missing)
	a.Uses = row.Newest(a.Uses, q.Limit)
	a.Missing = missing
	within := period{q.StartTime, q.EndPosition.Time()}
	if q.EndPosition == wire.UsagePositionAfter(within.until-1) {
		within.until--
	}

	a.Gaps = joinGaps(append(a.Gaps, m.unaccounted(missing)...), within)
	return a, ctx.Err()
}

// findInDatabase reports whether the database has answered. This node may lack the setting that
// other members have.
func (m *Manager) findInDatabase(ctx context.Context, search *row.Search) bool {
	if m.cfg.Database == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, findWithin)
	defer cancel()

	err := m.cfg.Database.Find(ctx, search)
	if err != nil {
		m.cfg.Logger.Debug("querying records of use", "store", DatabaseName, "error", err)
	}

	return err == nil
}

// take adds what one store has found.
func (m *Manager) take(a *Answer, f row.Found) {
	a.Uses = append(a.Uses, f.Uses...)
	for _, u := range f.Gaps {
		p, cause := gapIn(&u)
		if u.VerifierProvince == m.cfg.Own && cause == gapLost { // a store of the home has the records of all provinces
			u.VerifierProvince = ""
		} else if cause != gapEvicted { // it concerns only verdicts, and expires with them
			p.from = max(p.from, a.Since)
		}

		a.Gaps = append(a.Gaps, api.UseGap{From: p.from, Until: p.until, Province: u.VerifierProvince, Cause: cause})
	}

	for _, p := range f.Unread {
		a.Gaps = append(a.Gaps, api.UseGap{From: p.First.First(), Until: p.Last().Last(), Cause: gapUnavailable})
	}
}

// unaccounted returns the gaps that no gap record describes: the periods of the stores that did not
// respond, according to their last summaries, and the time before the oldest store that any member
// has known.
func (m *Manager) unaccounted(missing []string) (gaps []api.UseGap) {
	m.mu.Lock()
	defer m.mu.Unlock()

	cause := gapLost
	for _, id := range missing {
		last := m.others[id] // zero for the database and for a node that was never heard, which may have anything
		gaps = append(gaps, api.UseGap{From: last.from(m.cfg.Own), Until: m.now(), Cause: gapUnavailable})
		cause = gapUnavailable
	}

	if m.since > 0 {
		gaps = append(gaps, api.UseGap{Until: m.since, Cause: cause})
	}

	return gaps
}
