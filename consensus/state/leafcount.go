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

// A leafCount tracks which leaves of a log count under one trust list.
type leafCount struct {
	facts          *ListFacts             // of the trust list; if nil, there is no list and the leaf count stays empty
	counter        *statuslog.Counter     // created on first use, because many logs are empty and lists are long
	initialNumbers map[string]uint64      // initial state of counter
	ignoredLeaves  registry.IgnoredLeaves // append-only: views share its prefixes
	ignoredDigest  Digest                 // of ignoredLeaves
}

// ensureCounter returns the counter. facts must be set.
func (c *leafCount) ensureCounter() (*statuslog.Counter, error) {
	if c.counter == nil {
		s, err := c.facts.decodeSigners()
		if err != nil {
			return nil, err
		}

		c.counter = statuslog.ResumeCounter(s, c.initialNumbers)
	}

	return c.counter, nil
}

// judgeNext passes a leaf to the counter, and returns the reason why the leaf does not count, if
// any (rules L3 and L4 of docs/spec.md). facts must be set.
func (c *leafCount) judgeNext(metadata *leafMetadata) (reason statuslog.IgnoreReason, err error) {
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

// add counts the next leaf of the log.
func (c *leafCount) add(metadata *leafMetadata) error {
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

// addStored counts the stored leaves at [from, to).
func (c *leafCount) addStored(r store.Reader, db logStore, from, to uint64) error {
	if c.facts == nil {
		return nil
	}

	return db.eachMetadata(r, from, to, func(_ uint64, k *leafMetadata) error { return c.add(k) })
}

// usesList reports whether the leaves are counted under the trust list with this digest.
func (c *leafCount) usesList(digest trust.Digest) bool {
	return c.facts != nil && c.facts.Summary.Digest == digest
}

// LeafCountRecord is the serialized leaf count of a log under a trust list. The leader computes it
// for a new list, so that apply need not scan the log.
type LeafCountRecord struct {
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

// maxIgnoredBytes limits LeafCountRecord.IgnoredLeaves to about four million leaves. Beyond that,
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
) (*LeafCountRecord, error) {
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

	count, from, err := resumer.resume(c.checkpoint.Load())
	if err != nil {
		return nil, err
	}

	to := min(resumer.logSize, from+MaxLeavesPerCount)
	err = resumer.db.eachMetadata(v, from, to, func(index uint64, metadata *leafMetadata) error {
		metadata.Verified = metadata.Verified || resumer.newlyVerified[index]
		return count.add(metadata)
	})
	if err != nil {
		return nil, err
	}

	tree, err := resumer.db.loadTree(v, to)
	if err != nil {
		return nil, err
	}

	record := count.toRecord(to, tree.Root())
	if record == nil {
		return nil, nil
	}

	// A finished count is kept too, because its proposal may time out.
	c.checkpoint.Store(&countCheckpoint{ListDigest: facts.Summary.Digest, LeafCount: *record})
	if to < resumer.logSize {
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
) (*LeafCountRecord, error) {
	var progress CountProgress
	for {
		c, err := progress.Count(v, p, facts, verifiedIndexes)
		if err != ErrCountInProgress {
			return c, err
		}
	}
}

// lastNumbers returns the number of each authority's last counting batch, or nil if there is none.
// The caller must not modify the map.
func (c *leafCount) lastNumbers() map[string]uint64 {
	numbers := c.initialNumbers
	if c.counter != nil {
		numbers = c.counter.LastBatchNumbers()
	}

	if len(numbers) == 0 {
		return nil
	}

	return numbers
}

// toRecord serializes a leaf count that covers size leaves. It returns nil if too many leaves do
// not count.
func (c *leafCount) toRecord(size uint64, root trust.Digest) *LeafCountRecord {
	record := &LeafCountRecord{
		Size:          size,
		Root:          root,
		IgnoredDigest: c.ignoredDigest,
		IgnoredCount:  uint64(len(c.ignoredLeaves)),
	}
	numbers := c.lastNumbers()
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
func (c *LeafCountRecord) decodeIgnoredLeaves() (registry.IgnoredLeaves, error) {
	if c.IgnoredCount == 0 {
		return nil, nil
	}

	leaves := make(registry.IgnoredLeaves, 0, min(c.IgnoredCount, maxIgnoredBytes))
	position := uint64(0)
	for rest := c.IgnoredLeaves; len(rest) > 0; {
		n, size := binary.Uvarint(rest)
		if size <= 0 || n&15 >= uint64(len(c.Reasons)) {
			return nil, fmt.Errorf(
				"decoding the ignored leaves: invalid data at byte %d of %d",
				len(c.IgnoredLeaves)-len(rest),
				len(c.IgnoredLeaves),
			)
		}

		position += n >> 4
		leaves = append(leaves, registry.IgnoredLeaf{Position: position, Reason: c.Reasons[n&15]})
		rest = rest[size:]
	}

	return leaves, nil
}

// checkCountRecord returns errStale unless c is nil or covers a prefix of the log.
func (l *statusLog) checkCountRecord(r store.Reader, c *LeafCountRecord) error {
	if c == nil {
		return nil
	}

	ok, err := l.hasPrefix(r, national.LogState{Size: c.Size, Root: c.Root})
	if err == nil && !ok {
		return errStale
	}

	return err
}

// toLeafCount is the inverse of leafCount.toRecord.
func (c *LeafCountRecord) toLeafCount(f *ListFacts) (leafCount, error) {
	lastNumbers := make(map[string]uint64, len(c.LastNumbers))
	for _, n := range c.LastNumbers {
		lastNumbers[n.Authority] = n.Number
	}

	ignoredLeaves, err := c.decodeIgnoredLeaves()
	return leafCount{
		facts:          f,
		ignoredLeaves:  ignoredLeaves,
		ignoredDigest:  c.IgnoredDigest,
		initialNumbers: lastNumbers,
	}, err
}

// restoreCount sets the leaf count from c, which may be nil, and counts the remaining leaves.
func (l *statusLog) restoreCount(b *store.Batch, c *LeafCountRecord) (err error) {
	if c == nil {
		return l.recount(b)
	}

	l.leafCount, err = c.toLeafCount(l.leafCount.facts)
	if err != nil {
		return err
	}

	return l.countFrom(b, c.Size)
}

// resumeCount resets the leaf count to the newest checkpoint that matches the log and the trust
// list, and returns the index of the first leaf that remains to be counted.
func (l *statusLog) resumeCount(r store.Reader) (nextIndex uint64, err error) {
	l.dirty = true
	if l.leafCount.facts == nil {
		l.leafCount = leafCount{}
		return l.tree.Size(), nil
	}

	resumer := countResumer{reader: r, db: l.db(), logSize: l.tree.Size(), facts: l.leafCount.facts}
	l.leafCount, nextIndex, err = resumer.resume(nil)
	return nextIndex, err
}

// loadCount rebuilds the leaf count after a restart.
func (l *statusLog) loadCount(v store.Reader) error {
	from, err := l.resumeCount(v)
	if err != nil {
		return err
	}

	return l.leafCount.addStored(v, l.db(), from, l.tree.Size())
}

// recount rebuilds the leaf count after the log was truncated or the list replaced.
func (l *statusLog) recount(b *store.Batch) error {
	if err := l.pruneCheckpoints(b); err != nil {
		return err
	}

	from, err := l.resumeCount(b)
	if err != nil {
		return err
	}

	return l.countFrom(b, from)
}

// countFrom counts the leaves starting at the given index. It repeatedly stores a checkpoint
// halfway through the remaining leaves, so that a log that arrives all at once has checkpoints like
// a log that grew slowly.
func (l *statusLog) countFrom(b *store.Batch, from uint64) error {
	l.dirty = true
	lastStep := l.tree.Size() / checkpointInterval
	for from/checkpointInterval < lastStep {
		to := (from/checkpointInterval + lastStep + 1) / 2 * checkpointInterval
		if err := l.leafCount.addStored(b, l.db(), from, to); err != nil {
			return err
		}

		tree, err := l.db().loadTree(b, to)
		if err != nil {
			return err
		}

		if err := l.saveCheckpoint(b, tree); err != nil {
			return err
		}

		from = to
	}

	return l.leafCount.addStored(b, l.db(), from, l.tree.Size())
}
