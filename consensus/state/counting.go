package state

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A countingState tracks which leaves of a log count under one trust list.
type countingState struct {
	// of the trust list; if nil, there is no list and the counting state stays empty
	facts               *ListFacts
	counter             *statuslog.Counter     // created on first use, because many logs are empty and lists are long
	initialBatchNumbers map[string]uint64      // initial state of counter
	ignoredLeaves       registry.IgnoredLeaves // append-only: views share its prefixes
	ignoredDigest       Digest                 // of ignoredLeaves
}

// ensureCounter returns the counter. facts must be set.
func (c *countingState) ensureCounter() (*statuslog.Counter, error) {
	if c.counter == nil {
		s, err := c.facts.decodeSigners()
		if err != nil {
			return nil, err
		}

		c.counter = statuslog.ResumeCounter(s, c.initialBatchNumbers)
	}

	return c.counter, nil
}

// judgeNext passes a leaf to the counter, and returns the reason why the leaf does not count, if
// any (rules L3 and L4 of docs/spec.md). facts must be set.
func (c *countingState) judgeNext(metadata *leafMetadata) (reason statuslog.IgnoreReason, err error) {
	counter, err := c.ensureCounter()
	if err != nil {
		return reason, err
	}

	if metadata.Verified {
		_, reason = counter.CountLeaf(metadata.toLeafMeta())
		return reason, nil
	}

	// An unverified leaf does not consume a batch number. A reason that concerns the leaf's key
	// takes precedence, because such a reason makes the events void, whereas an invalid signature
	// does not (L10).
	_, reason = counter.KeyAtPosition(metadata.toLeafMeta())
	if reason == statuslog.NotIgnored {
		reason = statuslog.NotVerified
	}

	return reason, nil
}

// addLeaf counts the next leaf of the log.
func (c *countingState) addLeaf(metadata *leafMetadata) error {
	if c.facts == nil {
		return nil
	}

	reason, err := c.judgeNext(metadata)
	if err != nil {
		return err
	}

	if reason != statuslog.NotIgnored {
		c.ignoredLeaves = append(
			c.ignoredLeaves,
			registry.IgnoredLeaf{Position: metadata.Position, Reason: string(reason)},
		)
		c.ignoredDigest = canonicalBuf(nil).digest(c.ignoredDigest).number(metadata.Position).text(string(reason)).sum()
	}

	return nil
}

// addStoredLeaves counts the stored leaves at [from, to).
func (c *countingState) addStoredLeaves(r store.Reader, db logStore, from, to uint64) error {
	if c.facts == nil {
		return nil
	}

	return db.eachMetadata(r, from, to, func(_ uint64, k *leafMetadata) error { return c.addLeaf(k) })
}

// usesList reports whether the leaves are counted under the trust list with this digest.
func (c *countingState) usesList(digest trust.Digest) bool {
	return c.facts != nil && c.facts.Summary.Digest == digest
}

// CountingRecord is the serialized counting state of a log under a trust list. The leader computes
// it for a new list, so that apply need not scan the log.
type CountingRecord struct {
	_    struct{} `cbor:",toarray"`
	Size uint64   // number of leaves covered
	Root trust.Digest
	// LastNumbers is sorted by authority.
	LastNumbers []lastBatchNumber
	// Reasons lists the distinct reasons that occur in IgnoredLeaves.
	Reasons []string
	// IgnoredLeaves has one uvarint for each leaf that does not count: 16 × the distance from the
	// previous such leaf + the index in Reasons.
	IgnoredLeaves []byte
	// IgnoredDigest represents the ignored leaves in the digest of decisions.
	IgnoredDigest Digest
	// IgnoredCount is the number of ignored leaves.
	IgnoredCount uint64
}

// lastBatchNumber is the number of an authority's last counting batch.
type lastBatchNumber struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Number    uint64
}

// maxIgnoredBytes limits CountingRecord.IgnoredLeaves to about four million leaves. Beyond that,
// apply counts the log itself.
const maxIgnoredBytes = 4 << 20

// MaxLeavesPerCount limits one call of CountProgress.Count to about a second. Only tests change it.
var MaxLeavesPerCount uint64 = 1 << 20

// CountProgress remembers how far one province's log has been counted under a new list. The zero
// value is ready to use and safe for concurrent use.
type CountProgress struct {
	checkpoint atomic.Pointer[countCheckpoint]
}

// Count counts p's leaves under a new list. verifiedIndexes identifies the leaves that verify under
// the list's new keys. The result is nil if the log is empty or too many leaves do not count.
//
// A list that closes a span far back needs more work than fits into a request. Count then returns
// ErrCountInProgress, and the next call continues, even if the log has grown.
func (c *CountProgress) Count(
	v store.Reader,
	p *registry.Province,
	facts *ListFacts,
	verifiedIndexes []uint64,
) (*CountingRecord, error) {
	if p.Log.Size == 0 {
		return nil, nil
	}

	resumer := countResumer{
		reader:        v,
		db:            logStore{p.Code},
		logSize:       p.Log.Size,
		facts:         facts,
		newlyVerified: map[uint64]bool{},
	}
	for _, index := range verifiedIndexes {
		resumer.newlyVerified[index] = true
	}

	counting, fromIndex, err := resumer.resume(c.checkpoint.Load())
	if err != nil {
		return nil, err
	}

	endIndex := min(resumer.logSize, fromIndex+MaxLeavesPerCount)
	err = resumer.db.eachMetadata(v, fromIndex, endIndex, func(index uint64, metadata *leafMetadata) error {
		metadata.Verified = metadata.Verified || resumer.newlyVerified[index]
		return counting.addLeaf(metadata)
	})
	if err != nil {
		return nil, err
	}

	tree, err := resumer.db.loadTree(v, endIndex)
	if err != nil {
		return nil, err
	}

	record := counting.toRecord(endIndex, tree.Root())
	if record == nil {
		return nil, nil
	}

	// A finished count is kept too, because its proposal may time out.
	c.checkpoint.Store(&countCheckpoint{ListDigest: facts.Summary.Digest, LeafCount: *record})
	if endIndex < resumer.logSize {
		return nil, ErrCountInProgress
	}

	return record, nil
}

// CountLeaves is like CountProgress.Count, for a caller without a time limit. It never returns
// ErrCountInProgress.
func CountLeaves(
	v store.Reader,
	p *registry.Province,
	facts *ListFacts,
	verifiedIndexes []uint64,
) (*CountingRecord, error) {
	var progress CountProgress
	for {
		c, err := progress.Count(v, p, facts, verifiedIndexes)
		if err != ErrCountInProgress {
			return c, err
		}
	}
}

// lastBatchNumbers returns the number of each authority's last counting batch, or nil if there is
// none. The caller must not modify the map.
func (c *countingState) lastBatchNumbers() map[string]uint64 {
	numbers := c.initialBatchNumbers
	if c.counter != nil {
		numbers = c.counter.LastBatchNumbers()
	}

	if len(numbers) == 0 {
		return nil
	}

	return numbers
}

// toRecord serializes a counting state that covers size leaves. It returns nil if too many leaves
// do not count.
func (c *countingState) toRecord(size uint64, root trust.Digest) *CountingRecord {
	record := &CountingRecord{
		Size:          size,
		Root:          root,
		IgnoredDigest: c.ignoredDigest,
		IgnoredCount:  uint64(len(c.ignoredLeaves)),
	}
	numbers := c.lastBatchNumbers()
	for _, authority := range slices.Sorted(maps.Keys(numbers)) {
		record.LastNumbers = append(
			record.LastNumbers,
			lastBatchNumber{Authority: authority, Number: numbers[authority]},
		)
	}

	prevPosition := uint64(0)
	for _, leaf := range c.ignoredLeaves {
		reasonIndex := slices.Index(record.Reasons, leaf.Reason)
		if reasonIndex < 0 {
			reasonIndex = len(record.Reasons)
			record.Reasons = append(record.Reasons, leaf.Reason)
		}

		record.IgnoredLeaves = binary.AppendUvarint(
			record.IgnoredLeaves,
			(leaf.Position-prevPosition)<<4|uint64(reasonIndex),
		)
		prevPosition = leaf.Position
	}

	if len(record.IgnoredLeaves) > maxIgnoredBytes {
		return nil
	}

	return record
}

// decodeIgnoredLeaves returns the leaves that do not count.
func (c *CountingRecord) decodeIgnoredLeaves() (registry.IgnoredLeaves, error) {
	if c.IgnoredCount == 0 {
		return nil, nil
	}

	leaves := make(registry.IgnoredLeaves, 0, min(c.IgnoredCount, maxIgnoredBytes))
	position := uint64(0)
	for rest := c.IgnoredLeaves; len(rest) > 0; {
		n, size := binary.Uvarint(rest)
		if size <= 0 || n&15 >= uint64(len(c.Reasons)) {
			return nil, fmt.Errorf("decoding the ignored leaves: invalid data at byte %d of %d",
				len(c.IgnoredLeaves)-len(rest), len(c.IgnoredLeaves))
		}

		position += n >> 4
		leaves = append(leaves, registry.IgnoredLeaf{Position: position, Reason: c.Reasons[n&15]})
		rest = rest[size:]
	}

	return leaves, nil
}

// checkCountingRecord returns errStale unless c is nil or covers a prefix of the log.
func (l *statusLog) checkCountingRecord(r store.Reader, c *CountingRecord) error {
	if c == nil {
		return nil
	}

	ok, err := l.hasPrefix(r, national.LogState{Size: c.Size, Root: c.Root})
	if err != nil {
		return err
	}

	if !ok {
		return errStale
	}

	return nil
}

// toLeafCount is the inverse of leafCount.toRecord.
func (c *CountingRecord) toLeafCount(f *ListFacts) (countingState, error) {
	lastNumbers := make(map[string]uint64, len(c.LastNumbers))
	for _, n := range c.LastNumbers {
		lastNumbers[n.Authority] = n.Number
	}

	ignoredLeaves, err := c.decodeIgnoredLeaves()
	return countingState{
		facts:               f,
		ignoredLeaves:       ignoredLeaves,
		ignoredDigest:       c.IgnoredDigest,
		initialBatchNumbers: lastNumbers,
	}, err
}

// restoreCountingState sets the counting state from c, which may be nil, and counts the remaining
// leaves.
func (l *statusLog) restoreCountingState(b *store.Batch, c *CountingRecord) (err error) {
	if c == nil {
		return l.recount(b)
	}

	l.counting, err = c.toLeafCount(l.counting.facts)
	if err != nil {
		return err
	}

	return l.countLeavesFrom(b, c.Size)
}

// resumeFromCheckpoint resets the counting state to the newest checkpoint that matches the log and
// the trust list, and returns the index of the first leaf that remains to be counted.
func (l *statusLog) resumeFromCheckpoint(r store.Reader) (nextIndex uint64, err error) {
	l.dirty = true
	if l.counting.facts == nil {
		l.counting = countingState{}
		return l.tree.Size(), nil
	}

	resumer := countResumer{reader: r, db: l.db(), logSize: l.tree.Size(), facts: l.counting.facts}
	l.counting, nextIndex, err = resumer.resume(nil)
	return nextIndex, err
}

// loadCountingState rebuilds the counting state after a restart.
func (l *statusLog) loadCountingState(v store.Reader) error {
	from, err := l.resumeFromCheckpoint(v)
	if err != nil {
		return err
	}

	return l.counting.addStoredLeaves(v, l.db(), from, l.tree.Size())
}

// recount rebuilds the counting state after the log was truncated or the list replaced.
func (l *statusLog) recount(b *store.Batch) error {
	if err := l.pruneCheckpoints(b); err != nil {
		return err
	}

	from, err := l.resumeFromCheckpoint(b)
	if err != nil {
		return err
	}

	return l.countLeavesFrom(b, from)
}

// countLeavesFrom counts the leaves starting at the given index. It repeatedly stores a checkpoint
// halfway through the remaining leaves, so that a log that arrives all at once has checkpoints like
// a log that grew slowly.
func (l *statusLog) countLeavesFrom(b *store.Batch, fromIndex uint64) error {
	l.dirty = true
	lastCheckpointNumber := l.tree.Size() / checkpointInterval
	for fromIndex/checkpointInterval < lastCheckpointNumber {
		checkpointSize := (fromIndex/checkpointInterval + lastCheckpointNumber + 1) / 2 * checkpointInterval
		if err := l.counting.addStoredLeaves(b, l.db(), fromIndex, checkpointSize); err != nil {
			return err
		}

		tree, err := l.db().loadTree(b, checkpointSize)
		if err != nil {
			return err
		}

		if err := l.saveCheckpoint(b, tree); err != nil {
			return err
		}

		fromIndex = checkpointSize
	}

	return l.counting.addStoredLeaves(b, l.db(), fromIndex, l.tree.Size())
}
