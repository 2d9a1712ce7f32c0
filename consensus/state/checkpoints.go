package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A restart, a truncation and a new trust list all need the counting state of a log that may have
// hundreds of millions of leaves. They resume at the newest checkpoint that a count from the first
// leaf would reproduce. So the result does not depend on which checkpoints a node has.

// checkpointInterval is the number of leaves between the newest checkpoints. Counting that many
// leaves takes about 15 ms. Only tests change it.
var checkpointInterval uint64 = 1 << 14

// A countCheckpoint is the counting state of a prefix of the log under a trust list.
type countCheckpoint struct {
	_          struct{} `cbor:",toarray"`
	ListDigest trust.Digest
	LeafCount  CountingRecord
}

// decodeCheckpoint returns nil unless raw is an intact checkpoint followed by its SHA-256.
func decodeCheckpoint(raw []byte) *countCheckpoint {
	sumOffset := len(raw) - sha256.Size
	if sumOffset < 0 || sha256.Sum256(raw[:sumOffset]) != [sha256.Size]byte(raw[sumOffset:]) {
		return nil
	}

	checkpoint := new(countCheckpoint)
	if err := decode(raw[:sumOffset], checkpoint); err != nil {
		return nil
	}

	return checkpoint
}

// A checkpointRef locates the checkpoint that covers size leaves.
type checkpointRef struct {
	key  []byte
	size uint64
}

// listCheckpoints lists the stored checkpoints, newest first.
func (s logStore) listCheckpoints(r store.Reader) (keys []checkpointRef, err error) {
	lower, upper := store.CountCheckpointRange(s.province)
	err = r.Scan(lower, upper, func(key, _ []byte) error {
		size := binary.BigEndian.Uint64(key[len(key)-8:])
		keys = append(keys, checkpointRef{bytes.Clone(key), size})
		return nil
	})

	slices.Reverse(keys)
	return keys, err
}

// saveCheckpoint stores the counting state, which must cover exactly the leaves of tree.
func (l *statusLog) saveCheckpoint(b *store.Batch, tree *statuslog.Tree) error {
	if l.counting.facts == nil || tree.Size() < checkpointInterval {
		return nil
	}

	record := l.counting.toRecord(tree.Size(), tree.Root())
	if record == nil {
		return nil
	}

	value := encode(countCheckpoint{ListDigest: l.counting.facts.Summary.Digest, LeafCount: *record})
	sum := sha256.Sum256(value)
	b.Set(store.CountCheckpointKey(l.province, record.Size), append(value, sum[:]...))
	return l.pruneCheckpoints(b)
}

// pruneCheckpoints deletes the checkpoints beyond the log, and each checkpoint whose neighbours are
// closer to each other than to the end of the log. At most two remain for each doubling of the log,
// and a count that must go back n leaves reads about 2n at most.
func (l *statusLog) pruneCheckpoints(b *store.Batch) error {
	checkpoints, err := l.db().listCheckpoints(b)
	if err != nil {
		return err
	}

	size := l.tree.Size()
	for len(checkpoints) > 0 && checkpoints[0].size > size {
		b.Delete(checkpoints[0].key)
		checkpoints = checkpoints[1:]
	}

	lastKeptIndex := 0
	for i := 1; i+1 < len(checkpoints); i++ {
		gap := checkpoints[lastKeptIndex].size - checkpoints[i+1].size
		if gap <= max(checkpointInterval, size-checkpoints[lastKeptIndex].size) {
			b.Delete(checkpoints[i].key)
		} else {
			lastKeptIndex = i
		}
	}

	return nil
}

// newestCheckpoint returns the newest intact checkpoint that lies within the first size leaves and
// satisfies isUsable. If there is none, it returns the zero checkpoint, which covers no leaves.
func (s logStore) newestCheckpoint(
	r store.Reader,
	size uint64,
	isUsable func(*countCheckpoint) (bool, error),
) (*countCheckpoint, error) {
	candidates, err := s.listCheckpoints(r)
	if err != nil {
		return nil, err
	}

	for _, candidate := range candidates {
		if candidate.size > size {
			continue
		}

		raw, err := r.Load(candidate.key)
		if err != nil {
			return nil, err
		}

		checkpoint := decodeCheckpoint(raw)
		if checkpoint == nil {
			continue
		}

		ok, err := isUsable(checkpoint)
		if err != nil {
			return checkpoint, err
		}

		if ok {
			return checkpoint, nil
		}
	}

	return &countCheckpoint{}, nil
}

// coversPrefix reports whether c was counted over a prefix of the first size leaves.
func (s logStore) coversPrefix(r store.Reader, c *CountingRecord, size uint64) (bool, error) {
	if c.Size > size {
		return false, nil
	}

	tree, err := s.loadTree(r, c.Size)
	if err != nil {
		return false, err
	}

	return tree.Root() == c.Root, nil
}

// A countResumer finds the point from which a log can be counted under a trust list.
type countResumer struct {
	reader        store.Reader
	db            logStore
	logSize       uint64
	facts         *ListFacts
	newlyVerified map[uint64]bool // indexes of leaves that verify, although they are not marked yet

	firstDifferenceByList map[trust.Digest]uint64 // caches the results of firstDifference
}

// resume returns the counting state of the newest reusable checkpoint, and how many leaves it
// covers. It prefers progressCheckpoint, which may be nil, to the stored checkpoints.
func (r *countResumer) resume(progressCheckpoint *countCheckpoint) (_ countingState, coveredLeaves uint64, err error) {
	checkpoint, err := r.chooseCheckpoint(progressCheckpoint)
	if err != nil {
		return countingState{}, 0, err
	}

	counting, err := checkpoint.LeafCount.toLeafCount(r.facts)
	return counting, checkpoint.LeafCount.Size, err
}

func (r *countResumer) chooseCheckpoint(progressCheckpoint *countCheckpoint) (*countCheckpoint, error) {
	if progressCheckpoint != nil && progressCheckpoint.ListDigest == r.facts.Summary.Digest {
		isReusable, err := r.canReuse(progressCheckpoint)
		if err != nil {
			return nil, err
		}

		if isReusable {
			return progressCheckpoint, nil
		}
	}

	return r.db.newestCheckpoint(r.reader, r.logSize, r.canReuse)
}

// canReuse reports whether counting the checkpoint's leaves under the new trust list would
// reproduce the checkpoint.
func (r *countResumer) canReuse(checkpoint *countCheckpoint) (bool, error) {
	isPrefix, err := r.db.coversPrefix(r.reader, &checkpoint.LeafCount, r.logSize)
	if err != nil {
		return false, err
	}

	if !isPrefix {
		return false, nil
	}

	differencePosition, err := r.firstDifference(checkpoint.ListDigest)
	if err != nil {
		return false, err
	}

	if differencePosition != NoSignerDifference { // the checkpoint must end before the two lists differ
		var lastLeaf leafMetadata
		err := loadRequired(r.reader, r.db.metadataKey(checkpoint.LeafCount.Size-1), &lastLeaf)
		if err != nil {
			return false, err
		}

		if lastLeaf.Position >= differencePosition {
			return false, nil
		}
	}

	return r.hasSameIgnoreReasons(&checkpoint.LeafCount)
}

// firstDifference returns the FirstSignerDifference between a stored trust list and the list under
// which the log is being counted.
func (r *countResumer) firstDifference(listDigest trust.Digest) (uint64, error) {
	if listDigest == r.facts.Summary.Digest {
		return NoSignerDifference, nil
	}

	if position, ok := r.firstDifferenceByList[listDigest]; ok {
		return position, nil
	}

	signers, err := r.facts.decodeSigners()
	if err != nil {
		return 0, err
	}

	if r.firstDifferenceByList == nil {
		r.firstDifferenceByList = map[trust.Digest]uint64{}
	}

	r.firstDifferenceByList[listDigest], err = r.db.firstDifferenceFrom(r.reader, listDigest, signers)
	return r.firstDifferenceByList[listDigest], err
}

// hasSameIgnoreReasons reports whether the ignored leaves of record, which all precede the first
// difference, are still ignored for the same reasons. The reason changes if a list adds the leaf's
// key or authority.
func (r *countResumer) hasSameIgnoreReasons(record *CountingRecord) (bool, error) {
	ignoredLeaves, err := record.decodeIgnoredLeaves()
	if err != nil {
		return false, err
	}

	counting := countingState{facts: r.facts}
	err = r.db.eachMetadataAt(
		r.reader,
		positionsToRecheck(ignoredLeaves, NoSignerDifference),
		record.Size,
		func(index uint64, metadata *leafMetadata) error {
			metadata.Verified = metadata.Verified || r.newlyVerified[index]
			reason, err := counting.judgeNext(metadata)
			if err != nil {
				return err
			}

			if reason != ignoredLeaves.Reason(metadata.Position) {
				return errStopScan
			}

			return nil
		},
	)
	if err == errStopScan {
		return false, nil
	}

	if err != nil {
		return false, err
	}

	return true, nil
}

// positionsToRecheck returns the positions of the ignored leaves that must be read in order to
// judge them under a different trust list. Before the first difference, a leaf that failed because
// of its key's span or its number fails again, so the leaves from an earlier key compromise are not
// read.
func positionsToRecheck(ignoredLeaves registry.IgnoredLeaves, firstDifference uint64) (positions []uint64) {
	for _, leaf := range ignoredLeaves {
		reason := statuslog.IgnoreReason(leaf.Reason)
		failsAgain := reason == statuslog.OutsideSpan || reason == statuslog.NumberNotAbove
		if !failsAgain || leaf.Position >= firstDifference {
			positions = append(positions, leaf.Position)
		}
	}

	return positions
}
