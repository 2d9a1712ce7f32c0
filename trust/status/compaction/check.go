package compaction

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Log is the stored part of one generation of a status log. This package returns its errors unchanged.
type Log interface {
	// Marks calls f with the metadata of each leaf, in log order. verified reports whether the signature verifies under the named key.
	Marks(f func(index uint64, m statuslog.LeafMeta, verified bool) error) error
	// Leaves calls f with the bytes of the leaves at [from, to), in log order. f must not keep raw.
	Leaves(from, to uint64, f func(index uint64, raw []byte) error) error
	// Events returns the events of one authority about a subject in log order, whether their leaves count or not. The caller may
	// change the slice.
	Events(authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error)
}

// A count records which leaves of a log count under one trust list.
type count struct {
	uncounted map[uint64]statuslog.Why // by position: why a leaf does not count
	last      map[string]uint64
	highest   map[string]uint64 // by authority: position of the leaf with the number in last
	above     map[uint64]bool   // positions whose number keeps a later leaf from counting
	end       uint64            // position after the last leaf of the compacted part
	size      uint64
}

func countLeaves(log Log, l *list.List, size uint64, skip func(position uint64) bool) (*count, error) {
	c := &count{uncounted: map[uint64]statuslog.Why{}, highest: map[string]uint64{}, above: map[uint64]bool{}}
	counter := statuslog.NewCounter(l)
	err := log.Marks(func(index uint64, m statuslog.LeafMeta, verified bool) error {
		c.size++
		if index < size {
			c.end = m.Position + 1
		}
		if index < size && skip(m.Position) {
			return nil
		}
		_, why := counter.Key(m)
		if why == statuslog.Counts && !verified {
			why = statuslog.NotVerified
		}
		if why == statuslog.Counts {
			_, why = counter.Next(m)
		}
		switch why {
		case statuslog.Counts:
			c.highest[m.Authority] = m.Position
			return nil
		case statuslog.NumberNotAbove:
			c.above[c.highest[m.Authority]] = true
		}
		c.uncounted[m.Position] = why
		return nil
	})
	c.last = counter.Last()
	return c, err
}

// Check verifies that s is an allowed compaction of log under the trust list in force. The log may extend beyond s.Old. Refusals:
// RootMismatch (the old or new root differs), WrongDrop (a dropped batch must stay), TooLarge. Other errors come from log.
//
// Check reads the compacted part once, and the events of each subject of a dropped batch. Its cost is linear in the log for any
// content.
func (s *Statement) Check(log Log, l *list.List) error {
	all, err := countLeaves(log, l, s.Old.Size, skipNone)
	if err != nil {
		return err
	}
	if all.size < s.Old.Size {
		return trust.Refuse(trust.RootMismatch, "compaction of %d leaves of %s, but only %d are stored", s.Old.Size, s.Province, all.size)
	}
	kept, err := countLeaves(log, l, s.Old.Size, s.Drops)
	if err != nil {
		return err
	}
	if err := s.checkCounts(all, kept); err != nil {
		return err
	}
	j := judge{log: log, all: all, cache: map[subjectKey]string{}, rule: rule{cutoff: s.HistoryFrom, end: all.end, drops: s.Drops}}
	before, after := statuslog.NewTree(), statuslog.NewTree()
	events := 0
	err = log.Leaves(0, s.Old.Size, func(_ uint64, raw []byte) error {
		before.Append(raw)
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return err
		}
		if !s.Drops(leaf.Position) {
			after.Append(raw)
			return nil
		}
		b, err := statuslog.ReadBatch(leaf.Signed)
		if err != nil {
			return err
		}
		if events += len(b.Events); events > MaxEvents {
			return trust.Refuse(trust.TooLarge, "compaction of %s drops more than %d events", s.Province, MaxEvents)
		}
		why, err := j.objection(&leaf, b)
		if err == nil && why != "" {
			err = trust.Refuse(trust.WrongDrop, "compaction of %s drops position %d: %s", s.Province, leaf.Position, why)
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case before.Size() != s.Old.Size || before.Root() != s.Old.Root:
		return trust.Refuse(trust.RootMismatch, "compaction of a log of %s with root %s, but the stored log has %s",
			s.Province, s.Old.Root.Short(), before.Root().Short())
	case after.Size() != s.New.Size || after.Root() != s.New.Root:
		return trust.Refuse(trust.RootMismatch, "compaction of %s results in %d leaves with root %s, but states %d with %s",
			s.Province, after.Size(), after.Root().Short(), s.New.Size, s.New.Root.Short())
	}
	return nil
}

// checkCounts verifies that the kept leaves count as before and that each authority keeps its last batch number.
func (s *Statement) checkCounts(all, kept *count) error {
	for _, position := range slices.Sorted(maps.Keys(all.uncounted)) {
		if kept.uncounted[position] != all.uncounted[position] {
			return trust.Refuse(trust.WrongDrop, "compaction of %s changes position %d, which does not count (%s)",
				s.Province, position, all.uncounted[position])
		}
	}
	if len(kept.uncounted) != len(all.uncounted) {
		return trust.Refuse(trust.WrongDrop, "compaction of %s keeps leaves from counting", s.Province)
	}
	if !maps.Equal(all.last, kept.last) {
		return trust.Refuse(trust.WrongDrop, "compaction of %s drops the last batch of an authority, whose number would start again", s.Province)
	}
	return nil
}

func skipNone(uint64) bool { return false }

// A judge applies the rule to batches.
type judge struct {
	log   Log
	all   *count
	rule  rule
	cache map[subjectKey]string // objections to subjects with many events; "" for none
}

// A subjectKey identifies the events of one authority about one subject.
type subjectKey struct {
	authority string
	kind      statuslog.Kind
	subject   trust.Subject
}

// cacheThreshold is the number of events above which a subject's objection is cached.
const cacheThreshold = 8

// objection returns the reason why a batch must stay, or "".
func (j *judge) objection(leaf *statuslog.Leaf, b *statuslog.SignedBatch) (string, error) {
	switch {
	case leaf.Recorded > j.rule.cutoff:
		return "recorded " + leaf.Recorded.String() + ", within the retention time", nil
	case j.all.uncounted[leaf.Position] != statuslog.Counts:
		return "does not count and must stay visible", nil
	}
	for i := range b.Events {
		e := &b.Events[i]
		why, err := j.subjectObjection(subjectKey{b.Authority, e.Kind, e.Subject})
		if err != nil {
			return "", err
		}
		if why != "" {
			return fmt.Sprintf("the subject of event %d %s", i, why), nil
		}
	}
	return "", nil
}

// subjectObjection returns the rule's objection to a subject.
func (j *judge) subjectObjection(a subjectKey) (string, error) {
	if why, known := j.cache[a]; known {
		return why, nil
	}
	entries, err := j.counting(a.kind, a.subject, a.authority)
	if err != nil {
		return "", err
	}
	why := j.rule.objection(a.kind, entries)
	if len(entries) > cacheThreshold {
		j.cache[a] = why
	}
	return why, nil
}

// counting returns an authority's events about a subject from the leaves that count, and its void ones.
func (j *judge) counting(kind statuslog.Kind, subject trust.Subject, authority string) ([]statuslog.Entry, error) {
	entries, err := j.log.Events(authority, kind, subject)
	if err != nil {
		return nil, err
	}
	for i := range entries {
		e := &entries[i]
		e.Void = e.Adverse() && j.all.uncounted[e.Ref.Position].Voids()
	}
	return slices.DeleteFunc(entries, func(e statuslog.Entry) bool {
		return !e.Void && j.all.uncounted[e.Ref.Position] != statuslog.Counts
	}), nil
}
