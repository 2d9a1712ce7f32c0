package compare

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const oneLicence = "handle,status,expires\n0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f0f,valid,2999-01-01\n"

func compareExport(t *testing.T, store *state.Store, basis Basis, export string, exportedAt time.Time) *Differences {
	reader := snapshot.Reader{
		Source:  source.File{Content: strings.NewReader(export), ExportedAt: exportedAt},
		Zone:    trust.ChinaZone,
		TempDir: t.TempDir(),
		OnRead:  func(int, int) {},
	}
	s := reader.Read(t.Context(), time.Time{}, snapshot.SingleRouter{})
	defer s.Close()

	d := trusttest.Must(Table(t.Context(), Config{
		Parse: parse.Config{
			Authority: &remote.Authority{Shared: new(remote.Province)},
			Store:     store,
			Zone:      trust.ChinaZone,
			OnParsed:  func(int) {},
		},
		Share: s.ShareOf(""),
		Basis: basis,
	}))
	t.Cleanup(d.Rows.Close)
	return d
}

// loadOneLicence stores the row of oneLicence in a table, after calling edit. The log stays empty.
func loadOneLicence(t *testing.T, table state.Table, exportedAt time.Time, edit func(*rules.Row)) *state.Store {
	store := newStore(t)
	w := store.NewBatch()
	for group := range compareExport(t, store, Basis{}, oneLicence, exportedAt).Rows.Groups(t.Context()) {
		edit(&group[0])
		w.SetRow(table, &group[0])
	}

	trusttest.Must(0, w.Commit(false))
	return store
}

// The second comparison skips what it can, and must find the same.
func TestWhatAnUnchangedRowNeeds(t *testing.T) {
	const emptyTable = "handle,status\n"
	keep := func(*rules.Row) {}
	for _, test := range []struct {
		name   string
		table  state.Table
		edit   func(*rules.Row)
		basis  Basis
		export string
		want   string
	}{
		{"only its listing", state.TableReconciled, keep, Basis{}, oneLicence, "0 rows, 1 listings"},
		{"a dry run", state.TableReconciled, keep, Basis{IsDryRun: true}, oneLicence, "1 rows, 0 listings"},
		{"a pending row is left to its round", state.TablePending, keep, Basis{}, oneLicence, "1 rows, 0 listings"},
		{
			"a missing row has expired", state.TableReconciled,
			func(r *rules.Row) { r.IsMissing, r.ExpiresAt = true, 1 },
			Basis{}, emptyTable, "1 rows, 0 listings",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			store := loadOneLicence(t, test.table, time.Now(), test.edit)
			for range 2 {
				d := compareExport(t, store, test.basis, test.export, time.Now())
				if got := fmt.Sprintf("%d rows, %d listings", d.Rows.Len(), d.BacklogCount); got != test.want {
					t.Errorf("Table() finds %s, want %s", got, test.want)
				}
			}
		})
	}
}

// An old export has brought back a later date. A new export with the same row shows that the date is right after all.
func TestNewExportConfirmsOutdatedDate(t *testing.T) {
	yesterday := time.Now().AddDate(0, 0, -1)
	store := loadOneLicence(t, state.TableReconciled, yesterday, func(r *rules.Row) {
		r.ExpiryHighWaterMark = yesterday.Add(time.Hour).UnixMicro()
	})

	old := compareExport(t, store, Basis{}, oneLicence, yesterday)
	recent := compareExport(t, store, Basis{}, oneLicence, time.Now())
	if old.Rows.Len() != 0 || recent.Rows.Len() != 1 {
		t.Errorf("the old export changes %d rows and the new one %d, want 0 and 1", old.Rows.Len(), recent.Rows.Len())
	}
}

// An orphan whose key the log no longer has is deleted, and is not taken for a deleted row of the table.
func TestStoredOrphanIsOnlyRemoved(t *testing.T) {
	store := newStore(t)
	w := store.NewBatch()
	w.SetRow(state.TablePending, &rules.Row{Key: keyA, Status: statuslog.StatusOther, IsMissing: true, IsOrphan: true})
	w.SetRow(state.TableProblems, &rules.Row{Key: keyA, Flaw: rules.ProblemMissing})
	trusttest.Must(0, w.Commit(false))

	d := compareExport(t, store, Basis{}, "handle,status\n", time.Now())
	trusttest.Must(0, StoreDifferences(t.Context(), store, d, ignoreDrops))
	if got := pendingRows(store); d.Rows.Len() != 1 || got != nil {
		t.Errorf("the comparison finds %d rows, and leaves %q pending, want 1 and none", d.Rows.Len(), got)
	}
}
