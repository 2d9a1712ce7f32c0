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

// A restart, a truncation and a new trust list all need the leaf count of a log that may have
// hundreds of millions of leaves. They resume at the newest checkpoint that a count from the first
// leaf would reproduce. So the result does not depend on which checkpoints a node has.

// countStep is the number of leaves between the newest checkpoints. Counting them takes about 15 ms.
// Only tests change it.
var countStep uint64 = 1 << 14

// A countCheckpoint is the leaf count of a prefix of the log under a trust list.
type countCheckpoint struct {
	_       struct{} `cbor:",toarray"`
	List    trust.Digest
	Counted Counted
}

// readCheckpoint returns nil unless raw is an intact checkpoint followed by its SHA-256.
func readCheckpoint(raw []byte) *countCheckpoint {
	at := len(raw) - sha256.Size
	if at < 0 || sha256.Sum256(raw[:at]) != [sha256.Size]byte(raw[at:]) {
		return nil
	}

	k := new(countCheckpoint)
	if err := decode(raw[:at], k); err != nil {
		return nil
	}

	return k
}

// A checkpointKey locates the checkpoint that covers size leaves.
type checkpointKey struct {
	key  []byte
	size uint64
}

// checkpoints lists the stored checkpoints, newest first.
func (s logStore) checkpoints(r store.Reader) (all []checkpointKey, err error) {
	lower, upper := store.Counts(s.code)
	err = r.Scan(lower, upper, func(key, _ []byte) error {
		size := binary.BigEndian.Uint64(key[len(key)-8:])
		all = append(all, checkpointKey{bytes.Clone(key), size})
		return nil
	})

	slices.Reverse(all)
	return all, err
}

// checkpointCount stores the leaf count, which must cover exactly the leaves of tree.
func (l *statusLog) checkpointCount(b *store.Batch, tree *statuslog.Tree) error {
	if l.leafCount.facts == nil || tree.Size() < countStep {
		return nil
	}

	c := l.leafCount.export(tree.Size(), tree.Root())
	if c == nil {
		return nil
	}

	value := encode(countCheckpoint{List: l.leafCount.facts.Summary.Digest, Counted: *c})
	sum := sha256.Sum256(value)
	b.Set(store.CountKey(l.code, c.Size), append(value, sum[:]...))
	return l.pruneCheckpoints(b)
}

// pruneCheckpoints deletes the checkpoints beyond the log, and each one whose neighbours are closer
// to each other than to the end of the log. At most two remain for each doubling of the log, and a
// count that must go back n leaves reads about 2n at most.
func (l *statusLog) pruneCheckpoints(b *store.Batch) error {
	all, err := l.db().checkpoints(b)
	if err != nil {
		return err
	}

	size := l.tree.Size()
	for len(all) > 0 && all[0].size > size {
		b.Delete(all[0].key)
		all = all[1:]
	}

	kept := 0
	for i := 1; i+1 < len(all); i++ {
		gap := all[kept].size - all[i+1].size
		if gap <= max(countStep, size-all[kept].size) {
			b.Delete(all[i].key)
		} else {
			kept = i
		}
	}

	return nil
}

// newestCheckpoint returns the newest intact checkpoint within the first size leaves that usable
// accepts. Without one, it returns the zero checkpoint, which covers no leaf.
func (s logStore) newestCheckpoint(
	r store.Reader,
	size uint64,
	usable func(*countCheckpoint) (bool, error),
) (*countCheckpoint, error) {
	all, err := s.checkpoints(r)
	if err != nil {
		return nil, err
	}

	for _, stored := range all {
		if stored.size > size {
			continue
		}

		raw, err := r.Load(stored.key)
		if err != nil {
			return nil, err
		}

		k := readCheckpoint(raw)
		if k == nil {
			continue
		}

		if ok, err := usable(k); ok || err != nil {
			return k, err
		}
	}

	return &countCheckpoint{}, nil
}

// coversPrefix reports whether c was counted over a prefix of the first size leaves.
func (s logStore) coversPrefix(r store.Reader, c *Counted, size uint64) (bool, error) {
	if c.Size > size {
		return false, nil
	}

	tree, err := s.tree(r, c.Size)
	return err == nil && tree.Root() == c.Root, err
}

// A resumption finds where the count of a log under a trust list can start.
type resumption struct {
	r        store.Reader
	db       logStore
	size     uint64 // of the log
	facts    *Facts
	verified map[uint64]bool // indexes of leaves that verify, although they are not marked yet

	differences map[trust.Digest]uint64 // cache of difference
}

// start returns the leaf count of the newest checkpoint that fits, and how many leaves it covers.
// It prefers unfinished, which may be nil, to the stored checkpoints.
func (s *resumption) start(unfinished *countCheckpoint) (_ leafCount, covered uint64, err error) {
	k := unfinished
	continues := false
	if k != nil && k.List == s.facts.Summary.Digest {
		if continues, err = s.fits(k); err != nil {
			return leafCount{}, 0, err
		}
	}

	if !continues {
		if k, err = s.db.newestCheckpoint(s.r, s.size, s.fits); err != nil {
			return leafCount{}, 0, err
		}
	}

	t, err := k.Counted.restore(s.facts)
	return t, k.Counted.Size, err
}

// fits reports whether counting k's leaves under s.facts would give k again.
func (s *resumption) fits(k *countCheckpoint) (bool, error) {
	if ok, err := s.db.coversPrefix(s.r, &k.Counted, s.size); !ok {
		return false, err
	}

	difference, err := s.difference(k.List)
	if err != nil {
		return false, err
	}

	if difference != NoDifference { // k must end before the two lists differ
		var last leafMetadata
		err := loadInto(s.r, s.db.metadataKey(k.Counted.Size-1), &last)
		if err != nil || last.Position >= difference {
			return false, err
		}
	}

	return s.sameReasons(&k.Counted)
}

// difference is FirstDifference between a stored list and that of s.
func (s *resumption) difference(stored trust.Digest) (uint64, error) {
	if stored == s.facts.Summary.Digest {
		return NoDifference, nil
	}

	if position, known := s.differences[stored]; known {
		return position, nil
	}

	signers, err := s.facts.signers()
	if err != nil {
		return 0, err
	}

	if s.differences == nil {
		s.differences = map[trust.Digest]uint64{}
	}

	s.differences[stored], err = s.db.differenceFrom(s.r, stored, signers)
	return s.differences[stored], err
}

// sameReasons reports whether the uncounted leaves of c, which all precede the first difference,
// keep their reasons. A list that adds their key or authority changes them.
func (s *resumption) sameReasons(c *Counted) (bool, error) {
	uncounted, err := c.uncounted()
	if err != nil {
		return false, err
	}

	t := leafCount{facts: s.facts}
	err = s.db.eachMetadataAt(
		s.r,
		unsettled(uncounted, NoDifference),
		c.Size,
		func(index uint64, k *leafMetadata) error {
			k.Verified = k.Verified || s.verified[index]
			why, err := t.next(k)
			if err == nil && why != uncounted.Reason(k.Position) {
				return errEnough
			}

			return err
		},
	)
	if err == errEnough {
		return false, nil
	}

	return err == nil, err
}

// unsettled returns the positions of the uncounted leaves that must be read to judge them under
// another list. Before the first difference, a leaf that failed on its key's span or on its number
// fails again, so the leaves of an earlier theft are not read.
func unsettled(uncounted registry.IgnoredLeaves, difference uint64) (positions []uint64) {
	for _, leaf := range uncounted {
		why := statuslog.IgnoreReason(leaf.Reason)
		failsAgain := why == statuslog.OutsideSpan || why == statuslog.NumberNotAbove
		if !failsAgain || leaf.Position >= difference {
			positions = append(positions, leaf.Position)
		}
	}

	return positions
}
