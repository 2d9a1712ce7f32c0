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

// A subjectID identifies a subject in half the subject's size. The prefix, which is all that a pack
// contains, is not enough: an attacker with a stolen status key could erase a revocation with an
// event about a different subject that has the same prefix. The seed of the hash is secret.
type subjectID struct{ prefix, hash uint64 }

var subjectSeed = maphash.MakeSeed()

func subjectIDOf(s trust.Subject) subjectID {
	return subjectID{golomb.Prefix(s), maphash.Bytes(subjectSeed, s[:])}
}

func (id subjectID) compare(other subjectID) int {
	return cmp.Or(cmp.Compare(id.prefix, other.prefix), cmp.Compare(id.hash, other.hash))
}

// A membershipChange says that a subject joined a set or left it. The changes of one subject
// alternate, and start with a join. Times are seconds since 1970, so that a change takes 24 bytes.
type membershipChange struct {
	id         subjectID
	recordedAt uint32
	expiresAt  uint32 // if not zero, the subject is valid until then, and joins shortly before
}

// A changeTable holds the changes of one set. A map of all subjects would take four times the
// memory, so the table uses a sorted slice, plus a map of only the recently replaced subjects.
type changeTable struct {
	sortedChanges   []membershipChange               // sorted by id; the changes of one subject stay in order
	unmergedChanges map[subjectID][]membershipChange // overrides sortedChanges
}

// The map is merged when it has more than minMergeSize subjects plus one for every mergeRatio
// changes, which keeps the total cost of merging linear.
const (
	minMergeSize = 64
	mergeRatio   = 8
)

// subjectRange returns the range of a subject in sorted changes.
func subjectRange(sorted []membershipChange, id subjectID) (start, end int) {
	start, _ = slices.BinarySearchFunc(
		sorted,
		id,
		func(c membershipChange, id subjectID) int { return c.id.compare(id) },
	)
	end = start
	for end < len(sorted) && sorted[end].id == id {
		end++
	}

	return start, end
}

// replaceChanges sets all changes of a subject, and reports whether they differ from the earlier
// ones.
func (t *changeTable) replaceChanges(id subjectID, changes []membershipChange) bool {
	oldChanges, found := t.unmergedChanges[id]
	if !found {
		start, end := subjectRange(t.sortedChanges, id)
		oldChanges = t.sortedChanges[start:end]
	}

	if slices.Equal(oldChanges, changes) {
		return false
	}

	if t.unmergedChanges == nil {
		t.unmergedChanges = map[subjectID][]membershipChange{}
	}

	t.unmergedChanges[id] = changes
	if len(t.unmergedChanges) > minMergeSize+len(t.sortedChanges)/mergeRatio {
		t.merge()
	}

	return true
}

// merge moves the replaced subjects into t.sortedChanges.
func (t *changeTable) merge() {
	if len(t.unmergedChanges) == 0 {
		return
	}

	merged := make([]membershipChange, 0, len(t.sortedChanges)+len(t.unmergedChanges))
	rest := t.sortedChanges
	for _, id := range slices.SortedFunc(maps.Keys(t.unmergedChanges), subjectID.compare) {
		start, end := subjectRange(rest, id)
		merged = append(merged, rest[:start]...)
		merged = append(merged, t.unmergedChanges[id]...)
		rest = rest[end:]
	}

	merged = append(merged, rest...)
	t.sortedChanges = merged
	t.unmergedChanges = nil
}

// membershipChangesOf returns the changes that one authority's entries about one subject cause.
// Only the state after the last entry must be exact. The earlier states only keep old layers
// unchanged, so a cheap guess is good enough.
func membershipChangesOf(id subjectID, entries []statuslog.Entry, now trust.Time) (changes []membershipChange) {
	wasInSet := false
	for i := range entries {
		isInSet := entries[i].IsAdverse()
		if i == len(entries)-1 {
			// A node would not read such a long history.
			isInSet = statuslog.HistoryLength(entries) > statuslog.MaxHistory ||
				!staysValid(entries, now) || (entries[i].Kind == statuslog.KindSeal && hasEverBeenAdverse(entries, now))
		}

		if isInSet != wasInSet {
			changes = append(changes, membershipChange{id: id, recordedAt: uint32(entries[i].Recorded)})
		}

		wasInSet = isInSet
	}

	finalState := statuslog.Fold(entries, math.MaxInt64)
	expiresAt := finalState.Expires
	if finalState.VoidExpiryEntry != nil {
		expiresAt = finalState.VoidExpiryEntry.Expires
	}

	if wasInSet || expiresAt.IsZero() {
		return changes
	}

	return append(changes, membershipChange{
		id:         id,
		recordedAt: uint32(entries[len(entries)-1].Recorded),
		expiresAt:  uint32(min(max(expiresAt, 1), math.MaxUint32)),
	})
}

// staysValid reports whether the entries leave their subject valid now and at all later times.
func staysValid(entries []statuslog.Entry, now trust.Time) bool {
	isValidAt := func(t trust.Time) bool {
		status := statuslog.Fold(entries, t).Status
		return status == 0 || status == statuslog.StatusValid
	}

	return isValidAt(now) &&
		!slices.ContainsFunc(
			entries,
			func(e statuslog.Entry) bool { return e.Effective > now && !isValidAt(e.Effective) },
		)
}

// hasEverBeenAdverse reports whether a seal has ever had an adverse status that was not corrected
// as a mistake. Files sealed during that time fail even after the seal is reinstated.
func hasEverBeenAdverse(entries []statuslog.Entry, now trust.Time) bool {
	return slices.ContainsFunc(statuslog.UncorrectedEntries(entries, now), func(e statuslog.Entry) bool {
		return !e.Void && e.IsAdverse()
	})
}
