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

// findTimeout limits how long a search waits for the other nodes, and then separately for the
// database.
const findTimeout = 4 * time.Second

// DatabaseStoreName stands for PostgreSQL among the stores that did not respond.
const DatabaseStoreName = "PostgreSQL"

// A FindResult is the merged result of searching all stores in a cluster.
type FindResult struct {
	Records       []wire.UsageRecord // newest first, without duplicates; their IDs are truncated
	MissingStores []string           // the stores that did not respond, including this node's if it has failed
	Gaps          []api.UsageGap     // within the period of the query

	VerdictsSince, QueriesSince trust.Time // older verdict records and query records, respectively, have expired
}

// newCollector returns a collector for the results of q, limited to the period in which records can
// exist.
func (m *Manager) newCollector(q wire.UsageQuery) *row.Collector {
	q.StartTime = max(q.StartTime, m.retentionStart(row.KindQuery))
	if maxPosition := wire.UsagePositionAfter(m.now().Add(maxClockSkew)); q.EndPosition.Compare(maxPosition) > 0 {
		q.EndPosition = maxPosition
	}

	return &row.Collector{Query: q, VerdictsSince: m.retentionStart(row.KindVerdict)}
}

// findLocal searches this node's store. The result includes the copies that the node holds, and the
// gaps that have not been written yet.
func (m *Manager) findLocal(ctx context.Context, q wire.UsageQuery) (row.Result, error) {
	if err := q.Validate(); err != nil {
		return row.Result{}, err
	}

	m.handleRemovedMembers()
	m.mu.Lock()
	losses := maps.Clone(m.pendingLosses)
	for _, lost := range m.lostStores {
		addLosses(losses, q.HomeProvince, lost.uncoveredPeriods(q.HomeProvince, coverage{}))
	}

	expiredUntil := maps.Clone(m.expiredUntil)
	m.mu.Unlock()
	maps.DeleteFunc(losses, func(l lossKey, _ period) bool { return l.home != q.HomeProvince })
	collector := m.newCollector(q)

	// The copies come first, because an adopted row is written before its copy is deleted.
	for _, held := range m.heldCopies.all() {
		if len(held.section.Stats()) == 0 {
			continue
		}

		if err := held.section.Find(ctx, collector); err != nil {
			return row.Result{}, err
		}
	}

	err := m.store.Find(ctx, collector)
	collector.Gaps = append(collector.Gaps, m.gapRecordsFor(losses)...)
	for kind, until := range expiredUntil {
		collector.Gaps = append(
			collector.Gaps,
			m.newGapRecords(
				m.cfg.LocalProvince,
				m.cfg.LocalProvince,
				period{m.retentionStart(kind), until},
				gapLost,
			)...)
	}

	return collector.Result, err
}

// Find searches all stores in the cluster and merges their results. A store that does not respond
// is not an error: the result names the store, and lists the period for which no copies were
// searched as a gap. Find fails only if ctx is done or the Manager is closed.
//
// The order matters in two ways. The other members are searched before the local store, because
// their summaries may reveal a loss, which the local store then reports. The database comes last,
// because a row is written there before it is deleted from its node. A row that moves during the
// search is thus found at least once, and duplicates are removed.
func (m *Manager) Find(ctx context.Context, q wire.UsageQuery) (result FindResult, _ error) {
	ctx, done, err := m.beginOp(ctx)
	if err != nil {
		return result, err
	}
	defer done()

	collector := m.newCollector(q)
	q = collector.Query
	result.VerdictsSince = collector.VerdictsSince
	result.QueriesSince = m.retentionStart(row.KindQuery)

	membersCtx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()

	responses, missingStores := m.exchangeWithMembers(membersCtx, &q)
	if localResult, err := m.findLocal(ctx, q); err == nil {
		responses[m.cfg.NodeID] = exchangeResponse{Summary: m.currentSummary(), Result: localResult}
	} else {
		missingStores = append(missingStores, m.cfg.NodeID)
	}

	unavailableGaps := m.findUnavailablePeriods(ctx, missingStores, slices.Collect(maps.Keys(responses)))
	usesDatabase := m.cfg.Database != nil
	for _, r := range responses {
		m.mergeResult(&result, r.Result)
		usesDatabase = usesDatabase || r.Summary.UsesDatabase
	}

	if usesDatabase && m.findInDatabase(ctx, collector) {
		m.mergeResult(&result, collector.Result)
	} else if usesDatabase {
		missingStores = append(missingStores, DatabaseStoreName)
		unavailableGaps = append(unavailableGaps, api.UsageGap{Until: m.now(), Cause: gapUnavailable})
	}

	slices.Sort(missingStores)
	result.Records = row.NewestRecords(result.Records, q.Limit)
	result.MissingStores = missingStores
	queryPeriod := period{q.StartTime, q.EndPosition.Time()}
	if q.EndPosition == wire.UsagePositionAfter(queryPeriod.end-1) {
		queryPeriod.end--
	}

	result.Gaps = mergeGaps(slices.Concat(result.Gaps, unavailableGaps, m.unaccountedGaps(missingStores)), queryPeriod)
	return result, ctx.Err()
}

// findInDatabase searches the database and reports whether it responded. This node may have no
// database configured even though other members do.
func (m *Manager) findInDatabase(ctx context.Context, collector *row.Collector) bool {
	if m.cfg.Database == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()

	err := m.cfg.Database.Find(ctx, collector)
	if err != nil {
		m.cfg.Logger.Debug("querying usage records", "store", DatabaseStoreName, "error", err)
	}

	return err == nil
}

// mergeResult adds what one store has found to result.
func (m *Manager) mergeResult(result *FindResult, storeResult row.Result) {
	result.Records = append(result.Records, storeResult.Records...)
	for _, gapRecord := range storeResult.Gaps {
		gapPeriod, cause := decodeGap(&gapRecord)
		// A store in the home province holds records from all provinces.
		if gapRecord.VerifierProvince == m.cfg.LocalProvince && cause == gapLost {
			gapRecord.VerifierProvince = ""
		} else if cause != gapEvicted { // the gap concerns only verdict records, and expires with them
			gapPeriod.start = max(gapPeriod.start, result.VerdictsSince)
		}

		result.Gaps = append(
			result.Gaps,
			api.UsageGap{
				From:     gapPeriod.start,
				Until:    gapPeriod.end,
				Province: gapRecord.VerifierProvince,
				Cause:    cause,
			},
		)
	}

	for _, p := range storeResult.IncompletePartitions {
		result.Gaps = append(
			result.Gaps,
			api.UsageGap{From: p.First.FirstSecond(), Until: p.LastDay().LastSecond(), Cause: gapUnavailable},
		)
	}
}

// findUnavailablePeriods returns a gap for the period of each node's store that did not respond,
// according to its last summary, except where one of the responding nodes has searched its copies.
func (m *Manager) findUnavailablePeriods(ctx context.Context, missingIDs, respondingIDs []string) []api.UsageGap {
	var gaps []api.UsageGap
	for _, id := range missingIDs {
		// The summary is zero for a node that has never been heard from, which may hold records of
		// any time.
		m.mu.Lock()
		missing := lostStore{Summary: m.memberSummaries[id], LostAt: m.now()}
		m.mu.Unlock()

		covered, _ := m.fetchCoverage(ctx, respondingIDs, missing.Summary.StoreID)
		for _, p := range missing.uncoveredPeriods(m.cfg.LocalProvince, covered) {
			gaps = append(gaps, api.UsageGap{From: p.start, Until: p.end, Cause: gapUnavailable})
		}
	}

	return gaps
}

// unaccountedGaps returns a gap for the time before the oldest store that any member has known.
func (m *Manager) unaccountedGaps(missingStores []string) []api.UsageGap {
	m.mu.Lock()
	defer m.mu.Unlock()

	switch {
	case m.accountedSince == 0:
		return nil
	case len(missingStores) > 0:
		return []api.UsageGap{{Until: m.accountedSince, Cause: gapUnavailable}}
	}

	return []api.UsageGap{{Until: m.accountedSince, Cause: gapLost}}
}
