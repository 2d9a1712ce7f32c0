package changes

import (
	"encoding/json"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

const (
	day = 24 * 3600
	// recent is how long a warning counts as due.
	recent = 7 * day

	maxHistoryBytes = 4 << 20 // of one member, as JSON; a new authority takes about 1.5 KiB
	maxOfKind       = 20      // warnings of one member
)

// kinds are the kinds of warning, the worst first.
var kinds = []api.WarningKind{
	api.WarnForeignName,
	api.WarnBackdated,
	api.WarnClosedKey,
	api.WarnRevocations,
	api.WarnUnexamined,
}

// A record is what the node has found out about one member, and how far it has read. One file holds
// both, so a crash only repeats work.
type record struct {
	Epoch  uint64       `json:"epoch"` // with List and Digest, the last trust list that was examined; 0: none
	List   uint64       `json:"list"`
	Digest trust.Digest `json:"digest,omitzero"`
	Log    logCount     `json:"log"`

	History  []api.HistoryEntry  `json:"history"` // oldest first
	Dropped  uint64              `json:"dropped"`
	Warnings []api.ChangeWarning `json:"warnings"` // oldest first
}

func (r *record) clone() *record {
	c := *r
	c.History = slices.Clone(r.History)
	c.Warnings = slices.Clone(r.Warnings)
	c.Log.Days = slices.Clone(r.Log.Days)
	return &c
}

// add appends an entry, and drops the oldest ones that no longer fit. Their warnings stay.
func (r *record) add(e api.HistoryEntry) {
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

// warn stores w. If its kind has no room, the oldest warning goes, unless that is recent. Then w
// replaces the newest and counts it. So a flood can neither push out the warnings before it, nor
// keep a later one from being due.
func (r *record) warn(w api.ChangeWarning) {
	var same []int
	for i := range r.Warnings {
		if r.Warnings[i].Kind == w.Kind {
			same = append(same, i)
		}
	}

	if len(same) >= maxOfKind {
		at := same[0]
		if isRecent(r.Warnings[at], w.Time) {
			at = same[len(same)-1]
			w.More += 1 + r.Warnings[at].More
		}

		r.Warnings = slices.Delete(r.Warnings, at, at+1)
	}

	r.Warnings = append(r.Warnings, w)
}

func isRecent(w api.ChangeWarning, now trust.Time) bool { return now < w.Time+recent }
