package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A leafCount tracks which leaves of a log count under one trust list.
type leafCount struct {
	facts       *Facts             // of the trust list; nil: there is none, and the leaf count stays empty
	counter     *statuslog.Counter // created on first use, because many logs are empty and lists are long
	last        map[string]uint64  // initial state of counter
	notCounting registry.Uncounted // append-only: views share its prefixes
	sum         Digest             // of notCounting
	saved       uint64             // log size at the last checkpoint; 0: none
}

// counting returns the counter. facts must be set.
func (t *leafCount) counting() (*statuslog.Counter, error) {
	if t.counter == nil {
		s := new(list.Signers)
		if err := decode(t.facts.Signers, s); err != nil {
			return nil, fmt.Errorf("reading the status signers of %s: %w", t.facts.Summary.Province, err)
		}

		t.counter = statuslog.CounterOf(s, t.last)
	}

	return t.counter, nil
}

// add counts the next leaf of the log.
func (t *leafCount) add(k *leafMetadata) error {
	if t.facts == nil {
		return nil
	}

	counter, err := t.counting()
	if err != nil {
		return err
	}

	var why statuslog.Why
	if k.Verified {
		_, why = counter.Next(k.meta())
	} else if _, why = counter.Key(k.meta()); why == statuslog.Counts {
		why = statuslog.NotVerified
	}

	if why != statuslog.Counts {
		t.notCounting = append(t.notCounting, registry.UncountedLeaf{Position: k.Position, Why: string(why)})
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

// Count counts p's leaves under a new list. verified lists the indexes of leaves that verify under
// its new keys. The result is nil if the log is empty or too many leaves do not count.
func Count(v store.Reader, p *registry.Province, f *Facts, verified []uint64) (*Counted, error) {
	if p.Log.Size == 0 {
		return nil, nil
	}

	t := leafCount{facts: f}
	added := make(map[uint64]bool, len(verified))
	for _, index := range verified {
		added[index] = true
	}

	err := logStore{p.Code}.eachMetadata(v, 0, p.Log.Size, func(index uint64, k *leafMetadata) error {
		k.Verified = k.Verified || added[index]
		return t.add(k)
	})
	if err != nil {
		return nil, err
	}

	return t.export(p.Log.Size, p.Log.Root), nil
}

// lastNumbers returns the number of each authority's last counting batch, or nil if there is none.
// The caller must not modify it.
func (t *leafCount) lastNumbers() map[string]uint64 {
	numbers := t.last
	if t.counter != nil {
		numbers = t.counter.Last()
	}

	if len(numbers) == 0 {
		return nil
	}

	return numbers
}

// export serializes a leaf count that covers size leaves. It returns nil if too many do not count.
func (t *leafCount) export(size uint64, root trust.Digest) *Counted {
	c := &Counted{Size: size, Root: root, Sum: t.sum, Count: uint64(len(t.notCounting))}
	numbers := t.lastNumbers()
	for _, authority := range slices.Sorted(maps.Keys(numbers)) {
		c.Last = append(c.Last, lastNumber{Authority: authority, Number: numbers[authority]})
	}

	last := uint64(0)
	for _, leaf := range t.notCounting {
		at := slices.Index(c.Whys, leaf.Why)
		if at < 0 {
			at = len(c.Whys)
			c.Whys = append(c.Whys, leaf.Why)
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
func (c *Counted) uncounted() (registry.Uncounted, error) {
	if c.Count == 0 {
		return nil, nil
	}

	all := make(registry.Uncounted, 0, min(c.Count, maxUncounted))
	last := uint64(0)
	for rest := c.Not; len(rest) > 0; {
		n, size := binary.Uvarint(rest)
		if size <= 0 || n&15 >= uint64(len(c.Whys)) {
			return nil, fmt.Errorf("reading which leaves do not count: byte %d of %d", len(c.Not)-len(rest), len(c.Not))
		}

		last += n >> 4
		all = append(all, registry.UncountedLeaf{Position: last, Why: c.Whys[n&15]})
		rest = rest[size:]
	}

	return all, nil
}

// checkCounted returns errStale unless c is nil or covers a prefix of the log.
func (l *statusLog) checkCounted(r store.Reader, c *Counted) error {
	if c == nil {
		return nil
	}

	if c.Size > l.tree.Size() {
		return errStale
	}

	counted := l.tree
	if c.Size < l.tree.Size() {
		var err error
		if counted, err = l.db().tree(r, c.Size); err != nil {
			return err
		}
	}

	if counted.Root() != c.Root {
		return errStale
	}

	return nil
}

// restoreCount sets the leaf count from c, which may be nil, and counts the remaining leaves.
func (l *statusLog) restoreCount(r store.Reader, c *Counted) error {
	if c == nil {
		return l.recount(r)
	}

	not, err := c.uncounted()
	if err != nil {
		return err
	}

	l.leafCount = leafCount{
		facts:       l.leafCount.facts,
		notCounting: not,
		sum:         c.Sum,
		last:        make(map[string]uint64, len(c.Last)),
	}
	for _, n := range c.Last {
		l.leafCount.last[n.Authority] = n.Number
	}

	return l.countFrom(r, c.Size)
}

// countStep is the number of leaves between checkpoints of a leaf count. A restart counts fewer
// than that, in about 15 ms.
const countStep = 1 << 14

// countCheckpoint is a leaf count that is stored for the next restart.
type countCheckpoint struct {
	_       struct{} `cbor:",toarray"`
	List    trust.Digest
	Counted Counted
}

// checkpointCount stores the leaf count if a checkpoint is due. All leaves must be counted.
func (l *statusLog) checkpointCount(b *store.Batch) {
	if l.leafCount.facts == nil || l.tree.Size() < l.leafCount.saved+countStep {
		return
	}

	l.leafCount.saved = l.tree.Size()
	if c := l.leafCount.export(l.leafCount.saved, l.tree.Root()); c != nil {
		value := encode(countCheckpoint{List: l.leafCount.facts.Summary.Digest, Counted: *c})
		sum := sha256.Sum256(value)
		b.Set(store.CountKey(l.code), append(value, sum[:]...))
	}
}

// loadCount rebuilds the leaf count after a restart. It uses the checkpoint if that is intact and
// matches log and list.
func (l *statusLog) loadCount(v store.Reader) error {
	raw, err := v.Load(store.CountKey(l.code))
	if err != nil {
		return err
	}

	var k countCheckpoint
	at := len(raw) - sha256.Size
	if at < 0 || sha256.Sum256(raw[:at]) != [sha256.Size]byte(raw[at:]) || decode(raw[:at], &k) != nil ||
		!l.leafCount.under(k.List) || l.checkCounted(v, &k.Counted) != nil {
		return l.recount(v)
	}

	if err := l.restoreCount(v, &k.Counted); err != nil {
		return err
	}

	l.leafCount.saved = k.Counted.Size
	return nil
}

// recount counts all leaves again from their metadata.
func (l *statusLog) recount(r store.Reader) error {
	l.leafCount = leafCount{facts: l.leafCount.facts}
	return l.countFrom(r, 0)
}

func (l *statusLog) countFrom(r store.Reader, from uint64) error {
	l.dirty = true
	return l.leafCount.addStored(r, l.db(), from, l.tree.Size())
}
