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
	callExchange        = "uses"
	callQueryRecordPage = "uses-queries"
	callLeave           = "uses-leave"
	callCopy            = "uses-copy"
	callReleaseCopies   = "uses-release"
	callCoverage        = "uses-coverage"
)

const (
	// summaryExchangeInterval is how often a node exchanges summaries with the other members.
	summaryExchangeInterval = 10 * time.Second
	// announceTimeout bounds an exchange for which a caller waits.
	announceTimeout = time.Second
	// maxExpectedDelay is the age that a record normally does not exceed when it reaches a store.
	// If an older record arrives, the members are told at once.
	maxExpectedDelay = time.Minute
)

// Members are the other nodes of the cluster.
type Members interface {
	transport.Link            // bounds the time of each call
	OtherMembers() []string   // returns their IDs
	IsRemoved(id string) bool // whether a node is definitely no longer a member
}

type noMembers struct{ transport.Link }

func (noMembers) OtherMembers() []string { return nil }
func (noMembers) IsRemoved(string) bool  { return false }

// CallHandlers returns the handlers for calls from other nodes. The manager function returns nil if
// records are disabled, in which case the calls fail.
func CallHandlers(manager func() *Manager) []feature.CallHandler {
	return []feature.CallHandler{
		newCallHandler(manager, callExchange, (*Manager).serveExchange),
		newCallHandler(manager, callQueryRecordPage, (*Manager).serveQueryRecordPage),
		newCallHandler(manager, callLeave, (*Manager).serveLeave),
		newCallHandler(manager, callCopy, (*Manager).serveCopy),
		newCallHandler(manager, callReleaseCopies, (*Manager).serveReleaseCopies),
		newCallHandler(manager, callCoverage, (*Manager).serveCoverage),
	}
}

func newCallHandler[Req, Resp any](
	manager func() *Manager,
	kind string,
	handle func(*Manager, context.Context, Req) (Resp, error),
) feature.CallHandler {
	return feature.NewCallHandler(kind, func(ctx context.Context, req Req) (zero Resp, _ error) {
		if m := manager(); m != nil {
			return handleIfOpen(ctx, m, handle, req)
		}

		return zero, errClosed
	})
}

func handleIfOpen[Req, Resp any](
	ctx context.Context,
	m *Manager,
	handle func(*Manager, context.Context, Req) (Resp, error),
	req Req,
) (zero Resp, _ error) {
	ctx, done, err := m.beginOp(ctx)
	if err != nil {
		return zero, err
	}
	defer done()

	return handle(m, ctx, req)
}

// callMember sends a call to a member, which may be this node.
func callMember[Req, Resp any](
	ctx context.Context,
	m *Manager,
	id, kind string,
	handle func(*Manager, context.Context, Req) (Resp, error),
	req Req,
) (Resp, error) {
	if id == m.cfg.NodeID {
		return handleIfOpen(ctx, m, handle, req)
	}

	return transport.Invoke[Resp](ctx, m.cfg.Members, id, kind, req)
}

// A storeSummary states how far back a node's store has records of its own. It contains only
// times, not records.
//
// A store that is destroyed cannot report its own loss. The members therefore exchange their
// summaries every summaryExchangeInterval, and each member saves the latest summary of every other
// member. While a node does not respond, search results list the period in its summary as
// unavailable. Once its store is known to be gone, because the node was removed or came back with a
// different store, the members record that period as a permanent gap. In both cases they leave out
// the part that another member's copies cover.
type storeSummary struct {
	_          struct{} `cbor:",toarray"`
	NodeID     string
	StoreID    int64  // chosen at random when the store is created
	RunID      int64  // chosen at random when the store is opened
	ResumedSeq uint64 // the Seq that this run found on disk
	// Seq numbers the store's summaries; 0 means that there is none. Each summary is durable before
	// it is sent.
	Seq       uint64
	CreatedAt trust.Time // the store has the records of all earlier verdicts, or gaps for them

	// OldestByHome holds the time of the oldest row under the local province, and that of the
	// oldest queued record under each other province. The map is never modified.
	OldestByHome map[trust.Province]trust.Time
	// Records that arrive after this summary are no older than MinNewRecordTime.
	MinNewRecordTime trust.Time

	// The cluster can account for its records only from this time on. Zero means since the cluster
	// was founded.
	AccountedSince trust.Time
	UsesDatabase   bool // some of the node's records may be in PostgreSQL
}

// earliestRecordTime returns the time of the oldest record for a province that this store may
// have.
func (s *storeSummary) earliestRecordTime(home trust.Province) trust.Time {
	return min(cmp.Or(s.OldestByHome[home], s.MinNewRecordTime), s.MinNewRecordTime)
}

// savedSummaries is the form in which a store persists its own summary and those of the other
// members.
type savedSummaries struct {
	_       struct{} `cbor:",toarray"`
	Local   storeSummary
	Members map[string]storeSummary
}

const summariesKey = "summaries"

func (m *Manager) currentSummary() storeSummary {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.localSummary
}

// observeSummary takes a summary that a member has just sent.
func (m *Manager) observeSummary(s storeSummary) {
	if s.Seq == 0 || s.NodeID == m.cfg.NodeID || m.cfg.Members.IsRemoved(s.NodeID) {
		return
	}

	m.saveMemberSummary(s)
	m.updateAccountedSince(s.AccountedSince)
}

// updateAccountedSince extends this node's account of the past to the time that a member has reported.
// A node could not report the loss of a member whose summary it lacks. Until it has them all, it
// therefore takes nobody's word, and a new store accounts for nothing before the present.
func (m *Manager) updateAccountedSince(reported trust.Time) {
	otherIDs := m.cfg.Members.OtherMembers()
	m.mu.Lock()
	defer m.mu.Unlock()

	lacksSummary := slices.ContainsFunc(otherIDs, func(id string) bool { return m.memberSummaries[id].Seq == 0 })
	if m.awaitsSummaries {
		m.accountedSince = m.now()
		m.awaitsSummaries = lacksSummary
	}

	if !lacksSummary && reported < m.accountedSince {
		m.accountedSince = reported
		m.summaryDirty = true
	}
}

// saveMemberSummary saves a member's summary, unless a newer one from the same process is already
// saved. A new RunID means that the member has restarted, and its store may have been lost in the
// meantime. If StoreID differs, the disk was replaced. If the process resumed from a lower Seq than
// we have seen, the disk was restored from an older copy. The store keeps its ID in that case,
// so nobody adopts its copies, and the whole period of the previous summary becomes a gap.
func (m *Manager) saveMemberSummary(s storeSummary) {
	m.mu.Lock()
	defer m.mu.Unlock()

	prev, hasPrev := m.memberSummaries[s.NodeID]
	if prev.RunID == s.RunID && prev.Seq >= s.Seq {
		return
	}

	hasRestarted := hasPrev && prev.RunID != s.RunID
	if hasRestarted && prev.StoreID != s.StoreID {
		m.markStoreLost(&prev)
	} else if hasRestarted && prev.Seq > s.ResumedSeq {
		m.addGapsOfLostStore(lostStore{Summary: prev, LostAt: m.now()}, coverage{})
	}

	m.summaryDirty = m.summaryDirty || prev.RunID != s.RunID ||
		s.earliestRecordTime(m.cfg.LocalProvince) < prev.earliestRecordTime(m.cfg.LocalProvince)
	m.memberSummaries[s.NodeID] = s
}

// summariesToRelay returns the summaries of the other members.
func (m *Manager) summariesToRelay() []storeSummary {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.memberSummaries))
}

// observeRelayedSummaries saves the summaries that a third node has passed on, but only of members from
// which this node has never heard. Otherwise the relayed summary may be the older one.
func (m *Manager) observeRelayedSummaries(summaries []storeSummary) {
	summaries = slices.DeleteFunc(summaries, func(s storeSummary) bool {
		return s.NodeID == m.cfg.NodeID || m.cfg.Members.IsRemoved(s.NodeID)
	})

	m.mu.Lock()
	defer m.mu.Unlock()

	for _, s := range summaries {
		if _, isKnown := m.memberSummaries[s.NodeID]; !isKnown {
			m.memberSummaries[s.NodeID] = s
			m.summaryDirty = true
		}
	}
}

// knownNodeIDs returns the ids of the nodes whose summaries this node has.
func (m *Manager) knownNodeIDs() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.memberSummaries))
}

// otherNodeIDs returns the other members that may have records. After a restore,
// Members.OtherMembers omits some members until they have restarted.
func (m *Manager) otherNodeIDs() []string {
	ids := slices.Concat(m.cfg.Members.OtherMembers(), slices.DeleteFunc(m.knownNodeIDs(), m.cfg.Members.IsRemoved))
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (m *Manager) allNodeIDs() []string { return append(m.otherNodeIDs(), m.cfg.NodeID) }

// handleRemovedMembers records the loss of the stores whose nodes have left the cluster.
func (m *Manager) handleRemovedMembers() {
	removedIDs := slices.DeleteFunc(m.knownNodeIDs(), func(id string) bool { return !m.cfg.Members.IsRemoved(id) })
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, id := range removedIDs {
		if lastSummary, ok := m.memberSummaries[id]; ok {
			m.markStoreLost(&lastSummary)
			delete(m.memberSummaries, id)
			m.summaryDirty = true
		}
	}
}

// An exchangeRequest carries the caller's summary, so that a member learns of a lost store before
// it responds.
type exchangeRequest struct {
	_       struct{} `cbor:",toarray"`
	Summary storeSummary
	Query   *wire.UsageQuery // if nil, only summaries are exchanged
}

type exchangeResponse struct {
	_       struct{} `cbor:",toarray"`
	Summary storeSummary
	Result  row.Result
}

func (m *Manager) serveExchange(ctx context.Context, r exchangeRequest) (response exchangeResponse, err error) {
	m.observeSummary(r.Summary)
	if r.Query != nil {
		response.Result, err = m.findLocal(ctx, *r.Query)
	}

	response.Summary = m.currentSummary()
	if err != nil {
		return response, err
	}

	return response, m.store.Err()
}

// exchangeWithMembers sends this node's summary and a query, which may be nil, to all other members
// at once. It saves their summaries, and returns their responses and the IDs of the members that
// did not respond.
func (m *Manager) exchangeWithMembers(
	ctx context.Context,
	q *wire.UsageQuery,
) (responses map[string]exchangeResponse, missingIDs []string) {
	m.updateAccountedSince(endOfTime) // in case no member responds
	request := exchangeRequest{Summary: m.currentSummary(), Query: q}
	ids := m.otherNodeIDs()
	replies := make([]exchangeResponse, len(ids))
	errs := make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() {
			replies[i], errs[i] = transport.Invoke[exchangeResponse](ctx, m.cfg.Members, id, callExchange, request)
		})
	}

	wg.Wait()
	responses = map[string]exchangeResponse{}
	for i, id := range ids {
		err := errs[i]
		if err == nil {
			err = wire.ValidateUsageRecords(replies[i].Result.Records)
		}

		if err != nil {
			m.cfg.Logger.Debug("querying usage records", "store", id, "error", err)
			missingIDs = append(missingIDs, id)
			continue
		}

		m.observeSummary(replies[i].Summary)
		responses[id] = replies[i]
	}

	return responses, missingIDs
}

// announceSummary writes a new summary and sends it to the members that respond within a second.
// It also tells the holder how far its copies are complete.
func (m *Manager) announceSummary(ctx context.Context) {
	m.flush(true)
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()

	var wg sync.WaitGroup
	wg.Go(func() { m.sendAllCopies(ctx) })
	m.exchangeWithMembers(ctx, nil)
	wg.Wait()
}
