package packs

import (
	"cmp"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack/golomb"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A subjectID identifies a subject in half its size. The prefix, which is all that a pack has, does
// not suffice: the thief of a status key could erase a revocation with an event about another
// subject of that prefix. The seed of the hash is secret.
type subjectID struct{ prefix, hash uint64 }

var subjectSeed = maphash.MakeSeed()

func idOf(s trust.Subject) subjectID {
	return subjectID{golomb.Prefix(s), maphash.Bytes(subjectSeed, s[:])}
}

func (id subjectID) compare(other subjectID) int {
	return cmp.Or(cmp.Compare(id.prefix, other.prefix), cmp.Compare(id.hash, other.hash))
}

// A change says that a subject joined a set or left it. The changes of one subject alternate, and
// start with a join. Times are seconds since 1970, so that a change takes 24 bytes.
type change struct {
	id       subjectID
	recorded uint32
	end      uint32 // if not zero, the subject is valid until then, and joins shortly before
}

// A changeTable holds the changes of one set. A map of all subjects would take four times the
// memory, so it has a sorted slice, and a map only of the subjects that were replaced lately.
type changeTable struct {
	sorted   []change               // by id; those of one subject in their order
	replaced map[subjectID][]change // overrides sorted
}

// The map is merged when it has more than minMerge subjects plus one for every mergeRatio changes,
// which keeps the total cost of merging linear.
const (
	minMerge   = 64
	mergeRatio = 8
)

// span returns the range of a subject in sorted changes.
func span(sorted []change, id subjectID) (from, to int) {
	from, _ = slices.BinarySearchFunc(sorted, id, func(c change, id subjectID) int { return c.id.compare(id) })
	to = from
	for to < len(sorted) && sorted[to].id == id {
		to++
	}

	return from, to
}

// replace sets all changes of a subject, and reports whether they differ from the earlier ones.
func (t *changeTable) replace(id subjectID, changes []change) bool {
	earlier, found := t.replaced[id]
	if !found {
		from, to := span(t.sorted, id)
		earlier = t.sorted[from:to]
	}

	if slices.Equal(earlier, changes) {
		return false
	}

	if t.replaced == nil {
		t.replaced = map[subjectID][]change{}
	}

	t.replaced[id] = changes
	if len(t.replaced) > minMerge+len(t.sorted)/mergeRatio {
		t.merge()
	}

	return true
}

// merge moves the replaced subjects into t.sorted.
func (t *changeTable) merge() {
	if len(t.replaced) == 0 {
		return
	}

	merged := make([]change, 0, len(t.sorted)+len(t.replaced))
	rest := t.sorted
	for _, id := range slices.SortedFunc(maps.Keys(t.replaced), subjectID.compare) {
		from, to := span(rest, id)
		merged = append(merged, rest[:from]...)
		merged = append(merged, t.replaced[id]...)
		rest = rest[to:]
	}

	merged = append(merged, rest...)
	t.sorted = merged
	t.replaced = nil
}

// changesOf returns the changes that one authority's entries about one subject cause. Only the state
// after the last entry must be exact. The earlier ones keep old layers as they were, so a cheap guess
// serves.
func changesOf(id subjectID, entries []statuslog.Entry, now trust.Time) (changes []change) {
	was := false
	for i := range entries {
		is := entries[i].IsAdverse()
		if i == len(entries)-1 {
			is = statuslog.HistoryLength(entries) > statuslog.MaxHistory || // a node would not read it
				!staysValid(entries, now) || (entries[i].Kind == statuslog.KindSeal && everOutOfUse(entries, now))
		}

		if is != was {
			changes = append(changes, change{id: id, recorded: uint32(entries[i].Recorded)})
		}

		was = is
	}

	last := statuslog.Fold(entries, math.MaxInt64)
	end := last.Expires
	if last.VoidExpiryEntry != nil {
		end = last.VoidExpiryEntry.Expires
	}

	if was || end.IsZero() {
		return changes
	}

	return append(changes, change{
		id:       id,
		recorded: uint32(entries[len(entries)-1].Recorded),
		end:      uint32(min(max(end, 1), math.MaxUint32)),
	})
}

// staysValid reports whether the entries leave their subject valid now and at all later times.
func staysValid(entries []statuslog.Entry, now trust.Time) bool {
	valid := func(at trust.Time) bool {
		status := statuslog.Fold(entries, at).Status
		return status == 0 || status == statuslog.StatusValid
	}

	return valid(now) &&
		!slices.ContainsFunc(entries, func(e statuslog.Entry) bool { return e.Effective > now && !valid(e.Effective) })
}

// everOutOfUse reports whether a seal has had an adverse status that was no mistake. Sealings of
// that time fail after a reinstatement too.
func everOutOfUse(entries []statuslog.Entry, now trust.Time) bool {
	return slices.ContainsFunc(statuslog.UncorrectedEntries(entries, now), func(e statuslog.Entry) bool {
		return !e.Void && e.IsAdverse()
	})
}
