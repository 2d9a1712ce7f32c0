package model_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// In these tests, the table of 56 rows may have 20 adverse changes and 14 deletions a day. Each authority may
// have 20 adverse changes and 2 deletions.

// sumEvents returns the number of all authorities' events with a status.
func (w *storeWorld) sumEvents(status statuslog.Status) (sum int) {
	for a := range storeAuthorityCount {
		sum += w.countEvents(a, status)
	}

	return sum
}

// setStatusEverywhere changes five licences of each authority.
func (w *storeWorld) setStatusEverywhere(status string) {
	w.sleep(time.Second)
	for a := range storeAuthorityCount {
		w.setStatus(status, a, 1, 2, 3, 4, 5)
	}
}

func (w *storeWorld) assertCounts(upToDate, waiting int) {
	w.t.Helper()
	want := connector.StoreCounts{UpToDate: upToDate, Waiting: waiting}
	if got := w.outcome.Store.StoreCounts; w.passErr != nil || got != want {
		w.t.Fatalf("RunPass() = %+v, %v, want %+v; the connector's log:\n%s", got, w.passErr, want, w.logText())
	}
}

func (w *storeWorld) confirmAll() {
	for a := range storeAuthorityCount {
		w.confirm(a)
	}
}

func TestStoreLimitsFaultyUpdate(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.runOnce()
		w.setStatusEverywhere("revoked")
		for range 2 { // a restart does not renew the budget
			w.runOnce()
			w.assertCounts(4, 4)
			if got := w.sumEvents(statuslog.StatusRevoked); got != 20 {
				t.Fatalf("revocations = %d, want 20", got)
			}
		}

		for a := range storeAuthorityCount {
			w.assertResult("valid", a, 0)
			if w.authorityOutcome(a).Hold != nil {
				w.assertResult("indeterminate", a, 1, 5)
			}
		}

		w.confirmAll()
		w.runOnce()
		w.assertCounts(storeAuthorityCount, 0)

		w.setStatus("revoked", 0, 0) // the confirmation has reset the table's budget
		w.runOnce()
		w.assertResult("invalid", 0, 0, 1)
	})
}

func TestStoreLimitsReinstatements(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.cfg.DailyChangeLimit = 40
		w.runOnce()
		w.setStatusEverywhere("suspended")
		w.runOnce()
		w.assertCounts(storeAuthorityCount, 0)

		w.cfg.DailyChangeLimit = 0
		w.setStatusEverywhere("valid")
		w.runOnce()
		w.assertCounts(4, 4)
	})
}

func TestStoreBadRowsLeaveBudgetToOthers(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.addRows(1, licencesPerAuthority, 24)
		w.runOnce()
		w.setStatus("gibberish", 1, 1, 2, 3, 4, 5, 7, 8, 9, 10, 11)
		w.setStatus("gibberish", 2, 1, 2, 3, 4, 5)
		w.setStatus("gibberish", 3, 1, 2, 3, 4, 5)
		w.runOnce()
		w.setStatus("revoked", 0, 1)
		w.runOnce()
		w.assertResult("invalid", 0, 1)
	})
}

func TestStoreServiceNoticesConfirmation(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.setStatus("", 1, 1, 2, 3)
		w.waitForComparison()
		w.sleep(5 * time.Second)
		defer w.closeGate(&w.comparisonGate)()

		w.assertState(connector.StateWaiting, 1)
		reconciles := func() int { return w.requestCounts[w.code(1)] }
		if got := w.countDuring(30*time.Second, reconciles); got > 1 {
			t.Errorf("requests of a held authority in 30 s = %d, want at most that of a comparison", got)
		}

		w.confirm(1)
		w.sleep(3 * time.Second)
		w.assertState(connector.StateUpToDate, 1)
		w.assertResult("indeterminate", 1, 1)
	})
}

func TestStoreLosesRows(t *testing.T) {
	for name, test := range map[string]struct {
		lossByAuthority    []int
		limit, wantWaiting int
	}{
		"a few deletions":                         {[]int{2, 2, 2, 2, 2, 2, 2}, 0, 0},
		"a truncation that costs everybody two":   {[]int{2, 2, 2, 2, 2, 2, 2, 2}, 0, 8},
		"a truncation that spares one authority":  {[]int{2, 2, 2, 2, 2, 2, 2}, 10, 7},
		"a deep truncation that costs one little": {[]int{5, 5, 5, 5, 5, 5, 5, 1}, 0, 8},
		"three authorities lose all, another one": {[]int{7, 7, 7, 1}, 0, 3},
	} {
		t.Run(name, func(t *testing.T) {
			inStore(t, func(w *storeWorld) {
				w.cfg.DailyChangeLimit = test.limit
				w.runOnce()
				w.rows = slices.DeleteFunc(w.rows, func(r *storeRow) bool {
					return r.authority < len(test.lossByAuthority) && r.serial < test.lossByAuthority[r.authority]
				})

				w.runOnce()
				w.assertCounts(storeAuthorityCount-test.wantWaiting, test.wantWaiting)
			})
		})
	}
}

// With a wrong mapping, each authority's few revocations would pass, and could not be taken back.
func TestStoreHoldsMostlyAdverseFirstLoad(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		for a := 1; a < storeAuthorityCount; a++ {
			w.setStatus("revoked", a, 1, 2, 3, 4, 5)
		}

		w.runOnce()
		w.assertCounts(1, storeAuthorityCount-1)
		if got := w.sumEvents(statuslog.StatusRevoked); got != 0 {
			t.Errorf("revocations before the confirmation = %d, want 0", got)
		}

		w.confirmAll()
		w.runOnce()
		w.assertCounts(storeAuthorityCount, 0)
		w.assertResult("invalid", 1, 1)
	})
}

// Each authority has few enough words to quote them, but the column as a whole holds names.
func TestStoreQuotesNoWordsOfWrongColumn(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		for i, r := range w.rows {
			r.status = fmt.Sprint("张", i)
		}

		w.runOnce()
		text := fmt.Sprint(w.passErr, w.outcome.Store, w.logText())
		if w.passErr == nil || strings.Contains(text, "张") {
			t.Errorf("RunPass() = %s, want an error without any name", text)
		}
	})
}

func TestStoreKeepsUnchangedReport(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		path := filepath.Join(connector.AuthorityDir(w.dir, w.code(1)), connector.ReportFile)
		w.runOnce()
		before := must(os.Stat(path))
		w.runOnce()
		if !os.SameFile(before, must(os.Stat(path))) {
			t.Error("an unchanged report was replaced")
		}

		w.setStatus("gibberish", 1, 1)
		w.runOnce()
		if report := string(must(os.ReadFile(path))); !strings.Contains(report, "unknown-status") {
			t.Errorf("report = %q, want the bad row", report)
		}
	})
}

func TestStoreDryRunSendsNothing(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.setStatus("revoked", 1, 1)
		w.setStatus("revoked", 2, 1)
		w.cfg.DryRun = true
		w.runOnce()
		if got := w.outcome.Statuses["revoked"]; got != 2 {
			t.Errorf("revocations in the dry run = %d, want 2", got)
		}

		if len(w.events)+len(w.heartbeats) > 0 {
			t.Errorf("the dry run has sent %v and %v", w.events, w.heartbeats)
		}
	})
}

func TestStoreReportsProgressOfFirstLoad(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		var last [2]uint64
		w.cfg.Progress.OnSend = func(done, total uint64) { last = [2]uint64{done, total} }
		w.runOnce()
		if want := uint64(len(w.rows)); last != [2]uint64{want, want} {
			t.Errorf("last progress = %v, want all %d rows", last, want)
		}
	})
}
