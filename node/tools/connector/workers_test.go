package connector

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

func TestLongWorkMovesToItsOwnPool(t *testing.T) {
	type busyWorkers struct{ polls, firstLoads, largeLoads, backlogs int }
	const small, large = maxShortJobRows, maxShortJobRows + 1
	for _, test := range []struct {
		name         string
		isSinglePass bool
		rowCount     int64
		isLoading    []bool // at each call of startLongWork
		want         busyWorkers
	}{
		{"a first load", false, small, []bool{true}, busyWorkers{firstLoads: 1}},
		{"a large first load", false, large, []bool{true}, busyWorkers{largeLoads: 1}},
		{"a backlog", false, large, []bool{false}, busyWorkers{backlogs: 1}},
		{"a first load keeps its worker", false, small, []bool{true, false}, busyWorkers{firstLoads: 1}},
		{"a large first load keeps its worker", false, large, []bool{true, false}, busyWorkers{largeLoads: 1}},
		{"a backlog keeps its worker", false, large, []bool{false, true}, busyWorkers{backlogs: 1}},
		{"a single pass waits for everything anyway", true, small, []bool{true}, busyWorkers{polls: 1}},
		{"a single pass limits its large first loads", true, large, []bool{true}, busyWorkers{largeLoads: 1}},
	} {
		c, first, _, _ := newPollingStore(t)
		c.skipsBusyTenants = !test.isSinglePass
		first.store.Rows = 1
		first.routedRows.Store(test.rowCount)

		var got busyWorkers
		<-dispatch(c, c.pools.polls, []*tenant{first}, func(j *job, tenant *tenant) {
			for _, isLoading := range test.isLoading {
				tenant.store.HasSentHeartbeat = !isLoading
				j.startLongWork(tenant)
			}

			p := &c.pools
			got = busyWorkers{len(p.polls), len(p.firstLoads), len(p.largeLoads), len(p.backlogs)}
		})

		if got != test.want {
			t.Errorf("%s: busy workers = %+v, want %+v", test.name, got, test.want)
		}
	}
}

func TestWhichNewTenantsAreLoading(t *testing.T) {
	announced := registry.SourceState{Name: "a"}
	reporting := registry.SourceState{Name: "b", AsOf: trust.TimeOf(time.Now())}
	for _, test := range []struct {
		name    string
		sources []registry.SourceState
		want    bool
	}{
		{"a new authority", nil, true},
		{"a restart has interrupted the first load", []registry.SourceState{announced}, true},
		{"another connector has sent a heartbeat", []registry.SourceState{announced, reporting}, false},
	} {
		_, first, _, _ := newPollingStore(t)
		first.authority.Sources = test.sources
		if got := first.isLoading(); got != test.want {
			t.Errorf("%s: isLoading() = %t, want %t", test.name, got, test.want)
		}
	}
}

func TestJobWaitsForBusyTenantWithoutWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Connector{pools: newWorkerPools()}
		busyTenant := &tenant{busy: make(chan struct{}, 1)}
		busyTenant.lock()
		done := dispatch(c, c.pools.polls, []*tenant{busyTenant}, func(j *job, tenant *tenant) {
			if !j.lockUnlessSkipped(tenant) {
				t.Error("a single pass has skipped a busy tenant")
			}
		})

		synctest.Wait()
		if got := len(c.pools.polls); got != 0 {
			t.Errorf("busy workers while the job waits = %d, want 0", got)
		}

		time.AfterFunc(time.Hour, busyTenant.unlockUnchanged)
		c.await(done, time.Second)
		select {
		case <-done:
		default:
			t.Error("a single pass has not waited for its job")
		}

		c.skipsBusyTenants = true
		if j := (&job{connector: c, pool: c.pools.polls}); j.lockUnlessSkipped(busyTenant) {
			t.Error("the service has not skipped a busy tenant")
		}
	})
}
