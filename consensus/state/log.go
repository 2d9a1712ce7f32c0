package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A statusLog is the in-memory state of one province's log. It knows nothing of heads, epochs or
// the national list.
type statusLog struct {
	province            trust.Province
	tree                *statuslog.Tree
	end                 logEnd
	reservedEndPosition uint64 // positions below it are never assigned again; end may be higher
	// The national list names a state that the local log does not have; see also missingPinnedLog.
	diverged            bool
	counting            countingState
	truncatedEventCount uint64 // number of events in the table of truncated events

	stagedTree *statuslog.Tree // tree plus the leaves that no accepted head pins yet, or nil if there are none
	stagedEnd  logEnd
	// The trust list under which the staged leaves were verified, or zero if there were several.
	stagedListDigest trust.Digest

	dirty        bool   // changed by the current entry
	eventsDigest Digest // of the events that the current entry has stored, or zero
}

// logEnd is the lowest position and the earliest time that the next leaf may have.
type logEnd struct {
	_          struct{} `cbor:",toarray"`
	Position   uint64
	RecordedAt trust.Time
}

func endAfter(leaf statuslog.Leaf) logEnd {
	return logEnd{Position: leaf.Position + 1, RecordedAt: leaf.Recorded}
}

func (l *statusLog) db() logStore { return logStore{l.province} }

func (l *statusLog) state() national.LogState {
	return national.LogState{Size: l.tree.Size(), Root: l.tree.Root()}
}

func (l *statusLog) nextPosition() uint64 { return max(l.end.Position, l.reservedEndPosition) }

// A parsedLeaf is a parsed leaf that is about to be stored.
type parsedLeaf struct {
	statuslog.Leaf
	index uint64
	raw   []byte
	batch *statuslog.SignedBatch
}

// putLeaf stores a leaf with its metadata, batch key and events, and adds the events to the entry's
// digest. It does not extend the tree.
func (l *statusLog) putLeaf(b *store.Batch, leaf *parsedLeaf, verified bool) {
	signedBatch := leaf.batch
	StoreLeaf(l.province, leaf.Leaf, leaf.raw, signedBatch, b.Set)
	b.Set(l.db().metadataKey(leaf.index), EncodeLeafMetadata(signedBatch, leaf.Position, verified))
	b.Set(store.BatchPositionKey(l.province, signedBatch.Digest), encode(leaf.Position))
	keyBuilder := store.NewEventKeyBuilder(l.province, signedBatch.Authority, leaf.Position)
	key := []byte(nil)
	for i := range signedBatch.Events {
		e := &signedBatch.Events[i]
		key = keyBuilder.AppendKey(key[:0], uint8(e.Kind), e.Subject, uint32(i))
		b.SetUnindexed(key)
	}

	l.eventsDigest = chainBatchDigest(l.eventsDigest, signedBatch)
	l.dirty = true
}

func (l *statusLog) putLeaves(b *store.Batch, leaves []parsedLeaf, unverifiedIndexes []uint64) {
	isUnverified := make(map[uint64]bool, len(unverifiedIndexes))
	for _, index := range unverifiedIndexes {
		isUnverified[index] = true
	}

	for i := range leaves {
		l.putLeaf(b, &leaves[i], !isUnverified[leaves[i].index])
	}
}

// append adds a batch at a position after the last leaf. The leaf is recorded at notBefore, or at
// the time of the last leaf if that is later.
func (l *statusLog) append(
	b *store.Batch,
	signedBatch *statuslog.SignedBatch,
	position uint64,
	notBefore trust.Time,
	verified bool,
) (Receipt, error) {
	leaf := statuslog.Leaf{Position: position, Recorded: max(notBefore, l.end.RecordedAt), RawBatch: signedBatch.Raw}
	index := l.tree.Size()
	raw := leaf.Marshal()
	l.putLeaf(b, &parsedLeaf{leaf, index, raw, signedBatch}, verified)
	l.tree.AppendWithVisitor(raw, l.db().treeNodeWriter(b))
	l.end = endAfter(leaf)
	metadata := newLeafMetadata(signedBatch, leaf.Position, verified)
	receipt := newReceipt(index, leaf, signedBatch)
	if err := l.counting.addLeaf(&metadata); err != nil {
		return receipt, err
	}

	if l.tree.Size()%checkpointInterval == 0 {
		return receipt, l.saveCheckpoint(b, l.tree)
	}

	return receipt, nil
}

// truncate deletes all but the first size leaves. There must be at least one leaf to delete.
func (l *statusLog) truncate(b *store.Batch, size uint64) (err error) {
	for index := size; index < l.tree.Size(); index++ {
		if _, err := l.db().dropLeaf(b, index); err != nil {
			return err
		}
	}

	l.db().dropTreeNodes(b, size, l.tree.Size())
	if l.tree, l.end, err = l.db().loadPrefix(b, size); err != nil {
		return err
	}

	return l.recount(b)
}

// clear deletes the whole log in constant time.
func (l *statusLog) clear(b *store.Batch) {
	for _, bounds := range store.LogRanges(l.province) {
		b.DeleteRange(bounds[0], bounds[1])
	}

	l.tree = statuslog.NewTree()
	l.end = logEnd{}
	l.stagedTree = nil
	l.stagedEnd = logEnd{}
	l.stagedListDigest = trust.Digest{}
	l.dirty = true
}

// hasPrefix reports whether the log has the state s, or had it before it grew.
func (l *statusLog) hasPrefix(r store.Reader, s national.LogState) (bool, error) {
	if l.tree.Size() <= s.Size {
		return l.state() == s, nil
	}

	tree, err := l.db().loadTree(r, s.Size)
	if err != nil {
		return false, err
	}

	return tree.Root() == s.Root, nil
}

// rewindLocal returns the local log to the state that the coordinator named, and saves the later
// leaves as unpublished. A log that never had that state is kept, but accepts nothing until a
// recovery has completed it or the coordinator names a different state.
func (l *statusLog) rewindLocal(b *store.Batch, target national.LogState) error {
	if err := l.reservePositions(b); err != nil {
		return err
	}

	hasTargetPrefix, err := l.hasPrefix(b, target)
	if err != nil {
		return err
	}

	l.diverged = !hasTargetPrefix
	if l.diverged {
		return nil
	}

	return l.moveToUnpublished(b, target.Size)
}

// rewind truncates the log to the state that the coordinator named. A log that never had that state
// is emptied and fetched again (rule H9 of docs/spec.md). The adverse events, expiry dates and
// links that leave the log are kept as void entries (L10).
func (l *statusLog) rewind(b *store.Batch, target national.LogState) error {
	l.diverged = false
	if l.state() == target {
		return nil
	}

	hasTargetPrefix, err := l.hasPrefix(b, target)
	if err != nil {
		return err
	}

	if hasTargetPrefix {
		if err := saveTruncatedEvents(b, l, target.Size); err != nil {
			return err
		}

		return l.truncate(b, target.Size)
	}

	if err := saveRecentEvents(b, l); err != nil {
		return err
	}

	l.clear(b)
	return l.recount(b)
}
