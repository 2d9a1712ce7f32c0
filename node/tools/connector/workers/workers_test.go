package workers

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Each job moves through the given kinds, and then stays on its worker.
func TestMoveTo(t *testing.T) {
	for name, test := range map[string]struct {
		moves []Kind
		want  Kind
	}{
		"short work moves on":           {[]Kind{FilePolls, Batches}, Batches},
		"a first load keeps its worker": {[]Kind{FirstLoads, Backlogs}, FirstLoads},
		"so does a large one":           {[]Kind{LargeLoads, Batches}, LargeLoads},
		"and a backlog":                 {[]Kind{Backlogs, FirstLoads}, Backlogs},
	} {
		pools := NewPools()
		jobs := pools.NewGroup()
		jobs.Start(Polls, func(j *Job) {
			for _, kind := range test.moves {
				j.MoveTo(kind)
			}

			for kind, semaphore := range pools.semaphores {
				if isTaken := len(semaphore) > 0; isTaken != (Kind(kind) == test.want) {
					t.Errorf("%s: a worker of kind %d is taken = %t, want only kind %d", name, kind, isTaken, test.want)
				}
			}
		})
		jobs.Wait()
	}
}

func TestHungWorkDelaysOnlyItsOwnKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int32
		release := make(chan struct{})
		jobs := NewPools().NewGroup()
		jobs.Enqueue(LargeLoads, slices.Repeat([]func(*Job){func(*Job) {
			started.Add(1)
			<-release
		}}, 10))

		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()

		for _, kind := range []Kind{Polls, LargeLoads} {
			if got := jobs.StartBefore(ctx, kind, func(*Job) {}); got != (kind == Polls) {
				t.Errorf("StartBefore(kind %d) = %t while the large loads hang", kind, got)
			}
		}

		if got := started.Load(); got != 2 {
			t.Errorf("started loads = %d, want 2", got)
		}

		close(release)
		jobs.Wait()
		if got := started.Load(); got != 10 {
			t.Errorf("finished loads = %d, want 10", got)
		}
	})
}

func TestBusyMailboxKeepsStepsWithoutWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mailbox
		release := make(chan struct{})
		go m.Offer(func() { <-release })
		synctest.Wait()

		var order []int
		pools := NewPools()
		jobs := pools.NewGroup()
		for i := range 10 { // more than there are workers
			jobs.Start(Comparisons, func(j *Job) {
				m.Post(j, func(j *Job) {
					if j.Kind() == Comparisons {
						order = append(order, i)
					}
				})
			})
			synctest.Wait()
		}

		hasRun := m.Offer(func() {})
		if hasRun || len(order) > 0 || len(pools.semaphores[Comparisons]) > 0 {
			t.Errorf("while the mailbox is busy, Offer() = %t and the steps %v have run, want none", hasRun, order)
		}

		close(release)
		jobs.Wait()
		if len(order) != 10 || !slices.IsSorted(order) || m.IsBusy() {
			t.Errorf("steps = %v and IsBusy() = %t, want all ten in order, and false", order, m.IsBusy())
		}
	})
}
