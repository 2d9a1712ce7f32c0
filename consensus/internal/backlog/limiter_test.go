//go:build integration

package backlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// These types name the arguments of newWrite.
type (
	batchNumber = uint64
	eventCount  = int
)

const unnumbered batchNumber = 0

const provinceCount = 32

// A fixture is a limiter in front of a log. The test decides when its 32 provinces confirm leaves.
type fixture struct {
	*Limiter
	mu       sync.Mutex
	progress Progress
	polls    int
	log      []Write
}

func runWithLimiter(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{progress: Progress{ProvinceCount: provinceCount}}
		f.Limiter = New(func() (p Progress) {
			f.withLock(func() {
				p = f.progress
				f.polls++
			})

			return p
		})

		test(t, f)
	})
}

func (f *fixture) withLock(fn func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn()
}

func (f *fixture) write(w Write) error {
	_, err := f.Do(context.Background(), w, func(context.Context) (r state.Reply, _ error) {
		f.withLock(func() {
			r.Receipts = []state.Receipt{{LeafIndex: uint64(len(f.log))}}
			f.log = append(f.log, w)
		})

		return r, nil
	})

	return err
}

func newWrite(authority string, number batchNumber, events eventCount, status statuslog.Status) Write {
	w := NewUnsignedWrite(authority, slices.Repeat([]statuslog.Event{{Status: status}}, events))
	w.batchNumber = number
	return w
}

const (
	revoked = statuslog.StatusRevoked
	valid   = statuslog.StatusValid
)

var bulkWrite = newWrite("bulk", unnumbered, eventCount(4096), revoked)

// Waiting writes are admitted by priority: small revocations, large revocations, then the rest. An
// authority's earlier batch still precedes its revocation. The first write fills the window, so
// that large writes wait.
func TestWaitingWritesAreAdmittedByPriority(t *testing.T) {
	runWithLimiter(t, func(t *testing.T, f *fixture) {
		writes := []Write{
			bulkWrite,
			newWrite("a", batchNumber(1), eventCount(4096), valid),
			newWrite("b", batchNumber(1), eventCount(4096), revoked),
			newWrite("c", batchNumber(1), eventCount(4096), valid),
			newWrite("c", batchNumber(2), eventCount(1), revoked),
			newWrite("d", batchNumber(1), eventCount(1), revoked),
		}
		for _, w := range writes {
			go f.write(w)
			synctest.Wait()
		}

		for range writes { // a new epoch empties the window without widening it
			f.withLock(func() { f.progress.Epoch++ })
			time.Sleep(2 * pollInterval)
			synctest.Wait()
		}

		want := []Write{bulkWrite, writes[5], writes[3], writes[4], writes[2], writes[1]}
		if !slices.Equal(f.log, want) {
			t.Errorf("log = %v, want %v", f.log, want)
		}
	})
}

// The window limits the bytes that other provinces have not yet confirmed, and one bulkWrite fills
// it. A second one is refused, while each authority can still make a few small writes. The window
// empties after a confirmation, a disconnection, a new epoch or a timeout.
func TestFullWindowOpens(t *testing.T) {
	for name, openWindow := range map[string]func(*fixture){
		"confirmed":    func(f *fixture) { f.withLock(func() { f.progress.ConfirmedLogSize = uint64(len(f.log)) }) },
		"disconnected": func(f *fixture) { f.withLock(func() { f.progress.ProvinceCount = 0 }) },
		"new epoch":    func(f *fixture) { f.withLock(func() { f.progress.Epoch++ }) },
		"expired":      func(*fixture) { time.Sleep(unconfirmedTTL) },
	} {
		runWithLimiter(t, func(t *testing.T, f *fixture) {
			first := f.write(bulkWrite)
			second := f.write(bulkWrite)
			if first != nil {
				t.Fatalf("first large write = %v, want nil", first)
			}

			if !errors.Is(second, state.ErrBusy) {
				t.Fatalf("second large write = %v, want ErrBusy", second)
			}

			n := 0
			for n < 1000 && f.write(newWrite("flood", unnumbered, eventCount(1), revoked)) == nil {
				n++
			}

			if n != 15 {
				t.Errorf("%d small revocations passed, want 15 (one share)", n)
			}

			if err := f.write(newWrite("other", unnumbered, eventCount(1), valid)); err != nil {
				t.Errorf("write(another authority) = %v, want nil", err)
			}

			openWindow(f)
			time.Sleep(2 * pollInterval)
			s := f.Status()
			err := f.write(bulkWrite)
			if s.Bytes != 0 {
				t.Errorf("%s: Bytes = %d, want 0", name, s.Bytes)
			}

			if s.DrainTime != 0 {
				t.Errorf("%s: DrainTime = %v, want 0", name, s.DrainTime)
			}

			if s.RefusedCount != 2 {
				t.Errorf("%s: RefusedCount = %d, want 2", name, s.RefusedCount)
			}

			if err != nil {
				t.Errorf("%s: write() = %v, want nil", name, err)
			}
		})
	}
}

// The backlog is the bytes that other provinces have not yet confirmed. It stays empty after a
// write whose leaf is already confirmed, and after a write that fails.
func TestOnlyNewLeavesCount(t *testing.T) {
	runWithLimiter(t, func(t *testing.T, f *fixture) {
		f.progress.ConfirmedLogSize = 1
		f.write(bulkWrite) // as if repeated
		f.Do(t.Context(), bulkWrite, func(context.Context) (state.Reply, error) {
			return state.Reply{}, state.ErrNoLeader
		})

		time.Sleep(time.Second)
		if s := f.Status(); s != (Status{LimitBytes: totalBacklogBytes / provinceCount}) {
			t.Errorf("status = %+v, want no backlog and the least limit", s)
		}
	})
}

// While a write is unconfirmed, the limiter polls the other provinces' progress only once per
// idlePollInterval. After NotifyProgress it polls within pollInterval, and records how long the
// confirmation took.
func TestQuietUntilConfirmed(t *testing.T) {
	runWithLimiter(t, func(t *testing.T, f *fixture) {
		const quiet = 2*idlePollInterval + pollInterval/5 // ends right after a poll
		f.write(bulkWrite)
		time.Sleep(quiet)
		f.withLock(func() {
			f.progress.ConfirmedLogSize = 1
			if f.polls != 3 {
				t.Errorf("%d polls in %v, want one for the write and two more", f.polls, quiet)
			}
		})

		f.NotifyProgress()
		time.Sleep(idlePollInterval / 2)
		if got := f.ConfirmationDelay(); got != quiet+pollInterval {
			t.Errorf("ConfirmationDelay() = %v, want %v", got, quiet+pollInterval)
		}
	})
}

// Confirmations neither postpone the poll nor keep it going. The limiter polls 20 times a second
// while confirmations arrive, once a second while none do, and never without a backlog.
func TestPollRate(t *testing.T) {
	runWithLimiter(t, func(t *testing.T, f *fixture) {
		assertNewPollsBetween := func(when string, least, most int) {
			f.withLock(func() {
				if f.polls < least || f.polls > most {
					t.Errorf("%d polls %s, want %d to %d", f.polls, when, least, most)
				}

				f.polls = 0
			})
		}

		f.write(bulkWrite)
		for range 1000 {
			f.NotifyProgress()
			time.Sleep(time.Millisecond)
		}

		assertNewPollsBetween("in a second of confirmations", 19, 22)
		time.Sleep(3 * idlePollInterval)
		assertNewPollsBetween("in three seconds without", 2, 5)
		time.Sleep(unconfirmedTTL)
		assertNewPollsBetween("until the expiry", 1, 30)
		time.Sleep(time.Minute)
		assertNewPollsBetween("without a backlog", 0, 0)
	})
}

// A confirmation that arrives before its write has returned is noticed at the next poll.
func TestConfirmationBeforeTheReceipt(t *testing.T) {
	runWithLimiter(t, func(t *testing.T, f *fixture) {
		f.Do(t.Context(), bulkWrite, func(context.Context) (state.Reply, error) {
			f.withLock(func() { f.progress.ConfirmedLogSize = 1 })
			f.NotifyProgress()
			return state.Reply{Receipts: []state.Receipt{{}}}, nil
		})

		time.Sleep(2 * idlePollInterval)
		if got := f.ConfirmationDelay(); got != pollInterval {
			t.Errorf("ConfirmationDelay() = %v, want %v", got, pollInterval)
		}
	})
}

// A waiting write proceeds at the next poll after all provinces disconnect, without a notification.
func TestWaitingWriteNoticesDisconnection(t *testing.T) {
	runWithLimiter(t, func(t *testing.T, f *fixture) {
		f.write(bulkWrite) // fills the window
		start := time.Now()
		time.AfterFunc(pollInterval/2, func() { f.withLock(func() { f.progress.ProvinceCount = 0 }) })
		if err := f.write(bulkWrite); err != nil || time.Since(start) != pollInterval {
			t.Errorf("write = %v after %v of fake time, want nil after %v", err, time.Since(start), pollInterval)
		}
	})
}

// While Raft is stalled, large writes queue up or are refused, but a small revocation passes. Of 50
// large writes, 20 fit into Raft and 20 into the queue.
func TestSlowRaft(t *testing.T) {
	runWithLimiter(t, func(t *testing.T, f *fixture) {
		f.progress.ProvinceCount = 0 // no confirmations are awaited
		for range 50 {
			go f.Do(t.Context(), bulkWrite, func(context.Context) (state.Reply, error) {
				<-t.Context().Done()
				return state.Reply{}, nil
			})
		}

		synctest.Wait()
		s := f.Status()
		err := f.write(newWrite("a", batchNumber(1), eventCount(1), revoked))
		if s.WaitingCount != 20 {
			t.Errorf("WaitingCount = %d, want 20", s.WaitingCount)
		}

		if s.RefusedCount != 10 {
			t.Errorf("RefusedCount = %d, want 10", s.RefusedCount)
		}

		if err != nil {
			t.Errorf("write(a revocation) = %v, want nil", err)
		}
	})
}

// When writers offer twice what the other provinces can accept, the limiter refuses writes and
// keeps the backlog less than ten seconds old.
func TestTwiceTheCapacity(t *testing.T) {
	for _, events := range []int{1, 32, 4096} {
		runWithLimiter(t, func(t *testing.T, f *fixture) {
			const (
				perWrite = 50 * time.Millisecond
				writes   = 2400
			)
			go func() {
				for done, size := 0, 0; t.Context().Err() == nil; done = size {
					f.withLock(func() {
						f.progress.ConfirmedLogSize = uint64(done)
						size = len(f.log)
					})

					f.NotifyProgress()
					select {
					case <-time.After(max(time.Second, time.Duration(size-done)*perWrite)):
					case <-t.Context().Done():
					}
				}
			}()

			w := newWrite("", unnumbered, events, revoked)
			for i := range writes {
				w.authority = fmt.Sprint(i % 4)
				go f.write(w)
				time.Sleep(perWrite / 2)
				if s := f.Status(); s.Age > 10*time.Second {
					t.Fatalf("batches of %d: status %+v, want an age below 10 s", events, s)
				}
			}

			s := f.Status()
			if s.RefusedCount == 0 {
				t.Errorf("batches of %d: RefusedCount = 0, want more", events)
			}

			if s.DrainTime == 0 {
				t.Errorf("batches of %d: DrainTime = 0, want more", events)
			}

			time.Sleep(10 * time.Second)
			s = f.Status()
			if s.Bytes+s.WaitingCount != 0 {
				t.Errorf("batches of %d: status = %+v, want no backlog", events, s)
			}

			if got := writes - s.RefusedCount; got < writes/4 {
				t.Errorf("batches of %d: %d writes were accepted, want at least %d", events, got, writes/4)
			}
		})
	}
}

// An authority that keeps the queue full does not starve another. The window admits one large write
// per second.
func TestGreedyAuthority(t *testing.T) {
	for _, c := range []struct {
		name          string
		greedy, other Write
		attempts      int
	}{
		{
			name:     "large revocations",
			greedy:   bulkWrite,
			other:    newWrite("a", batchNumber(1), eventCount(9), revoked),
			attempts: 1,
		},
		{
			name:     "small revocations",
			greedy:   newWrite("bulk", unnumbered, eventCount(1), revoked),
			other:    newWrite("a", batchNumber(1), eventCount(9), revoked),
			attempts: 1,
		},
		{
			name:     "a revocation among other changes",
			greedy:   bulkWrite,
			other:    NewUnsignedWrite("a", append(make([]statuslog.Event, 99), statuslog.Event{Status: revoked})),
			attempts: 1,
		},
		{
			name:     "another change",
			greedy:   bulkWrite,
			other:    newWrite("a", batchNumber(1), eventCount(9), valid),
			attempts: 5,
		},
	} {
		runWithLimiter(t, func(t *testing.T, f *fixture) {
			done := make(chan error, 1)
			go func() {
				time.Sleep(time.Second / 2)
				err := f.write(c.other)
				for i := 1; i < c.attempts && err != nil; i++ {
					err = f.write(c.other)
				}

				done <- err
			}()

			for len(done) == 0 {
				for range 300 {
					go f.write(c.greedy)
				}

				time.Sleep(time.Second)
				f.withLock(func() { f.progress.Epoch++ }) // empties the window
			}

			if err := <-done; err != nil {
				t.Errorf("%s: the other authority got %v, want nil", c.name, err)
			}

			time.Sleep(maxAdmissionWait)
		})
	}
}

// A write adds to the backlog once for each distinct receipt, even if its writer cancels. All
// receipts name the same leaf.
func TestWriteCountsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		firstEvents []uint32
		cancels     bool
		wantCharges int
	}{
		"repeated":         {firstEvents: []uint32{0, 0, 0}, wantCharges: 1},
		"in a shared leaf": {firstEvents: []uint32{0, 9}, wantCharges: 2},
		"writer hangs up":  {firstEvents: []uint32{0}, cancels: true, wantCharges: 1},
	} {
		runWithLimiter(t, func(t *testing.T, f *fixture) {
			w := newWrite("a", unnumbered, eventCount(9), revoked)
			request, cancel := context.WithCancel(t.Context())
			defer cancel()

			for _, first := range c.firstEvents {
				f.Do(request, w, func(ctx context.Context) (state.Reply, error) {
					if c.cancels {
						cancel()
					}

					if ctx.Err() != nil {
						return state.Reply{}, state.ErrUnknownOutcome
					}

					return state.Reply{Receipts: []state.Receipt{{FirstEvent: first}}}, nil
				})
			}

			if got := f.Status().Bytes; got != c.wantCharges*w.bytes {
				t.Errorf("%s: backlog of %d bytes, want %d", name, got, c.wantCharges*w.bytes)
			}
		})
	}
}

// After a confirmation that took twice the target delay, an idle limiter returns to its initial
// status.
func TestLimitReturnsAfterLateConfirmation(t *testing.T) {
	runWithLimiter(t, func(t *testing.T, f *fixture) {
		before := f.Status()
		f.write(bulkWrite)
		time.Sleep(2 * targetDelay)
		f.withLock(func() { f.progress.ConfirmedLogSize = 1 })
		time.Sleep(2 * targetDelay)
		if s := f.Status(); s != before {
			t.Errorf("status = %+v, want %+v as before", s, before)
		}
	})
}
