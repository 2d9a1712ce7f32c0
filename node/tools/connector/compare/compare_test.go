package compare

import (
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/memo"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	keyA = rules.NewRowKey(statuslog.KindCredential, trust.Subject{1})
	keyB = rules.NewRowKey(statuslog.KindCredential, trust.Subject{2})
	keyC = rules.NewRowKey(statuslog.KindCredential, trust.Subject{3})
)

func newStore(t *testing.T) *state.Store {
	db := trusttest.Must(state.Open(t.TempDir()))
	t.Cleanup(func() { db.Close() })
	return trusttest.Must(db.OpenStore("", statuslog.DefaultSource))
}

func readOf(t *testing.T, store *state.Store, rows ...rules.Row) *parse.Result {
	read := &parse.Result{ReadResult: source.ReadResult{AsOf: time.Now()}, Rows: store.NewSorter()}
	t.Cleanup(read.Rows.Close)
	for _, r := range rows {
		trusttest.Must(0, read.Rows.Add(&r))
	}

	return read
}

func compareAndStore(t *testing.T, store *state.Store, basis Basis, rows ...rules.Row) {
	v := store.NewView()
	defer v.Close()

	m := memo.NewEmpty(memo.Config{Store: store, View: v, Now: trust.TimeOf(time.Now())})
	defer m.Close()

	differences := trusttest.Must(compareParsed(t.Context(), m, readOf(t, store, rows...), basis))
	defer differences.Rows.Close()

	trusttest.Must(0, StoreDifferences(t.Context(), store, differences, ignoreDrops))
}

func ignoreDrops([]*rules.Row) error { return nil }

func pendingRows(store *state.Store) (rows []string) {
	v := store.NewView()
	defer v.Close()

	for r := range v.Rows(state.TablePending) {
		if r.IsMissing {
			rows = append(rows, r.Name+" missing")
		} else {
			rows = append(rows, r.Name+" "+r.Status.String())
		}
	}

	return rows
}

// The store has a and c. The table has lost a, gained b and changed c.
func TestComparisonFindsMissingNewAndChangedRows(t *testing.T) {
	store := newStore(t)
	w := store.NewBatch()
	w.SetRow(state.TableReconciled, &rules.Row{Key: keyA, Name: "a", Status: statuslog.StatusValid})
	w.SetRow(state.TableReconciled, &rules.Row{Key: keyC, Name: "c", Status: statuslog.StatusValid})
	trusttest.Must(0, w.Commit(false))

	for range 2 { // the second comparison finds nothing new
		compareAndStore(t, store, Basis{Pass: store.Pass},
			rules.Row{Key: keyC, Name: "c", Status: statuslog.StatusRevoked},
			rules.Row{Key: keyB, Name: "b", Status: statuslog.StatusValid})
		want := []string{"a missing", "b valid", "c revoked"}
		if got := pendingRows(store); !slices.Equal(got, want) || store.Pass != 1 {
			t.Errorf("pending rows = %q in pass %d, want %q in pass 1", got, store.Pass, want)
		}
	}
}

func TestPollReportsHeldStatusThatIsTakenBack(t *testing.T) {
	store := newStore(t)
	row := rules.Row{Key: keyA, Status: statuslog.StatusRevoked, StatusChangedAt: 10, SpellingChecksum: 1}
	compareAndStore(t, store, Basis{}, row)
	row.Status = statuslog.StatusValid
	row.StatusChangedAt = 20

	var dropped []*rules.Row
	poll := Poll{Result: readOf(t, store, row)}
	trusttest.Must(StorePoll(t.Context(), store, poll, func(rows []*rules.Row) error {
		dropped = append(dropped, rows...)
		return nil
	}))

	if len(dropped) != 1 || dropped[0].Status != statuslog.StatusRevoked {
		t.Errorf("dropped rows = %+v, want the revocation", dropped)
	}
}
