package records

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
)

const heldCopiesKey = "copies"

// A coverage describes the copies that a node has of a different node's store.
type coverage struct {
	_      struct{} `cbor:",toarray"`
	NodeID string   // of the original store; empty if there are no copies
	// The copies include every record of the store from Start until before End.
	Start, End trust.Time
	IsAdopted  bool // the copies have become their holder's own records
}

// A heldCopy is the copy of one store.
type heldCopy struct {
	coverage
	storeID int64
	section *local.Section
}

// heldCopies are the copies that this node holds: those of the previous member, and for a while
// those of stores that were lost or have a new holder.
type heldCopies struct {
	writeMu sync.Mutex // held while a copy and its coverage are changed together; acquired before mu

	mu        sync.Mutex
	byStoreID map[int64]heldCopy
}

func (h *heldCopies) all() []heldCopy {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Values(h.byStoreID))
}

// lookUp returns the zero value for an unknown store.
func (h *heldCopies) lookUp(storeID int64) heldCopy {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byStoreID[storeID]
}

func (m *Manager) loadHeldCopies() {
	m.heldCopies.byStoreID = map[int64]heldCopy{}
	var saved map[int64]coverage
	err := m.store.LoadMetadata(heldCopiesKey, &saved)
	for storeID, covered := range saved {
		section, openErr := m.store.OpenCopies(storeID)
		err = errors.Join(err, openErr)
		m.heldCopies.byStoreID[storeID] = heldCopy{covered, storeID, section}
	}

	if err != nil && m.store.Err() == nil {
		m.cfg.Logger.Error("cannot read the copies of other nodes' usage records", "error", err)
	}
}

// updateHeldCopy lets change modify the copy of a store, which it creates if necessary, and saves
// the coverage afterwards. The caller must sync the store.
func (m *Manager) updateHeldCopy(storeID int64, change func(*heldCopy) error) error {
	h := &m.heldCopies
	h.writeMu.Lock()
	defer h.writeMu.Unlock()

	held := h.lookUp(storeID)
	if held.section == nil {
		section, err := m.store.OpenCopies(storeID)
		if err != nil {
			return err
		}

		held = heldCopy{storeID: storeID, section: section}
	}

	changeErr := change(&held)
	saved := map[int64]coverage{}
	h.mu.Lock()
	h.byStoreID[storeID] = held
	for id, held := range h.byStoreID {
		saved[id] = held.coverage
	}

	h.mu.Unlock()
	return errors.Join(changeErr, m.store.SaveMetadata(heldCopiesKey, saved))
}

// serveCopy stores copies durably. They count neither as received records nor as refusals.
func (m *Manager) serveCopy(_ context.Context, r copyRequest) (copyResponse, error) {
	m.observeSummary(r.Summary)
	m.observeRelayedSummaries(r.MemberSummaries)
	if err := m.noteAdoptedStores(r.AdoptedStores); err != nil {
		return copyResponse{}, err
	}

	response := copyResponse{RunID: m.currentSummary().RunID, MemberSummaries: m.summariesToRelay()}
	isSameRun := r.HolderRunID == response.RunID
	err := m.updateHeldCopy(r.Summary.StoreID, func(held *heldCopy) error {
		held.NodeID = r.Summary.NodeID
		held.IsAdopted = false
		held.End = min(held.End, r.CopiedUntil) // this part holds even if the write fails
		response.CopiedUntil = held.End
		if !isSameRun {
			return nil
		}

		if err := m.writeCopies(held.section, &r); err != nil {
			return err
		}

		held.End = r.CopiedUntil
		if !r.KeepsRows {
			held.Start = 0
			return held.section.ClearRows()
		}

		return nil
	})
	if err != nil {
		return response, err
	}

	oldestByQueue := map[local.QueueID]trust.Time{}
	for _, q := range r.Queues {
		oldestByQueue[q.Queue] = q.OldestAt
	}

	err = removeQueued(m.heldCopies.lookUp(r.Summary.StoreID).section, func(q local.QueueID, t trust.Time) bool {
		oldestAt, hasRecords := oldestByQueue[q]
		return !hasRecords || t < oldestAt
	})
	if err != nil {
		return response, err
	}

	return response, m.store.Sync()
}

// noteAdoptedStores lets this node answer for the stores that a different node has adopted, unless it has
// copies of them itself.
func (m *Manager) noteAdoptedStores(adoptedStores map[int64]coverage) error {
	for storeID, covered := range adoptedStores {
		if m.heldCopies.lookUp(storeID).NodeID != "" {
			continue
		}

		err := m.updateHeldCopy(storeID, func(held *heldCopy) error {
			held.coverage = covered
			return nil
		})
		if err != nil {
			return err
		}
	}

	return nil
}

func (m *Manager) writeCopies(section *local.Section, r *copyRequest) error {
	recordsByKind := map[row.Kind][]wire.UsageRecord{}
	for i := range r.Copies {
		c := &r.Copies[i]
		if err := c.Record.Validate(); err != nil {
			return err
		}

		if !r.MayRepeat || c.Kind == kindOutgoing || !section.Has(c.Kind, &c.Record) {
			recordsByKind[c.Kind] = append(recordsByKind[c.Kind], c.Record)
		}
	}

	for _, kind := range storedKinds {
		if err := m.writeToSection(section, kind, recordsByKind[kind]); err != nil {
			return err
		}
	}

	return nil
}

// removeQueued deletes the first batches of each queue in a section, for as long as isObsolete
// accepts the time of a batch's newest record.
func removeQueued(section *local.Section, isObsolete func(local.QueueID, trust.Time) bool) error {
	queues, err := section.OldestByQueue()
	if err != nil {
		return err
	}

	var batches []local.Batch
	for q := range queues {
		err := section.ScanBatches(q, func(b local.Batch) bool {
			if !isObsolete(q, b.Records[len(b.Records)-1].Time) {
				return false
			}

			b.Records = nil
			batches = append(batches, b)
			return true
		})
		if err != nil {
			return err
		}
	}

	if len(batches) == 0 {
		return nil
	}

	return section.Dequeue(batches)
}

func clearSection(section *local.Section) error {
	if err := section.ClearRows(); err != nil {
		return err
	}

	return removeQueued(section, func(local.QueueID, trust.Time) bool { return true })
}

// serveReleaseCopies deletes the copies of a store that has a different holder now.
func (m *Manager) serveReleaseCopies(_ context.Context, storeID int64) (transport.Empty, error) {
	if m.heldCopies.lookUp(storeID).NodeID == "" {
		return transport.Empty{}, nil
	}

	err := m.updateHeldCopy(storeID, func(held *heldCopy) error {
		held.coverage = coverage{}
		return clearSection(held.section)
	})
	if err != nil {
		return transport.Empty{}, err
	}

	return transport.Empty{}, m.store.Sync()
}

func (m *Manager) serveCoverage(_ context.Context, storeID int64) (coverage, error) {
	return m.heldCopies.lookUp(storeID).coverage, m.store.Err()
}

// isOriginalLost reports whether the node of a copy was removed, or has a different store now.
func (m *Manager) isOriginalLost(held *heldCopy) bool {
	m.mu.Lock()
	summary, isKnown := m.memberSummaries[held.NodeID]
	m.mu.Unlock()

	return (isKnown && summary.StoreID != held.storeID) || m.cfg.Members.IsRemoved(held.NodeID)
}

// adoptCopies turns the copies of lost stores into this node's own records. An adoption that is
// interrupted starts again, and skips the rows that it has written.
func (m *Manager) adoptCopies(ctx context.Context) error {
	m.handleRemovedMembers()
	for _, held := range m.heldCopies.all() {
		if held.NodeID == "" || held.IsAdopted || !m.isOriginalLost(&held) {
			continue
		}

		// The members settle the loss after the adoption. If this store is lost next, they must know
		// that it had older records, of which its own holder may have no copies yet.
		m.announceSummary(ctx)
		if m.holderID() != "" && m.copySender.promise() > m.oldestUnsettledTime() {
			return nil
		}

		for _, kind := range storedKinds {
			if err := m.adoptKind(ctx, held.section, kind); err != nil {
				return err
			}
		}

		err := m.updateHeldCopy(held.storeID, func(held *heldCopy) error {
			held.IsAdopted = true
			return clearSection(held.section)
		})
		if err != nil {
			return err
		}

		m.cfg.Logger.Info("adopted the copies of a lost node's usage records", "node", held.NodeID)
	}

	return nil
}

func (m *Manager) adoptKind(ctx context.Context, section *local.Section, kind row.Kind) error {
	for cursor := []byte{}; ctx.Err() == nil; {
		records, nextCursor, err := readPage(section, kind, 0, cursor)
		if err != nil {
			return err
		}

		records = slices.DeleteFunc(records, func(u wire.UsageRecord) bool { return m.store.Has(kind, &u) })
		if err := m.writeOriginals(kind, records); err != nil {
			return err
		}

		if len(nextCursor) == 0 {
			return m.store.Sync()
		}

		cursor = nextCursor
	}

	return ctx.Err()
}

// cleanUpCopies deletes the copies whose originals have expired, and those for which this node's own
// records leave no room.
func (m *Manager) cleanUpCopies(ctx context.Context) (err error) {
	isExpired := func(_ local.QueueID, t trust.Time) bool { return t < m.retentionStart(row.KindVerdict) }
	for _, held := range m.heldCopies.all() {
		err = errors.Join(err, m.removeExpired(ctx, held.section), removeQueued(held.section, isExpired))
	}

	err = errors.Join(err, m.evictCopiesToFit(ctx, row.KindVerdict), m.evictCopiesToFit(ctx, row.KindQuery))
	for _, held := range m.heldCopies.all() {
		err = errors.Join(err, held.section.Purge(ctx))
	}

	return err
}

// evictCopiesToFit evicts copies of one kind until they fit into MaxBytes together with this node's
// own rows. That loses no record, so it only narrows the coverage.
func (m *Manager) evictCopiesToFit(ctx context.Context, kind row.Kind) error {
	for {
		var victimCopy heldCopy
		var victim local.Bucket
		_, totalBytes := pickEvictionVictim(m.store.Stats(), kind)
		for _, held := range m.heldCopies.all() {
			bucket, copyBytes := pickEvictionVictim(held.section.Stats(), kind)
			totalBytes += copyBytes
			if copyBytes > 0 && (victimCopy.section == nil || bucket.Day < victim.Day) {
				victimCopy, victim = held, bucket
			}
		}

		if totalBytes <= m.cfg.MaxBytes || victimCopy.section == nil {
			return nil
		}

		err := m.updateHeldCopy(victimCopy.storeID, func(held *heldCopy) error {
			held.Start = max(held.Start, victim.Day.LastSecond()+1)
			return nil
		})
		if err != nil {
			return err
		}

		isVictim := func(bucket local.Bucket) bool { return bucket == victim }
		if err := m.removeRows(ctx, victimCopy.section, kind.PartitionOf(victim.Day), isVictim, nil); err != nil {
			return err
		}

		m.cfg.Logger.Warn("removed copies of another node's usage records because they exceed records.maxMiB",
			"node", victimCopy.NodeID)
	}
}
