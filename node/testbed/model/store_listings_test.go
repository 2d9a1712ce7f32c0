//go:build integration

package model_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// loadingAuthority gets largeLoad more rows in these tests, which are six batches.
const (
	loadingAuthority = 1
	largeLoad        = 5*statuslog.MaxEvents + 1000
)

func (w *storeWorld) addLargeLoad(batchTime time.Duration) {
	w.change(func() {
		w.largeBatchTime = batchTime
		w.addRows(loadingAuthority, licencesPerAuthority, licencesPerAuthority+largeLoad)
	})
}

func (w *storeWorld) listedCount() (count int) {
	w.change(func() { count, _ = w.countListings(loadingAuthority) })
	return count
}

// waitForLoadToStart returns once the first batch of the large load is in the log.
func (w *storeWorld) waitForLoadToStart() {
	w.t.Helper()
	for deadline := time.Now().Add(2 * storeInterval); w.listedCount() < 1000; w.sleep(time.Second / 10) {
		if time.Now().After(deadline) {
			w.t.Fatalf("the load has not started; the connector's log:\n%s", w.logText())
		}
	}
}

func (w *storeWorld) assertStillLoading() {
	w.t.Helper()
	if count := w.listedCount(); count >= largeLoad {
		w.t.Fatalf("%d licences are listed, so the load was over too soon for the test", count)
	}

	w.assertState(connector.StateLoading, loadingAuthority)
}

// assertListedOnce checks that the large load and the given number of other licences are listed.
func (w *storeWorld) assertListedOnce(otherCount int) {
	w.t.Helper()
	w.change(func() {
		if listed, repeated := w.countListings(loadingAuthority); listed != largeLoad+otherCount || repeated > 0 {
			w.t.Errorf("%d licences are listed, %d of them again; want %d, each once",
				listed, repeated, largeLoad+otherCount)
		}
	})

	w.assertState(connector.StateUpToDate, loadingAuthority)
}

func TestRevocationsOvertakeListings(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.addLargeLoad(1200 * time.Millisecond)
		w.waitForLoadToStart()

		w.setStatus("revoked", loadingAuthority, 1)
		w.setStatus("suspended", 2, 1)
		w.sleep(5 * time.Second)
		w.assertResult("invalid", loadingAuthority, 1)
		w.assertResult("invalid", 2, 1)
		w.assertStillLoading()

		w.sleep(time.Minute)
		w.assertListedOnce(fileSerial)
	})
}

// Every poll finds a new licence, and sends it.
func TestBusyAuthorityIsListedToo(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.addLargeLoad(1200 * time.Millisecond)
		w.waitForLoadToStart()

		const newCount = 150
		for i := range newCount {
			serial := licencesPerAuthority + largeLoad + i
			w.change(func() { w.addRows(loadingAuthority, serial, serial+1) })
			w.setStatus("valid", loadingAuthority, serial)
			w.sleep(time.Second / 3)
		}

		if count := w.listedCount(); count < largeLoad {
			t.Errorf("%d licences are listed while the table keeps changing, want at least %d", count, largeLoad)
		}

		w.sleep(5 * time.Second)
		w.assertListedOnce(fileSerial + newCount)
	})
}

// Each batch takes so long that the whole load takes longer than the heartbeat interval.
func TestHeartbeatsContinueDuringListings(t *testing.T) {
	const interval = 2 * time.Minute
	for name, isExport := range map[string]bool{"with polls": false, "without polls": true} {
		t.Run(name, func(t *testing.T) {
			inStore(t, func(w *storeWorld) {
				w.isExport = isExport
				w.setInterval(loadingAuthority, interval)
				w.startAndLoad()
				w.addLargeLoad(25 * time.Second)
				w.waitForLoadToStart()

				for deadline := time.Now().Add(10 * time.Minute); w.listedCount() < largeLoad; w.sleep(time.Second) {
					w.assertResult("valid", loadingAuthority, 0)
					if time.Now().After(deadline) {
						t.Fatalf("only %d licences are listed", w.listedCount())
					}
				}
			})
		})
	}
}

// Before positive coverage starts, an unlisted licence passes, and only its listing has its date.
func TestDueDatesPrecedeTheHeartbeat(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.change(func() {
			w.registry.changeList(func(l *list.List) {
				l.Anchors[loadingAuthority].StatusCoverage.PositiveSince = now().Add(32 * 24 * time.Hour)
			})
		})

		w.row(licenceRef{loadingAuthority, 1}).expires = time.Now().AddDate(0, 0, -1).Format(time.DateOnly)
		w.row(licenceRef{loadingAuthority, 2}).expires = time.Now().AddDate(0, 0, 30).Format(time.DateOnly)
		w.addLargeLoad(0)
		w.refusesLargeBatches = true
		w.startAndLoad()

		w.assertStillLoading()
		w.assertResult("valid", loadingAuthority, 0, 2)
		w.assertResult("invalid", loadingAuthority, 1)
		if got := w.listedCount(); got != 2 {
			t.Errorf("%d licences are listed, want the two whose dates are due", got)
		}
	})
}

func TestBusyNodeDelaysOnlyListings(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.change(func() { w.refusesLargeBatches = true })
		w.addLargeLoad(0)
		w.sleep(3 * time.Minute)
		w.setStatus("revoked", loadingAuthority, 1)
		w.sleep(5 * time.Second)
		w.assertResult("invalid", loadingAuthority, 1)
		w.assertStillLoading()

		w.change(func() { w.refusesLargeBatches = false })
		w.sleep(10 * time.Second)
		w.assertListedOnce(fileSerial)
	})
}

// The rows of the last batches change while they wait. Those licences must never have been valid.
func TestBacklogSurvivesRestartAndChanges(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.addLargeLoad(0)
		w.refusesLargeBatches = true
		w.startAndLoad()
		w.setStatus("revoked", loadingAuthority, 1)
		w.setStatus("", loadingAuthority, 2)
		w.stop()

		w.refusesLargeBatches = false
		w.runOnce()
		w.assertListedOnce(fileSerial - 2)
		w.sleep(5 * time.Second)
		w.assertResult("valid", loadingAuthority, 0, fileSerial)
		w.assertResult("invalid", loadingAuthority, 1)
		w.assertResult("indeterminate", loadingAuthority, 2)
	})
}

func TestSingleRunSendsHeartbeatsUntilAllIsListed(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.isExport = true
		w.setInterval(loadingAuthority, 2*time.Minute)
		w.addLargeLoad(25 * time.Second)

		var listedCounts []int
		w.onHeartbeat = func(heartbeat statuslog.Heartbeat) {
			if heartbeat.Authority == w.code(loadingAuthority) {
				count, _ := w.countListings(loadingAuthority)
				listedCounts = append(listedCounts, count)
			}
		}

		w.runOnce()
		w.assertListedOnce(fileSerial)
		if len(slices.Compact(listedCounts)) < 3 || listedCounts[0] != 0 {
			t.Errorf("listings at each heartbeat = %v, want none at first, and two more heartbeats", listedCounts)
		}
	})
}

// A connector that has been replaced may have rows that its successor does not have.
func TestReplacedConnectorStopsListing(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.addLargeLoad(0)
		w.refusesLargeBatches = true
		w.startAndLoad()

		nodeClient := w.newClient()
		profile := must(nodeClient.AuthorityProfile(w.t.Context(), w.token(loadingAuthority)))
		announcement := profile.NewHeartbeat(statuslog.DefaultSource, time.Now())
		announcement.Action = statuslog.AnnounceSource
		announcement.Instance = uint64(trust.TimeOf(time.Now())+1) * 1e6
		must(nodeClient.PushHeartbeat(w.t.Context(), w.token(loadingAuthority), announcement))
		w.sleep(time.Second)

		w.change(func() { w.refusesLargeBatches = false })
		w.sleep(10 * time.Second)
		w.assertState(connector.StateWaiting, loadingAuthority)
		if got := w.listedCount(); got != 0 {
			t.Errorf("%d licences are listed, want none", got)
		}
	})
}
