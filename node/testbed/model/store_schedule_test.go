package model_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// closeGate closes a gate, and returns the function that opens it.
func (w *storeWorld) closeGate(g *gate) (open func()) {
	closed := make(gate)
	w.change(func() { *g = closed })
	return func() {
		w.change(func() {
			*g = nil
			close(closed)
		})
	}
}

// countEvents returns the number of an authority's events with a status.
func (w *storeWorld) countEvents(authority int, status statuslog.Status) (count int) {
	w.change(func() {
		for _, e := range w.events[w.code(authority)] {
			if e.Status == status {
				count++
			}
		}
	})

	return count
}

func (w *storeWorld) lastHeartbeatTime(authority int) (last trust.Time) {
	w.change(func() {
		heartbeats := w.heartbeats[w.code(authority)]
		last = heartbeats[len(heartbeats)-1].Time
	})

	return last
}

// countDuring returns how much a count grows while time passes.
func (w *storeWorld) countDuring(d time.Duration, count func() int) (growth int) {
	w.change(func() { growth = -count() })
	w.sleep(d)
	w.change(func() { growth += count() })
	return growth
}

func (w *storeWorld) countComparisonsDuring(d time.Duration) int {
	return w.countDuring(d, func() int { return len(w.comparisonStarts) })
}

// The first condition for an honest heartbeat. A comparison has read a suspended row. Then the licence is
// reinstated, and a poll reads that event from the log. The comparison must not take its row for a change.
func TestStoreSendsNothingFromRowsOlderThanTheLog(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.setStatus("suspended", 1, 2)
		w.startAndLoad()
		finishComparison := w.closeGate(&w.comparisonGate)
		w.waitForComparison()

		w.change(func() { w.isDatabaseDown = true }) // polls still read the logs
		w.setStatus("valid", 1, 2)
		w.stateAsOfficer("valid", 1, 2)
		w.sleep(5 * time.Second)
		finishComparison()
		w.sleep(5 * time.Second)
		w.change(func() { w.isDatabaseDown = false })
		w.sleep(5 * time.Second)

		if got := w.countEvents(1, statuslog.StatusSuspended); got != 1 {
			t.Errorf("suspensions = %d, want 1", got)
		}

		w.assertResult("valid", 1, 2)
	})
}

// The second condition. A slow comparison has rows that polls have since replaced, so those polls are repeated.
func TestStoreRepeatsPollsAfterComparison(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.setStatus("suspended", 1, 2)
		w.startAndLoad()
		finishComparison := w.closeGate(&w.comparisonGate)
		w.waitForComparison()

		w.setStatus("valid", 1, 2)
		w.sleep(2 * time.Minute) // polls no longer return that row
		w.assertResult("valid", 1, 2)
		finishComparison()
		w.sleep(10 * time.Second)

		w.assertResult("valid", 1, 2)
		if got := w.countEvents(1, statuslog.StatusSuspended); got != 1 {
			t.Errorf("suspensions = %d, want 1", got)
		}
	})
}

// A slow comparison has read a valid row. A poll then finds a different status, which ends before the next poll.
// If the comparison's row replaced that status, the reinstatement would look like a restored database.
func TestStoreLiftsStatusThatBeganDuringComparison(t *testing.T) {
	for _, status := range []string{"suspended", "gibberish"} {
		t.Run(status, func(t *testing.T) {
			inStore(t, func(w *storeWorld) {
				w.startAndLoad()
				finishComparison := w.closeGate(&w.comparisonGate)
				w.waitForComparison()
				w.setStatus(status, 1, 2)
				w.sleep(5 * time.Second)

				w.change(func() { w.isDatabaseDown = true }) // polls fail, but the comparison has its rows
				w.setStatus("valid", 1, 2)
				finishComparison()
				w.sleep(5 * time.Second)
				w.change(func() { w.isDatabaseDown = false })
				w.sleep(10 * time.Second)

				w.assertResult("valid", 1, 2)
			})
		})
	}
}

// The third condition. An authority that has missed a comparison must not vouch for its time, although its
// polls go on.
func TestStoreHeartbeatStatesOwnLastComparison(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		firstTime := w.lastHeartbeatTime(1)
		w.change(func() { w.failingAuthorities[w.code(1)] = true })
		secondStart := w.waitForComparison()
		defer w.closeGate(&w.comparisonGate)()

		w.sleep(3 * time.Second)
		w.change(func() { clear(w.failingAuthorities) })
		w.setStatus("revoked", 1, 2)
		w.sleep(10 * time.Second)

		w.assertResult("invalid", 1, 2)
		if got := w.lastHeartbeatTime(1); got != firstTime {
			t.Errorf("heartbeat of the authority that missed a comparison = %s, want %s", got, firstTime)
		}

		if got, want := w.lastHeartbeatTime(2), trust.TimeOf(secondStart); got != want {
			t.Errorf("heartbeat of another authority = %s, want the start of the comparison, %s", got, want)
		}
	})
}

// The third condition also covers the generation. A comparison that began in an earlier one earns no heartbeat.
func TestStoreHeartbeatStatesGenerationOfItsComparison(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		finishComparison := w.closeGate(&w.comparisonGate)
		start := trust.TimeOf(w.waitForComparison())
		w.setInterval(1, 0)
		w.setInterval(1, storeInterval) // a new generation begins
		w.sleep(5 * time.Second)
		finishComparison()
		w.change(func() { w.comparisonTime = 10 * time.Second })
		w.sleep(time.Minute)

		w.assertResult("valid", 1, 0)
		w.change(func() {
			statesStart := func(h statuslog.Heartbeat) bool { return h.Time == start }
			if slices.ContainsFunc(w.heartbeats[w.code(1)], statesStart) {
				t.Error("the comparison from the earlier generation has earned a heartbeat")
			}
		})
	})
}

// A comparison that finds a status without a new time of change sends it, even if polls have reached the
// authority meanwhile.
func TestStoreComparisonFindsSilentChange(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.change(func() { w.row(licenceRef{1, 2}).status = "revoked" })
		w.sleep(10 * time.Second)
		w.assertResult("valid", 1, 2)
		w.waitForComparison()
		w.sleep(5 * time.Second)
		w.assertResult("invalid", 1, 2)
	})
}

// More authorities than there are workers are stuck in their first loads, for longer than the interval.
func TestStoreFirstLoadsDoNotDelayOthers(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		allProfiles := w.profiles
		w.profiles = allProfiles[:2]
		w.startAndLoad()

		slowLink := make(gate)
		w.slowDownFirstLoads(slowLink)
		w.change(func() { w.profiles = allProfiles })
		for range 6 {
			w.sleep(storeInterval / 4)
			w.assertResult("valid", 0, 0)
		}

		w.assertState(connector.StateLoading, 2, 7)
		w.setStatus("revoked", 1, 2)
		w.sleep(5 * time.Second)
		w.assertResult("invalid", 1, 2)

		close(slowLink)
		w.sleep(time.Minute)
		w.assertState(connector.StateUpToDate, 2, 7)
		w.assertResult("valid", 7, 0, fileSerial)
	})
}

// An authority is stuck in a request while its table changes. It catches up from its own cursor.
func TestStoreBusyAuthorityJoinsLaterPoll(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.cfg.CompareInterval = time.Hour
		for a := range storeAuthorityCount {
			w.setInterval(a, 8*time.Hour)
		}

		w.change(func() { w.comparisonTime = 20 * time.Second })
		w.start()
		w.sleep(30 * time.Second)
		slowLink := make(gate)
		w.change(func() { w.sendGates[w.code(1)] = slowLink })
		w.setStatus("revoked", 1, 2)
		w.sleep(5 * time.Second)
		w.setStatus("revoked", 1, 3)
		w.sleep(2 * time.Minute)

		w.setStatus("revoked", 2, 2)
		w.sleep(5 * time.Second)
		w.assertResult("invalid", 2, 2)
		close(slowLink)
		w.sleep(5 * time.Second)
		w.assertResult("invalid", 1, 2, 3)
		if got := w.comparisonCount(); got != 1 {
			t.Errorf("comparisons = %d, want only the first", got)
		}
	})
}

// An outage of the node interrupts many first loads, which polls then resume.
func TestStoreResumedFirstLoadsDoNotDelayOthers(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		allProfiles := w.profiles
		w.profiles = allProfiles[:2]
		w.startAndLoad()
		w.change(func() { w.profiles = allProfiles })
		brokenLink := make(gate)
		w.slowDownFirstLoads(brokenLink)
		w.waitForComparison()
		w.sleep(5 * time.Second)

		w.change(func() { w.isNodeDown = true })
		close(brokenLink)
		w.sleep(5 * time.Second)
		w.assertState(connector.StateFailing, 2, 7)
		w.slowDownFirstLoads(make(gate))
		w.change(func() { w.isNodeDown = false })
		w.sleep(5 * time.Second)

		w.setStatus("revoked", 1, 2)
		w.sleep(5 * time.Second)
		w.assertResult("invalid", 1, 2)
	})
}

// The licences of an authority that changes its connector are valid already, and need its next heartbeat.
func TestStoreTakeoverDoesNotWaitForFirstLoads(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		allProfiles := w.profiles
		w.profiles = allProfiles[1:2]
		w.runOnce()
		w.dir = filepath.Join(w.dir, "second connector")

		w.profiles = slices.Delete(slices.Clone(allProfiles), 1, 2)
		w.slowDownFirstLoads(make(gate))
		w.startAndLoad()
		w.change(func() { w.profiles = allProfiles })
		w.sleep(storeInterval / 2)
		w.assertState(connector.StateWaiting, 1)

		w.confirm(1)
		w.sleep(storeInterval)
		w.assertState(connector.StateLoading, 2, 7)
		w.assertResult("valid", 1, 0)
		w.setStatus("revoked", 1, 2)
		w.sleep(5 * time.Second)
		w.assertResult("invalid", 1, 2)
	})
}

// slowDownFirstLoads makes the batches of all authorities but the first two wait at a gate.
func (w *storeWorld) slowDownFirstLoads(g gate) {
	w.change(func() {
		for a := 2; a < storeAuthorityCount; a++ {
			w.sendGates[w.code(a)] = g
		}
	})
}

func TestStoreRetriesAfterOutageOfNode(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		defer w.closeGate(&w.comparisonGate)()

		w.change(func() { w.isNodeDown = true })
		w.setStatus("revoked", 1, 2)
		w.sleep(20 * time.Second)
		w.assertState(connector.StateFailing, 1)
		w.change(func() { w.isNodeDown = false })
		w.sleep(3 * time.Second)
		w.assertResult("invalid", 1, 2)
		w.assertState(connector.StateUpToDate, 0, 1, 7)
	})
}

func TestStoreRefusedTokenHarmsOnlyItsAuthority(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.change(func() { w.refusedTokens[w.token(1)] = true })
		w.sleep(storeInterval + time.Minute)
		w.assertResult("indeterminate", 1, 0)
		w.assertResult("valid", 2, 0)
		w.assertState(connector.StateFailing, 1)

		if got := w.countDuring(time.Minute, func() int { return w.requestCounts[w.code(1)] }); got > 2 {
			t.Errorf("requests with the refused token in a minute = %d, want one for each comparison", got)
		}

		if got := strings.Count(w.logText(), "authority="+w.code(1)); got != 1 {
			t.Errorf("the log names the authority %d times, want once:\n%s", got, w.logText())
		}

		w.change(func() { clear(w.refusedTokens) })
		w.waitForComparison()
		w.sleep(5 * time.Second)
		w.assertResult("valid", 1, 0)
	})
}

// The operator removes the old token just after copying the new profile, before any comparison has read it.
func TestStoreRotatesToken(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.change(func() {
			w.profiles = append(w.profiles, connector.Profile{Name: "new.profile", Token: w.token(1) + "-2028"})
			w.refusedTokens[w.token(1)] = true
		})

		w.setStatus("revoked", 1, 2)
		w.sleep(20 * time.Second)
		w.assertResult("invalid", 1, 2)
		w.assertState(connector.StateUpToDate, 1)
	})
}

func TestStoreRemovedProfileSendsNothing(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.change(func() { w.profiles = w.profiles[1:] })
		w.waitForComparison()
		w.setStatus("revoked", 0, 2)
		w.sleep(storeInterval)

		w.assertResult("indeterminate", 0, 0, 2)
		want := []connector.StrayCount{
			{Authority: w.code(0), Rows: licencesPerAuthority, Valid: licencesPerAuthority - 1},
		}
		w.change(func() {
			if got := w.outcome.Store.Strays; !slices.Equal(got, want) {
				t.Errorf("strays = %+v, want %+v", got, want)
			}
		})
	})
}

// A quiet store costs one short poll a second, whatever the age of each authority's last change.
func TestQuietStoreIsCheap(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.setStatus("suspended", 1, 2)
		w.sleep(time.Hour / 30)
		changedAt := w.row(licenceRef{1, 2}).changedAt
		w.startAndLoad()

		logReads := w.countDuring(time.Minute, func() int { return w.requestCounts["/v1/authority/batches"] })
		if logReads < 200 || logReads > 240 {
			t.Errorf("reads of the log in a minute = %d, want four for each poll", logReads)
		}

		w.change(func() {
			if oldest := slices.MinFunc(w.pollStarts, time.Time.Compare); !oldest.After(changedAt) {
				t.Errorf("a poll started at %s, want after the table's last change at %s", oldest, changedAt)
			}

			if got := w.requestCounts["/v1/subject-keys"]; got > 4 {
				t.Errorf("reads of the subject keys = %d, want at most one for each worker", got)
			}
		})
	})
}

// Comparisons take 2 s, so they are two minutes apart, or 8 s if the whole table is waiting for a repair.
func TestStoreComparesSoonerByShareOfHeldRows(t *testing.T) {
	for name, test := range map[string]struct{ heldCount, atLeast, atMost int }{
		"nobody is held":           {0, 1, 2},
		"one small authority":      {1, 1, 2},
		"all authorities are held": {storeAuthorityCount, 20, 26},
	} {
		t.Run(name, func(t *testing.T) {
			inStore(t, func(w *storeWorld) {
				w.addRows(storeAuthorityCount-1, licencesPerAuthority, 40)
				w.startAndLoad()
				w.change(func() {
					w.rows = slices.DeleteFunc(w.rows, func(r *storeRow) bool { return r.authority < test.heldCount })
				})

				w.waitForComparison()
				if got := w.countComparisonsDuring(4 * time.Minute); got < test.atLeast || got > test.atMost {
					t.Errorf("comparisons in four minutes = %d, want %d to %d", got, test.atLeast, test.atMost)
				}
			})
		})
	}
}

func TestStoreWithoutIncrementalReadsComparesContinuously(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.isExport = true
		w.startAndLoad()
		w.setStatus("revoked", 1, 2)
		w.sleep(8 * time.Second)
		w.assertResult("invalid", 1, 2)
		if got := w.countComparisonsDuring(time.Minute); got > 15 {
			t.Errorf("comparisons of 2 s in a minute = %d, want them to take at most half the time", got)
		}
	})
}

func TestStoreSurvivesOutageOfDatabase(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.startAndLoad()
		w.change(func() { w.isDatabaseDown = true })
		if got := w.countComparisonsDuring(storeInterval + time.Minute); got > 5 {
			t.Errorf("comparisons during the outage = %d, want four for each interval", got)
		}

		w.assertResult("indeterminate", 1, 0)
		if got := strings.Count(w.logText(), "the database is down"); got != 1 {
			t.Errorf("the log has the error %d times, want once:\n%s", got, w.logText())
		}

		w.change(func() { w.isDatabaseDown = false })
		w.sleep(10 * time.Second)
		w.assertResult("valid", 1, 0)
		w.assertState(connector.StateUpToDate, 0, 7)
	})
}

func TestStoreServiceEndsOnlyIfEveryAuthorityFails(t *testing.T) {
	faults := map[string]func(w *storeWorld, authority int){
		"publish its token":     func(w *storeWorld, a int) { w.refusedTokens[w.token(a)] = true },
		"no heartbeat interval": func(w *storeWorld, a int) { w.setInterval(a, 0) },
		"unmapped status words": func(w *storeWorld, a int) { w.setStatus("gibberish", a, 1) },
	}
	for message, cause := range faults {
		for _, failingCount := range []int{storeAuthorityCount - 1, storeAuthorityCount} {
			inStore(t, func(w *storeWorld) {
				w.setStatus("revoked", 0, 2)
				for a := range failingCount {
					cause(w, a)
				}

				w.startAndLoad()
				w.stop()
				hasEnded := w.runErr != nil && strings.Contains(w.runErr.Error(), message)
				if hasEnded != (failingCount == storeAuthorityCount) {
					t.Errorf("Run() with %d authorities that fail with %q = %v", failingCount, message, w.runErr)
				}

				if !hasEnded && w.outcome.Store.Failing != failingCount {
					t.Errorf("authorities that fail with %q = %d, want %d",
						message, w.outcome.Store.Failing, failingCount)
				}

				wantsRevocation := message == "no heartbeat interval"
				if got := w.countEvents(0, statuslog.StatusRevoked); (got == 1) != wantsRevocation {
					t.Errorf("revocations of an authority that fails with %q = %d", message, got)
				}
			})
		}
	}
}
