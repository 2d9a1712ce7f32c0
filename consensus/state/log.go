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
	code      trust.Province
	tree      *statuslog.Tree
	end       logEnd
	given     uint64 // positions below it are never assigned again; end may be higher
	diverged  bool   // the national list names a log state that this cluster's own log lacks; see also missingLog
	leafCount leafCount
	truncated uint64 // number of events in the table of truncated events

	staged     *statuslog.Tree // tree plus the leaves that no accepted head pins yet; nil: there are none
	stagedEnd  logEnd
	stagedList trust.Digest // the trust list under which they were verified; zero: several

	dirty     bool   // changed by the current entry
	eventsSum Digest // of the events that the current entry has stored; zero: none
}

// logEnd is the lowest position and the earliest time that the next leaf may have.
type logEnd struct {
	_        struct{} `cbor:",toarray"`
	Position uint64
	Recorded trust.Time
}

func endAfter(leaf statuslog.Leaf) logEnd {
	return logEnd{Position: leaf.Position + 1, Recorded: leaf.Recorded}
}

func (l *statusLog) db() logStore { return logStore{l.code} }

func (l *statusLog) state() national.LogState {
	return national.LogState{Size: l.tree.Size(), Root: l.tree.Root()}
}

func (l *statusLog) nextPosition() uint64 { return max(l.end.Position, l.given) }

// A newLeaf is a parsed leaf that is about to be stored.
type newLeaf struct {
	statuslog.Leaf
	index  uint64
	raw    []byte
	signed *statuslog.SignedBatch
}

// putLeaf stores a leaf with its metadata, batch key and events, and adds the events to the entry's
// digest. It does not extend the tree.
func (l *statusLog) putLeaf(b *store.Batch, leaf *newLeaf, verified bool) {
	s := leaf.signed
	StoreLeaf(l.code, leaf.Leaf, leaf.raw, s, b.Set)
	b.Set(l.db().metadataKey(leaf.index), StoredLeafMetadata(s, leaf.Position, verified))
	b.Set(store.BatchKey(l.code, s.Digest), encode(leaf.Position))
	keys := store.NewLeafIndex(l.code, s.Authority, leaf.Position)
	key := []byte(nil)
	for i := range s.Events {
		e := &s.Events[i]
		key = keys.AppendKey(key[:0], uint8(e.Kind), e.Subject, uint32(i))
		b.SetUnindexed(key)
	}

	l.eventsSum = sumOfBatch(l.eventsSum, s)
	l.dirty = true
}

func (l *statusLog) putLeaves(b *store.Batch, leaves []newLeaf, unverified []uint64) {
	failed := make(map[uint64]bool, len(unverified))
	for _, index := range unverified {
		failed[index] = true
	}

	for i := range leaves {
		l.putLeaf(b, &leaves[i], !failed[leaves[i].index])
	}
}

// append adds a batch at a position after the last leaf. The leaf is recorded at notBefore, or at
// the time of the last leaf if that is later.
func (l *statusLog) append(
	b *store.Batch,
	s *statuslog.SignedBatch,
	position uint64,
	notBefore trust.Time,
	verified bool,
) (Receipt, error) {
	leaf := statuslog.Leaf{Position: position, Recorded: max(notBefore, l.end.Recorded), RawBatch: s.Raw}
	index := l.tree.Size()
	raw := leaf.Marshal()
	l.putLeaf(b, &newLeaf{leaf, index, raw, s}, verified)
	l.tree.AppendWithVisitor(raw, l.db().putNodes(b))
	l.end = endAfter(leaf)
	k := metadataOf(s, leaf.Position, verified)
	err := l.leafCount.add(&k)
	if err == nil && l.tree.Size()%countStep == 0 {
		err = l.checkpointCount(b, l.tree)
	}

	return receipt(index, leaf, s), err
}

// truncate deletes the leaves from index size on. There must be at least one.
func (l *statusLog) truncate(b *store.Batch, size uint64) (err error) {
	for index := size; index < l.tree.Size(); index++ {
		if _, err := l.db().dropLeaf(b, index); err != nil {
			return err
		}
	}

	l.db().dropNodes(b, size, l.tree.Size())
	if l.tree, l.end, err = l.db().prefix(b, size); err != nil {
		return err
	}

	return l.recount(b)
}

// clear deletes the whole log in constant time.
func (l *statusLog) clear(b *store.Batch) {
	for _, bounds := range store.WholeLog(l.code) {
		b.DeleteRange(bounds[0], bounds[1])
	}

	l.tree = statuslog.NewTree()
	l.end = logEnd{}
	l.staged = nil
	l.stagedEnd = logEnd{}
	l.stagedList = trust.Digest{}
	l.dirty = true
}

// beginsWith reports whether the log has the state s, or had it before it grew.
func (l *statusLog) beginsWith(r store.Reader, s national.LogState) (bool, error) {
	if l.tree.Size() <= s.Size {
		return l.state() == s, nil
	}

	tree, err := l.db().tree(r, s.Size)
	return err == nil && tree.Root() == s.Root, err
}

// rewindOwn returns the own log to the state that the coordinator named, and saves the leaves beyond
// it as unpublished. A log that never had that state is kept, and accepts nothing until a recovery
// has completed it or the coordinator names another state.
func (l *statusLog) rewindOwn(b *store.Batch, want national.LogState) error {
	if err := l.reservePositions(b); err != nil {
		return err
	}

	hadState, err := l.beginsWith(b, want)
	if err != nil {
		return err
	}

	l.diverged = !hadState
	if l.diverged {
		return nil
	}

	return l.saveUnpublished(b, want.Size)
}

// rewind truncates the log to the state that the coordinator named. A log that never had that state
// is emptied and fetched again (rule H9 of docs/spec.md). The adverse events, ends and links that
// leave the log are kept as void entries (L10).
func (l *statusLog) rewind(b *store.Batch, want national.LogState) error {
	l.diverged = false
	if l.state() == want {
		return nil
	}

	hadState, err := l.beginsWith(b, want)
	if err != nil {
		return err
	}

	if hadState {
		if err := keepTruncated(b, l, want.Size); err != nil {
			return err
		}

		return l.truncate(b, want.Size)
	}

	if err := keepRecent(b, l); err != nil {
		return err
	}

	l.clear(b)
	return l.recount(b)
}
