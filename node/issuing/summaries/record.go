package summaries

import (
	"maps"
	"slices"
	"time"
	"unique"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A record is what a node keeps of an api.SourceSummary. A node may hold 10,000, so it has neither
// maps nor copies of the names.
type record struct {
	Source string
	// UnixMilli is when a node took the summary. Two summaries may arrive within a second.
	UnixMilli  int64
	Problems   []namedCount `json:",omitzero"`
	Types      []namedCount `json:",omitzero"`
	OtherTypes int32        `json:",omitzero"`
	Held       int32        `json:",omitzero"`
	Store      name         `json:",omitzero"`
	Strays     int32        `json:",omitzero"`

	// These cache a comparison with the trust list. Service.mu guards them.
	listVersion   uint32
	ungrantedBits uint64 // bit i is set if Types[i] is not granted
}

type namedCount struct {
	Name  name
	Count int32
}

// A name is a type code, the name of a problem or that of a store, which all records share.
type name struct{ unique.Handle[string] }

// MarshalText implements encoding.TextMarshaler.
func (n name) MarshalText() ([]byte, error) { return []byte(n.Value()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *name) UnmarshalText(text []byte) error {
	n.Handle = unique.Make(string(text))
	return nil
}

// newRecord needs a summary that has passed its Check.
func newRecord(summary *api.SourceSummary, receivedAt time.Time) *record {
	r := &record{
		Source:     summary.Source,
		UnixMilli:  receivedAt.UnixMilli(),
		Problems:   toNamedCounts(summary.Problems),
		Types:      toNamedCounts(summary.Types),
		OtherTypes: int32(summary.OtherTypes),
		Held:       int32(summary.Held),
		Strays:     int32(summary.Strays),
	}
	if summary.Store != "" {
		r.Store = name{unique.Make(summary.Store)}
	}

	return r
}

func toNamedCounts(countsByName map[string]int) (counts []namedCount) {
	counts = slices.Grow(counts, len(countsByName))
	for _, key := range slices.Sorted(maps.Keys(countsByName)) {
		if count := countsByName[key]; count > 0 {
			counts = append(counts, namedCount{name{unique.Make(key)}, int32(count)})
		}
	}

	return counts
}

// ReceivedAt implements reports.Report.
func (r *record) ReceivedAt() trust.Time { return trust.TimeOf(time.UnixMilli(r.UnixMilli)) }

// IsNewerThan implements reports.Report.
func (r *record) IsNewerThan(other *record) bool { return r.UnixMilli > other.UnixMilli }

// IsWellFormed implements reports.Report.
func (r *record) IsWellFormed() bool {
	isUnnamed := func(c namedCount) bool { return c.Name == name{} }
	return r != nil && !slices.ContainsFunc(r.Problems, isUnnamed) && !slices.ContainsFunc(r.Types, isUnnamed)
}
