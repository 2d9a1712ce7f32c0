package records

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
)

const (
	// maxCopyBacklog bounds the records that wait in memory for the holder. Beyond it, only the time
	// of the oldest is kept, and the records are read from the store again once the holder responds.
	maxCopyBacklog = 1 << 16
	// copyTimeout bounds one call to the holder.
	copyTimeout = 10 * time.Second
	// deliveryCopyTimeout bounds how long a delivery from a province or a mirror waits for its copies.
	deliveryCopyTimeout = 250 * time.Millisecond
	// endOfTime is later than every record.
	endOfTime trust.Time = math.MaxInt64

	copyProgressKey = "copied"
)

// A recordCopy is a record together with the place in a section where it belongs.
type recordCopy struct {
	_      struct{} `cbor:",toarray"`
	Kind   row.Kind // one of storedKinds
	Record wire.UsageRecord
}

// A copyRequest carries records to the holder, and states what its copies cover once it has them.
type copyRequest struct {
	_       struct{} `cbor:",toarray"`
	Summary storeSummary
	// The sender may be the last node that knows the summary of a member that is down.
	MemberSummaries []storeSummary
	// Likewise for the lost stores that it has adopted, which other members may not have settled yet.
	AdoptedStores map[int64]coverage
	// A holder with a different RunID has restarted, and may have lost copies. It stores none of the
	// records, at most lowers its CopiedUntil, and tells the result.
	HolderRunID int64
	Copies      []recordCopy // at most wire.MaxUsageRecords
	MayRepeat   bool         // the holder may already have some of Copies
	CopiedUntil trust.Time   // the holder now has every older record
	KeepsRows   bool         // false if PostgreSQL has the rows, so that their copies can be deleted
	Queues      []queueStart // everything older, and everything in other queues, has been delivered
}

// A queueStart is the time of the oldest record in a delivery queue.
type queueStart struct {
	_        struct{} `cbor:",toarray"`
	Queue    local.QueueID
	OldestAt trust.Time
}

type copyResponse struct {
	_           struct{} `cbor:",toarray"`
	RunID       int64
	CopiedUntil trust.Time
	// As in the request. In a cluster of three, the member that is down may be the sender's only other source.
	MemberSummaries []storeSummary
}

// copyProgress is what a store remembers about its copies across a restart.
type copyProgress struct {
	_           struct{} `cbor:",toarray"`
	HolderID    string
	CopiedUntil trust.Time // the holder has every older record
}

// A copyScan reads the stored records from a certain time on, one kind after the other.
type copyScan struct {
	since  trust.Time
	kinds  []row.Kind // those that remain; empty if no scan is running
	cursor []byte
}

// A copySender sends this node's records to the holder. New records wait in the backlog. A scan of
// the store supplies all others: after a restart of either node, for a new holder, and when the
// backlog has overflowed.
type copySender struct {
	wakeCh chan struct{}

	turn        chan struct{} // whoever has sent to it may call the holder, and owns the next fields
	holderRunID int64         // 0 until the holder has told what it has
	unconfirmed []recordCopy  // to be sent until the holder confirms them
	mayRepeat   bool          // applies to unconfirmed
	scan        copyScan
	isScanNext  bool       // the scan and the backlog alternate, so that neither delays the other for long
	hasScanned  bool       // since the backlog was last empty; a scan also finds the records in the backlog
	sentSeq     uint64     // of the summary in the last request that the holder has confirmed
	sentUntil   trust.Time // the CopiedUntil of that request
	releasedIDs []string

	mu            sync.Mutex // not Manager.mu, because it is held while progress is written
	kinds         []row.Kind // those that the holder gets; changed only by whoever has the turn
	backlog       []recordCopy
	rescanSince   trust.Time // where the next scan must start, or endOfTime
	progress      copyProgress
	promisedUntil trust.Time // the highest CopiedUntil that the holder may currently rely on
}

func (m *Manager) loadCopyProgress() {
	s := &m.copySender
	s.wakeCh = make(chan struct{}, 1)
	s.turn = make(chan struct{}, 1)
	s.rescanSince = endOfTime
	if err := m.store.LoadMetadata(copyProgressKey, &s.progress); err != nil {
		s.progress = copyProgress{} // everything is copied again
	}

	s.promisedUntil = s.progress.CopiedUntil
}

// promise returns the time before which the holder believes that it has every record.
func (s *copySender) promise() trust.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.promisedUntil
}

func oldestCopyTime(copies []recordCopy) trust.Time {
	oldestAt := endOfTime
	for i := range copies {
		oldestAt = min(oldestAt, copies[i].Record.Time)
	}

	return oldestAt
}

func appendCopies(copies []recordCopy, kind row.Kind, records []wire.UsageRecord) []recordCopy {
	for _, u := range records {
		copies = append(copies, recordCopy{Kind: kind, Record: u})
	}

	return copies
}

// holderID returns the member that follows this node in the order of their IDs, or "" if there is
// none. A member that is down remains the holder, because a substitute would need a copy of
// everything.
func (m *Manager) holderID() string {
	ids := m.otherNodeIDs()
	if len(ids) == 0 {
		return ""
	}

	next, _ := slices.BinarySearch(ids, m.cfg.NodeID)
	return ids[next%len(ids)]
}

// kindsToCopy leaves out the rows while PostgreSQL takes each of them within a few seconds.
func (m *Manager) kindsToCopy() []row.Kind {
	if state := m.State(); state.Database && state.FailingSeconds == 0 && state.DaysToMove == 0 {
		return []row.Kind{kindOutgoing}
	}

	return storedKinds
}

// queueCopies adds records that were just written to the backlog. It never waits for the holder. The
// caller must sync the store afterwards.
func (m *Manager) queueCopies(kind row.Kind, records []wire.UsageRecord) error {
	if len(records) == 0 {
		return nil
	}

	oldestAt := endOfTime
	for i := range records {
		oldestAt = min(oldestAt, records[i].Time)
	}

	s := &m.copySender
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case !slices.Contains(s.kinds, kind): // a scan finds the records if they are needed later
	case len(s.backlog)+len(records) <= maxCopyBacklog:
		s.backlog = appendCopies(s.backlog, kind, records)
	default:
		s.rescanSince = min(s.rescanSince, oldestAt)
	}

	if oldestAt >= s.progress.CopiedUntil {
		return nil
	}

	s.progress.CopiedUntil = oldestAt
	return m.store.SaveMetadata(copyProgressKey, s.progress)
}

// runCopying sends copies after each flush, until ctx is done.
func (m *Manager) runCopying(ctx context.Context) {
	runEvery(ctx, flushInterval, m.copySender.wakeCh, func() { m.sendAllCopies(ctx) })
}

// sendAllCopies sends copies until the holder has all of them, a call fails or ctx is done.
func (m *Manager) sendAllCopies(ctx context.Context) {
	for hasMore := true; hasMore; {
		hasMore = m.sendCopies(ctx)
	}
}

// sendCopies sends one page of copies, and reports whether another call would make progress at once.
func (m *Manager) sendCopies(ctx context.Context) (hasMore bool) {
	s := &m.copySender
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return false
	}

	holderID := m.holderID()
	s.setTarget(holderID, m.kindsToCopy())
	if holderID == "" || ctx.Err() != nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()

	hasMore, err := m.sendCopyPage(ctx, holderID)
	if err != nil {
		m.cfg.Logger.Debug("copying usage records", "node", holderID, "error", err)
		return false
	}

	if !hasMore {
		m.releaseFormerHolders(ctx, holderID)
	}

	return hasMore
}

func (m *Manager) sendCopyPage(ctx context.Context, holderID string) (hasMore bool, _ error) {
	s := &m.copySender
	if err := m.fillCopyPage(); err != nil {
		return false, err
	}

	request, err := m.newCopyRequest()
	if err != nil {
		return false, err
	}

	hasNews := len(request.Copies) > 0 || request.Summary.Seq != s.sentSeq || request.CopiedUntil != s.sentUntil
	if s.holderRunID != 0 && !hasNews && len(s.scan.kinds) == 0 {
		return false, nil
	}

	s.mayRepeat = true // if the call fails, its effect is unknown
	response, err := transport.Invoke[copyResponse](ctx, m.cfg.Members, holderID, callCopy, request)
	if err != nil {
		return false, err
	}

	m.observeRelayedSummaries(response.MemberSummaries)
	s.mu.Lock()
	defer s.mu.Unlock()

	if response.RunID != s.holderRunID {
		// One scan replaces everything that was waiting, which all lies after progress.CopiedUntil.
		s.holderRunID = response.RunID
		s.sentSeq = 0
		s.promisedUntil = response.CopiedUntil
		s.rescanSince = min(s.progress.CopiedUntil, response.CopiedUntil)
		s.progress.CopiedUntil = s.rescanSince
		s.scan = copyScan{}
		s.backlog = nil
		s.unconfirmed = nil
		return true, nil
	}

	s.unconfirmed = nil
	s.sentSeq = request.Summary.Seq
	s.sentUntil = request.CopiedUntil
	s.promisedUntil = request.CopiedUntil
	s.progress.CopiedUntil = min(request.Summary.MinNewRecordTime, s.oldestUnsentTime())
	return s.oldestUnsentTime() != endOfTime, m.store.SaveMetadata(copyProgressKey, s.progress)
}

// setTarget starts over if the holder has changed, or if it needs the rows again.
func (s *copySender) setTarget(holderID string, kinds []row.Kind) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if holderID != s.progress.HolderID {
		s.progress = copyProgress{HolderID: holderID}
		s.holderRunID = 0
		s.releasedIDs = nil
	}

	if holderID == "" {
		kinds = nil
		s.backlog = nil
	}

	if len(kinds) > len(s.kinds) {
		s.holderRunID = 0
	}

	s.kinds = kinds
}

// oldestUnsentTime ignores the unconfirmed page. The caller must have the turn, and hold mu.
func (s *copySender) oldestUnsentTime() trust.Time {
	oldestAt := min(s.rescanSince, oldestCopyTime(s.backlog))
	if len(s.scan.kinds) > 0 {
		return min(oldestAt, s.scan.since)
	}

	return oldestAt
}

// fillCopyPage takes the next page from the backlog or from the scan, unless one is unconfirmed.
func (m *Manager) fillCopyPage() error {
	s := &m.copySender
	if s.holderRunID == 0 || len(s.unconfirmed) > 0 {
		return nil
	}

	s.mu.Lock()
	if len(s.scan.kinds) == 0 && s.rescanSince != endOfTime {
		s.scan = copyScan{since: s.rescanSince, kinds: s.kinds}
		s.rescanSince = endOfTime
	}

	isScanning := len(s.scan.kinds) > 0
	s.hasScanned = isScanning || (s.hasScanned && len(s.backlog) > 0)
	s.mayRepeat = s.hasScanned
	s.isScanNext = isScanning && (!s.isScanNext || len(s.backlog) == 0)
	if !s.isScanNext {
		count := min(len(s.backlog), wire.MaxUsageRecords)
		s.unconfirmed = slices.Clone(s.backlog[:count])
		s.backlog = slices.Delete(s.backlog, 0, count)
	}

	s.mu.Unlock()
	if !s.isScanNext {
		return nil
	}

	kind := s.scan.kinds[0]
	records, cursor, err := readPage(m.store.Section, kind, s.scan.since, s.scan.cursor)
	if err != nil {
		return err
	}

	s.unconfirmed = appendCopies(nil, kind, records)
	s.scan.cursor = cursor
	if len(cursor) == 0 {
		s.scan.kinds = s.scan.kinds[1:]
	}

	return nil
}

func readPage(s *local.Section, kind row.Kind, since trust.Time, cursor []byte) ([]wire.UsageRecord, []byte, error) {
	if kind == kindOutgoing {
		return s.ReadQueuedPage(since, cursor)
	}

	return s.ReadPage(kind, since, cursor)
}

func (m *Manager) newCopyRequest() (copyRequest, error) {
	s := &m.copySender
	request := copyRequest{
		Summary:     m.currentSummary(),
		HolderRunID: s.holderRunID,
		Copies:      s.unconfirmed,
		MayRepeat:   s.mayRepeat,
		KeepsRows:   slices.Contains(s.kinds, row.KindVerdict),
	}

	request.MemberSummaries = m.summariesToRelay()
	request.AdoptedStores = map[int64]coverage{}
	for _, held := range m.heldCopies.all() {
		if held.IsAdopted {
			request.AdoptedStores[held.storeID] = held.coverage
		}
	}

	// The queues are read after the page, so they include each of its records that is undelivered.
	queues, err := m.store.OldestByQueue()
	for q, oldestAt := range queues {
		request.Queues = append(request.Queues, queueStart{Queue: q, OldestAt: oldestAt})
	}

	if request.KeepsRows {
		unsettledSince := m.oldestUnsettledTime()
		s.mu.Lock()
		request.CopiedUntil = min(request.Summary.MinNewRecordTime, s.oldestUnsentTime(), unsettledSince)
		if s.holderRunID == 0 {
			request.CopiedUntil = min(request.CopiedUntil, s.progress.CopiedUntil)
		}

		s.promisedUntil = max(s.promisedUntil, request.CopiedUntil)
		s.mu.Unlock()
	}

	return request, err
}

// releaseFormerHolders tells the other members to delete any copies of this store. The holder must
// have all records.
func (m *Manager) releaseFormerHolders(ctx context.Context, holderID string) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout/4) // a member that hangs must not delay new copies
	defer cancel()

	s := &m.copySender
	for _, id := range m.otherNodeIDs() {
		if id == holderID || slices.Contains(s.releasedIDs, id) {
			continue
		}

		storeID := m.currentSummary().StoreID
		if _, err := transport.Invoke[transport.Empty](ctx, m.cfg.Members, id, callReleaseCopies, storeID); err == nil {
			s.releasedIDs = append(s.releasedIDs, id)
		}
	}
}
