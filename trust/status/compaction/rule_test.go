package compaction

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// drawHistory returns one event per leaf about a credential that ends at end, or never if end is 0. A final event states that end or
// none. All others may state any date.
func drawHistory(t *rapid.T, end trust.Time) (entries []statuslog.Entry) {
	statuses := rapid.SampledFrom([]statuslog.Status{
		statuslog.StatusValid, statuslog.StatusRevoked, statuslog.StatusSuspended, statuslog.StatusTransferred, statuslog.StatusCancelled,
	})
	for position := range rapid.Uint64Range(1, 4).Draw(t, "events") {
		e := statuslog.Entry{Ref: statuslog.EventRef{Position: position}, Recorded: 10 + trust.Time(position)}
		e.Status, e.Effective = statuses.Draw(t, "status"), e.Recorded-rapid.SampledFrom([]trust.Time{0, 5}).Draw(t, "backdated")
		dates := []trust.Time{0, end}
		if !e.Status.Final() {
			dates = append(dates, 1, 50, 60, 150)
		}
		e.Expires = rapid.SampledFrom(dates).Draw(t, "expires")
		if position > 0 && rapid.Bool().Draw(t, "corrects") {
			e.Corrects = &statuslog.EventRef{Position: rapid.Uint64Range(0, position-1).Draw(t, "corrected")}
		}
		entries = append(entries, e)
	}
	return entries
}

// While a credential can still verify, no allowed choice of leaves drops a final event or changes a status other than valid.
func TestDroppingNeverImprovesAStatus(t *testing.T) {
	const cutoff = 100
	rapid.Check(t, func(t *rapid.T) {
		end := rapid.SampledFrom([]trust.Time{0, cutoff, 150}).Draw(t, "end")
		for range 20 {
			all := drawHistory(t, end)
			compacted := rapid.IntRange(1, len(all)).Draw(t, "compacted")
			for choice := 1; choice < 1<<compacted; choice++ {
				r := rule{cutoff: cutoff, end: uint64(compacted), drops: func(position uint64) bool { return choice>>position&1 == 1 }}
				if r.objection(statuslog.KindCredential, all) != "" {
					continue
				}
				kept := slices.DeleteFunc(slices.Clone(all), func(e statuslog.Entry) bool {
					if r.drops(e.Ref.Position) && e.Status.Final() {
						t.Fatalf("leaves %b may be dropped, although %d is final", choice, e.Ref.Position)
					}
					return r.drops(e.Ref.Position)
				})
				before, after := statuslog.Fold(all, cutoff), statuslog.Fold(kept, cutoff)
				if before.Status != after.Status && (before.Status != statuslog.StatusValid || after.Status != 0) {
					t.Fatalf("without leaves %b the status is %s, want %s", choice, after.Status, before.Status)
				}
				if after.Status != 0 && after.Expires != before.Expires {
					t.Fatalf("without leaves %b the log states the expiry %d, want %d", choice, after.Expires, before.Expires)
				}
			}
		}
	})
}
