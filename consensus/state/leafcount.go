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
	facts         *Facts                 // of the trust list; nil: there is none, and the leaf count stays empty
	counter       *statuslog.Counter     // created on first use, because many logs are empty and lists are long
	last          map[string]uint64      // initial state of counter
	ignoredLeaves registry.IgnoredLeaves // append-only: views share its prefixes
	sum           Digest                 // of ignoredLeaves
}

// counting returns the counter. facts must be set.
func (t *leafCount) counting() (*statuslog.Counter, error) {
	if t.counter == nil {
		s, err := t.facts.signers()
		if err != nil {
			return nil, err
		}

		t.counter = statuslog.ResumeCounter(s, t.last)
	}

	return t.counter, nil
}

// next passes a leaf to the counter, and returns why it does not count (rules L3 and L4 of
// docs/spec.md). facts must be set.
func (t *leafCount) next(k *leafMetadata) (why statuslog.IgnoreReason, err error) {
	counter, err := t.counting()
	if err != nil {
		return why, err
	}

	if k.Verified {
		_, why = counter.Next(k.meta())
		return why, nil
	}

	// An unverified leaf uses up no batch number. A reason that concerns its key comes first,
	// because it makes the events void and a wrong signature does not (L10).
	_, why = counter.Key(k.meta())
	if why == statuslog.NotIgnored {
		why = statuslog.NotVerified
	}

	return why, nil
}

// add counts the next leaf of the log.
func (t *leafCount) add(k *leafMetadata) error {
	if t.facts == nil {
		return nil
	}

	why, err := t.next(k)
	if err != nil {
		return err
	}

	if why != statuslog.NotIgnored {
		t.ignoredLeaves = append(t.ignoredLeaves, registry.IgnoredLeaf{Position: k.Position, Reason: string(why)})
		t.sum = canon(nil).digest(t.sum).number(k.Position).text(string(why)).sum()
	}

	return nil
}

// addStored counts the stored leaves at [from, to).
func (t *leafCount) addStored(r store.Reader, db logStore, from, to uint64) error {
	if t.facts == nil {
		return nil
	}

	return db.eachMetadata(r, from, to, func(_ uint64, k *leafMetadata) error { return t.add(k) })
}

// under reports whether t counts under the trust list with this digest.
func (t *leafCount) under(list trust.Digest) bool {
	return t.facts != nil && t.facts.Summary.Digest == list
}

// Counted is the serialized leaf count of a log under a trust list. The leader computes it for a
// new list, so that apply need not scan the log.
type Counted struct {
	_    struct{} `cbor:",toarray"`
	Size uint64   // number of leaves covered
	Root trust.Digest
	// in the order of the authorities
	Last []lastNumber
	// the reasons that occur in Not
	Whys []string
	// per leaf that does not count, a uvarint: 16 × distance from the previous such leaf + index in
	// Whys
	Not []byte
	// of these leaves, for the digest of decisions
	Sum Digest
	// number of these leaves
	Count uint64
}

// lastNumber is the number of an authority's last counting batch.
type lastNumber struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Number    uint64
}

// maxUncounted bounds Counted.Not, at about four million leaves. Beyond that, apply counts the log
// itself.
const maxUncounted = 4 << 20

// LeavesPerCall bounds one call of CountProgress.Count, at about a second. Only tests change it.
var LeavesPerCall uint64 = 1 << 20

// CountProgress remembers how far one province's log has been counted under a new list. The zero
// value is ready, and it is safe for concurrent use.
type CountProgress struct {
	reached atomic.Pointer[countCheckpoint]
}

// Count counts p's leaves under a new list. verified lists the indexes of leaves that verify under
// its new keys. The result is nil if the log is empty or too many leaves do not count.
//
// A list that closes a span far back needs more work than fits into a request. Count then returns
// ErrCounting, and the next call continues, also if the log has grown.
func (g *CountProgress) Count(v store.Reader, p *registry.Province, f *Facts, verified []uint64) (*Counted, error) {
	if p.Log.Size == 0 {
		return nil, nil
	}

	s := resumption{r: v, db: logStore{p.Code}, size: p.Log.Size, facts: f, verified: map[uint64]bool{}}
	for _, index := range verified {
		s.verified[index] = true
	}

	t, from, err := s.start(g.reached.Load())
	if err != nil {
		return nil, err
	}

	to := min(s.size, from+LeavesPerCall)
	err = s.db.eachMetadata(v, from, to, func(index uint64, k *leafMetadata) error {
		k.Verified = k.Verified || s.verified[index]
		return t.add(k)
	})
	if err != nil {
		return nil, err
	}

	tree, err := s.db.tree(v, to)
	if err != nil {
		return nil, err
	}

	c := t.export(to, tree.Root())
	if c == nil {
		return nil, nil
	}

	// A finished count is kept too, because its proposal may time out.
	g.reached.Store(&countCheckpoint{List: f.Summary.Digest, Counted: *c})
	if to < s.size {
		return nil, ErrCounting
	}

	return c, nil
}

// Count is CountProgress.Count for a caller without a time limit. It never returns ErrCounting.
func Count(v store.Reader, p *registry.Province, f *Facts, verified []uint64) (*Counted, error) {
	var progress CountProgress
	for {
		c, err := progress.Count(v, p, f, verified)
		if err != ErrCounting {
			return c, err
		}
	}
}

// lastNumbers returns the number of each authority's last counting batch, or nil if there is none.
// The caller must not modify it.
func (t *leafCount) lastNumbers() map[string]uint64 {
	numbers := t.last
	if t.counter != nil {
		numbers = t.counter.LastNumbers()
	}

	if len(numbers) == 0 {
		return nil
	}

	return numbers
}

// export serializes a leaf count that covers size leaves. It returns nil if too many do not count.
func (t *leafCount) export(size uint64, root trust.Digest) *Counted {
	c := &Counted{Size: size, Root: root, Sum: t.sum, Count: uint64(len(t.ignoredLeaves))}
	numbers := t.lastNumbers()
	for _, authority := range slices.Sorted(maps.Keys(numbers)) {
		c.Last = append(c.Last, lastNumber{Authority: authority, Number: numbers[authority]})
	}

	last := uint64(0)
	for _, leaf := range t.ignoredLeaves {
		at := slices.Index(c.Whys, leaf.Reason)
		if at < 0 {
			at = len(c.Whys)
			c.Whys = append(c.Whys, leaf.Reason)
		}

		c.Not = binary.AppendUvarint(c.Not, (leaf.Position-last)<<4|uint64(at))
		last = leaf.Position
	}

	if len(c.Not) > maxUncounted {
		return nil
	}

	return c
}

// uncounted returns the leaves that do not count.
func (c *Counted) uncounted() (registry.IgnoredLeaves, error) {
	if c.Count == 0 {
		return nil, nil
	}

	all := make(registry.IgnoredLeaves, 0, min(c.Count, maxUncounted))
	last := uint64(0)
	for rest := c.Not; len(rest) > 0; {
		n, size := binary.Uvarint(rest)
		if size <= 0 || n&15 >= uint64(len(c.Whys)) {
			return nil, fmt.Errorf("reading which leaves do not count: byte %d of %d", len(c.Not)-len(rest), len(c.Not))
		}

		last += n >> 4
		all = append(all, registry.IgnoredLeaf{Position: last, Reason: c.Whys[n&15]})
		rest = rest[size:]
	}

	return all, nil
}

// checkCounted returns errStale unless c is nil or covers a prefix of the log.
func (l *statusLog) checkCounted(r store.Reader, c *Counted) error {
	if c == nil {
		return nil
	}

	ok, err := l.beginsWith(r, national.LogState{Size: c.Size, Root: c.Root})
	if err == nil && !ok {
		return errStale
	}

	return err
}

// restore is the inverse of export.
func (c *Counted) restore(f *Facts) (leafCount, error) {
	last := make(map[string]uint64, len(c.Last))
	for _, n := range c.Last {
		last[n.Authority] = n.Number
	}

	uncounted, err := c.uncounted()
	return leafCount{facts: f, ignoredLeaves: uncounted, sum: c.Sum, last: last}, err
}

// restoreCount sets the leaf count from c, which may be nil, and counts the remaining leaves.
func (l *statusLog) restoreCount(b *store.Batch, c *Counted) (err error) {
	if c == nil {
		return l.recount(b)
	}

	l.leafCount, err = c.restore(l.leafCount.facts)
	if err != nil {
		return err
	}

	return l.countFrom(b, c.Size)
}

// resumeCount resets the leaf count to the newest checkpoint that fits log and list, and returns
// the index of the first leaf that remains to be counted.
func (l *statusLog) resumeCount(r store.Reader) (from uint64, err error) {
	l.dirty = true
	if l.leafCount.facts == nil {
		l.leafCount = leafCount{}
		return l.tree.Size(), nil
	}

	s := resumption{r: r, db: l.db(), size: l.tree.Size(), facts: l.leafCount.facts}
	l.leafCount, from, err = s.start(nil)
	return from, err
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

// countFrom counts the leaves from an index on. It stores a checkpoint halfway through what remains,
// repeatedly, so that a log that arrives at once has checkpoints like one that grew slowly.
func (l *statusLog) countFrom(b *store.Batch, from uint64) error {
	l.dirty = true
	lastStep := l.tree.Size() / countStep
	for from/countStep < lastStep {
		to := (from/countStep + lastStep + 1) / 2 * countStep
		if err := l.leafCount.addStored(b, l.db(), from, to); err != nil {
			return err
		}

		tree, err := l.db().tree(b, to)
		if err != nil {
			return err
		}

		if err := l.checkpointCount(b, tree); err != nil {
			return err
		}

		from = to
	}

	return l.leafCount.addStored(b, l.db(), from, l.tree.Size())
}
