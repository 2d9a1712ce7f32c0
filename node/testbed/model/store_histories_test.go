package model_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

var (
	storeSteps = flag.Int("store-steps", 120, "number of steps of TestStoreHistories")
	storeSeed  = flag.Uint64("store-seed", 1, "seed of the first history of TestStoreHistories; 0 picks one at random")
)

const (
	stepsPerStoreHistory = 40

	// The innocent authority has no fault of its own, so it must never have an outage. The others, up to
	// busyAuthorityCount, get all kinds of trouble.
	innocentAuthority  = 0
	busyAuthorityCount = 4
	bystanderSerial    = 0 // no operation touches this licence
	newcomerSerial     = 1 // this licence has no row at first
)

// TestStoreHistories runs random histories of a table with several authorities through the connector's
// service, the API, the state machine and the verdict engine. See docs/evidence/tests.md.
//
// A seed fixes the operations, but not the order in which goroutines run at the same instant.
func TestStoreHistories(t *testing.T) {
	firstSeed := cmp.Or(*storeSeed, uint64(rand.Uint32()))
	for i := 0; i*stepsPerStoreHistory < *storeSteps && !t.Failed(); i++ {
		inStore(t, func(w *storeWorld) { newStoreHistory(w, firstSeed+uint64(i)).run() })
	}
}

// A storeHistory changes a storeWorld at random, and knows which verdicts the table permits.
type storeHistory struct {
	*storeWorld
	seed   uint64
	random *rand.Rand
	steps  []string

	notValidSince  map[licenceRef]time.Time // when the row stopped saying valid, if it does not say so now
	isRevoked      map[licenceRef]bool
	addedRowCounts [busyAuthorityCount]int
}

func newStoreHistory(w *storeWorld, seed uint64) *storeHistory {
	return &storeHistory{
		storeWorld:    w,
		seed:          seed,
		random:        rand.New(rand.NewPCG(seed, 0)),
		notValidSince: map[licenceRef]time.Time{},
		isRevoked:     map[licenceRef]bool{},
	}
}

func (h *storeHistory) run() {
	h.onHeartbeat = h.checkHeartbeat
	h.isExport = h.random.IntN(8) == 0
	for a := range busyAuthorityCount {
		h.row(licenceRef{a, newcomerSerial}).status = ""
	}

	h.startAndLoad()
	operations := []func(){
		h.changeStatus, h.changeStatus, h.changeStatus, h.changeStatus, h.changeStatusSilently, h.revokeForInnocent,
		h.misfileRow, h.misfileRow, h.deleteRow, h.garbleStatus,
		h.toggleToken, h.toggleProfile, h.toggleRoute, h.confirmHolds, h.changeComparisonTime, h.awaitComparison,
		h.interruptNode, h.interruptDatabase, h.restartConnector, h.publishList, h.addManyRows,
		h.killConnector, h.killAfterMemo,
	}
	for range stepsPerStoreHistory {
		operations[h.random.IntN(len(operations))]()
		h.sleep(time.Duration(100+h.random.IntN(12_000)) * time.Millisecond)
		h.change(h.checkVerdicts)
		if h.t.Failed() {
			return
		}
	}

	h.repairAndCheck()
}

func (h *storeHistory) record(format string, args ...any) {
	h.steps = append(h.steps, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// failf must be called with mu held.
func (h *storeHistory) failf(format string, args ...any) {
	if !h.t.Failed() {
		h.t.Errorf("%s\n%s %s\n\nThe connector's log:\n%s\nTo repeat it:\n\t%s -store-seed %d -store-steps 1",
			strings.Join(h.steps, "\n"), time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...), &h.log,
			"go test ./node/testbed/model -run TestStoreHistories", h.seed)
	}
}

func (h *storeHistory) pickTroubledAuthority() int { return 1 + h.random.IntN(busyAuthorityCount-1) }

func (h *storeHistory) pickLicence(authority int) licenceRef {
	return licenceRef{authority, 1 + h.random.IntN(licencesPerAuthority-1)}
}

func (h *storeHistory) pickWord(words ...string) string { return words[h.random.IntN(len(words))] }

// writeStatus changes a row unless it is revoked. A poll finds the change only if isDated is set.
func (h *storeHistory) writeStatus(ref licenceRef, status string, isDated bool) {
	h.change(func() {
		if h.isRevoked[ref] {
			return
		}

		h.record("row %v becomes %q, dated: %t", ref, status, isDated)
		r := h.row(ref)
		r.status = status
		if isDated {
			r.changedAt = time.Now()
		}

		h.isRevoked[ref] = status == "revoked"
		if status == "valid" {
			delete(h.notValidSince, ref)
		} else if h.notValidSince[ref].IsZero() {
			h.notValidSince[ref] = time.Now()
		}
	})
}

func (h *storeHistory) changeStatus() {
	ref := h.pickLicence(h.random.IntN(busyAuthorityCount))
	h.writeStatus(ref, h.pickWord("valid", "valid", "suspended", "suspended", "revoked"), true)
}

func (h *storeHistory) changeStatusSilently() {
	h.writeStatus(h.pickLicence(h.pickTroubledAuthority()), h.pickWord("suspended", "revoked"), false)
}

func (h *storeHistory) garbleStatus() {
	h.writeStatus(h.pickLicence(h.pickTroubledAuthority()), "gibberish", true)
}

// deleteRow leaves the newcomer alone, because nobody can miss a row that has never been read.
func (h *storeHistory) deleteRow() {
	if ref := h.pickLicence(h.pickTroubledAuthority()); ref.serial != newcomerSerial {
		h.writeStatus(ref, "", false)
	}
}

// addManyRows adds so many licences at once that their listings go to the backlog.
func (h *storeHistory) addManyRows() {
	const count = 101
	authority := h.random.IntN(busyAuthorityCount)
	h.record("authority %d gets %d more rows", authority, count)
	h.change(func() {
		first := licencesPerAuthority + h.addedRowCounts[authority]
		h.addRows(authority, first, first+count)
		h.addedRowCounts[authority] += count
	})
}

// revokeForInnocent checks that nobody else's trouble delays a revocation.
func (h *storeHistory) revokeForInnocent() {
	var isLoaded bool
	h.change(func() { isLoaded = h.outcome.Store != nil && len(h.outcome.Store.Authorities) > 0 })
	if h.isExport || !isLoaded || h.authorityOutcome(innocentAuthority).State != connector.StateUpToDate {
		return
	}

	ref := h.pickLicence(innocentAuthority)
	h.writeStatus(ref, "revoked", true)
	h.sleep(5 * time.Second)
	h.change(func() {
		if h.judge(ref).Result == verdict.Valid {
			h.failf("Licence %v is valid five seconds after its revocation.", ref)
		}
	})
}

// misfileRow changes the column authority. A file is never filed under the innocent authority, whose rows
// would then be in disorder too, and the innocent authority's file stays where it is.
func (h *storeHistory) misfileRow() {
	ref := h.pickLicence(h.random.IntN(busyAuthorityCount))
	otherAuthority := h.random.IntN(busyAuthorityCount)
	if ref.serial == fileSerial {
		ref.authority = h.pickTroubledAuthority()
		otherAuthority = h.pickTroubledAuthority()
	}

	code := h.code(ref.authority)
	column := h.pickWord(code, " "+strings.ToLower(code), "", "张三", h.code(otherAuthority), h.code(otherAuthority))
	h.change(func() {
		h.record("row %v is filed under %q", ref, column)
		r := h.row(ref)
		r.column = column
		r.changedAt = time.Now()
	})
}

func (h *storeHistory) toggleToken() {
	token := h.token(h.pickTroubledAuthority())
	h.change(func() {
		h.refusedTokens[token] = !h.refusedTokens[token]
		h.record("%s is refused: %t", token, h.refusedTokens[token])
	})
}

func (h *storeHistory) toggleRoute() {
	code := h.code(h.pickTroubledAuthority())
	h.change(func() {
		h.failingAuthorities[code] = !h.failingAuthorities[code]
		h.record("the requests of %s fail: %t", code, h.failingAuthorities[code])
	})
}

func (h *storeHistory) toggleProfile() {
	p := &h.profiles[h.pickTroubledAuthority()]
	h.change(func() {
		if p.Err == nil {
			p.Err = fmt.Errorf("%s is unreadable", p.Name)
		} else {
			p.Err = nil
		}

		h.record("the error of %s is %v", p.Name, p.Err)
	})
}

func (h *storeHistory) confirmHolds() {
	h.record("a person confirms all holds")
	h.change(func() {
		for a := range busyAuthorityCount {
			h.confirm(a)
		}
	})
}

func (h *storeHistory) changeComparisonTime() {
	duration := []time.Duration{time.Second / 10, 3 * time.Second, 20 * time.Second, 70 * time.Second}[h.random.IntN(4)]
	h.record("a comparison takes %s", duration)
	h.change(func() { h.comparisonTime = duration })
}

// awaitComparison makes the next steps overlap a comparison.
func (h *storeHistory) awaitComparison() {
	h.record("a comparison began at %s", h.waitForComparison().Format("15:04:05"))
}

func (h *storeHistory) interruptNode() { h.interrupt("the node", &h.isNodeDown) }

func (h *storeHistory) interruptDatabase() { h.interrupt("the database", &h.isDatabaseDown) }

// interrupt causes a short outage. Like systemd, it restarts a connector whose first pass has failed.
func (h *storeHistory) interrupt(name string, isDown *bool) {
	h.record("%s is down for 15 s", name)
	h.change(func() { *isDown = true })
	h.sleep(15 * time.Second)

	var hasStopped bool
	h.change(func() {
		*isDown = false
		hasStopped = h.runErr != nil
	})

	if hasStopped {
		h.restartConnector()
	}
}

// restartConnector waits for the first comparison, because a service that is restarted all the time has an
// outage by its operator's fault.
func (h *storeHistory) restartConnector() {
	h.record("the connector restarts")
	h.stop()
	h.startAgain()
}

func (h *storeHistory) startAgain() {
	h.outcome = connector.PassOutcome{}
	h.start()
	h.sleep(h.comparisonTime + 3*time.Second)
}

// killConnector restarts the connector from a copy of its files as it runs, which misses the last unsynced writes.
func (h *storeHistory) killConnector() {
	h.record("the connector is killed")
	image := h.dir + "-image"
	h.change(func() { check(os.CopyFS(image, os.DirFS(h.dir))) })
	h.stop()
	check(os.RemoveAll(h.dir))
	check(os.Rename(image, h.dir))
	h.startAgain()
}

// killAfterMemo stops the connector when a comparison has stored its memo, but not the changes that it has found.
func (h *storeHistory) killAfterMemo() {
	h.changeStatusSilently()
	h.waitForComparison()
	h.record("the connector stops between a memo and its result")
	h.change(func() { h.onCompared = h.cancelService })
	h.sleep(h.comparisonTime + time.Second)
	h.stop()
	h.change(func() {
		h.onCompared = nil
		h.runErr = nil
	})

	h.startAgain()
}

func (h *storeHistory) publishList() {
	h.record("the province publishes a trust list")
	h.change(func() { h.registry.changeList(func(*list.List) {}) })
}

// checkHeartbeat fails if a licence is valid although its row said otherwise at the heartbeat's time.
func (h *storeHistory) checkHeartbeat(heartbeat statuslog.Heartbeat) {
	for ref, since := range h.notValidSince {
		isCovered := h.code(ref.authority) == heartbeat.Authority && since.Before(heartbeat.Time.Std())
		if isCovered && h.judge(ref).Result == verdict.Valid {
			h.failf("A heartbeat vouches for %s, but licence %v is still valid.", heartbeat.Time, ref)
		}
	}
}

// checkVerdicts must be called with mu held.
func (h *storeHistory) checkVerdicts() {
	if h.runErr != nil {
		h.failf("The connector has stopped: %v.", h.runErr)
	}

	for _, a := range []int{innocentAuthority, storeAuthorityCount - 1} {
		if v := h.judge(licenceRef{a, bystanderSerial}); v.Result != verdict.Valid {
			h.failf("The innocent authority %d has an outage: %s.", a, describeVerdict(v))
		}
	}

	for ref, since := range h.notValidSince {
		if time.Since(since) > storeInterval+10*time.Second && h.judge(ref).Result == verdict.Valid {
			h.failf("Licence %v is valid, although its row has said otherwise for a whole interval.", ref)
		}
	}
}

// repairAndCheck ends all faults. Every verdict must then follow the table, without an officer's work.
func (h *storeHistory) repairAndCheck() {
	h.record("all faults end")
	for _, r := range h.rows {
		if r.status == "" || r.status == "gibberish" {
			h.writeStatus(r.licenceRef, "valid", true)
		}
	}

	h.change(func() {
		h.comparisonTime = time.Second
		clear(h.refusedTokens)
		clear(h.failingAuthorities)
		for i := range h.profiles {
			h.profiles[i].Err = nil
		}

		for _, r := range h.rows {
			if r.serial == fileSerial && r.column != h.code(r.authority) {
				r.column = h.code(r.authority)
				r.changedAt = time.Now()
			}
		}
	})

	for range 2 {
		h.waitForComparison()
		h.sleep(5 * time.Second)
		h.confirmHolds()
	}

	h.sleep(5 * time.Second)
	h.change(func() {
		for _, r := range h.rows[:busyAuthorityCount*licencesPerAuthority] {
			want := verdict.Invalid
			if r.status == "valid" {
				want = verdict.Valid
			}

			if v := h.judge(r.licenceRef); v.Result != want {
				h.failf("The row of licence %v says %s, but the verdict is %s.", r.licenceRef, r.status, describeVerdict(v))
			}
		}

		for a, addedCount := range h.addedRowCounts {
			if listed, repeated := h.countListings(a); listed <= addedCount || repeated > 0 {
				h.failf("Authority %d has got %d more rows, but has listed %d licences and repeated %d listings.",
					a, addedCount, listed, repeated)
			}
		}
	})
}
