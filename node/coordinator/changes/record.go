package changes

import (
	"encoding/json"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

const (
	day = 24 * 3600
	// recentPeriod is how long a warning counts as recent, and so needs attention.
	recentPeriod = 7 * day

	maxHistoryBytes    = 4 << 20 // per member, as JSON; a new authority takes about 1.5 KiB
	maxWarningsPerKind = 20      // per member
)

// warningKinds lists the kinds of warning, most severe first.
var warningKinds = []api.WarningKind{
	api.WarnForeignName,
	api.WarnBackdated,
	api.WarnClosedKey,
	api.WarnRevocations,
	api.WarnUnexamined,
}

// A memberRecord is what the node has found out about one member, and how far it has read. One file
// holds both, so a crash only repeats work. A Watcher keeps only the record's summary in memory.
type memberRecord struct {
	// Epoch, List and Digest identify the last trust list that was examined. Epoch is 0 if there
	// is none.
	Epoch  uint64            `json:"epoch"`
	List   uint64            `json:"list"`
	Digest trust.Digest      `json:"digest,omitzero"`
	Log    revocationCounter `json:"log"`

	History  []api.HistoryEntry  `json:"history"` // oldest first
	Dropped  uint64              `json:"dropped"`
	Warnings []api.ChangeWarning `json:"warnings"` // oldest first

	// These are used only in a summary.
	isOnDisk       bool               // the member's file has the earlier history
	unsavedEntries []api.HistoryEntry // whole entries that the file does not have yet, oldest first
}

// summary returns a copy of r whose history has only what the overview of all members shows.
func (r *memberRecord) summary() *memberRecord {
	s := r.clone()
	s.History = nil
	for _, e := range r.History[max(0, len(r.History)-overviewEntriesPerMember):] {
		s.History = append(s.History, truncateEntry(e))
	}

	return s
}

// addUnsavedEntry adds an entry to a summary.
func (r *memberRecord) addUnsavedEntry(e api.HistoryEntry) {
	r.unsavedEntries = append(r.unsavedEntries, e)
	r.History = append(r.History, truncateEntry(e))
	r.History = r.History[max(0, len(r.History)-overviewEntriesPerMember):]
}

// isBefore reports whether the given trust list is later than the last one that r covers.
func (r *memberRecord) isBefore(epoch, listNumber uint64) bool {
	return epoch > r.Epoch || (epoch == r.Epoch && listNumber > r.List)
}

func (r *memberRecord) clone() *memberRecord {
	c := *r
	c.History = slices.Clone(r.History)
	c.unsavedEntries = slices.Clone(r.unsavedEntries)
	c.Warnings = slices.Clone(r.Warnings)
	c.Log.Days = slices.Clone(r.Log.Days)
	c.Log.FirstLoads = r.Log.FirstLoads.clone()
	return &c
}

// addHistoryEntry appends an entry to a whole record, and drops the oldest ones that no longer fit.
// Their warnings stay.
func (r *memberRecord) addHistoryEntry(e api.HistoryEntry) {
	r.History = append(r.History, e)
	size := 0
	for i, e := range slices.Backward(r.History) {
		size += jsonSize(e)
		if size > maxHistoryBytes {
			r.History = slices.Delete(r.History, 0, i+1)
			r.Dropped = r.Dropped + uint64(i+1)
			return
		}
	}
}

func jsonSize(v any) int {
	raw, _ := json.Marshal(v) // saving the record reports an error

	return len(raw)
}

// addWarning stores w. If the limit for its kind has been reached, the oldest warning is dropped,
// unless it is still recent. In that case w replaces the newest warning and includes it in its
// count. A flood of warnings can therefore neither push out earlier warnings nor hide a later one.
func (r *memberRecord) addWarning(w api.ChangeWarning) {
	var sameKindIndexes []int
	for i := range r.Warnings {
		if r.Warnings[i].Kind == w.Kind {
			sameKindIndexes = append(sameKindIndexes, i)
		}
	}

	if len(sameKindIndexes) >= maxWarningsPerKind {
		evictIndex := sameKindIndexes[0]
		if isRecent(r.Warnings[evictIndex], w.Time) {
			evictIndex = sameKindIndexes[len(sameKindIndexes)-1]
			w.More += 1 + r.Warnings[evictIndex].More
		}

		r.Warnings = slices.Delete(r.Warnings, evictIndex, evictIndex+1)
	}

	r.Warnings = append(r.Warnings, w)
}

func isRecent(w api.ChangeWarning, now trust.Time) bool { return now < w.Time+recentPeriod }
