package authority

import (
	"math"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/send"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestWhichWorkersSend(t *testing.T) {
	for _, test := range []struct {
		name                                 string
		hasHeartbeat                         bool
		acceptedRows, shareSize, pendingRows int
		want                                 workers.Kind
	}{
		{"a few changes", true, 1, 1, send.MaxRoutineRows, workers.Polls},
		{"an import", true, 1, 1, send.MaxRoutineRows + 1, workers.Batches},
		{"a backlog", true, 1, maxShortJobRows + 1, maxShortJobRows + 1, workers.Backlogs},
		{"an interrupted first load", false, 1, maxShortJobRows, 1, workers.FirstLoads},
		{"an interrupted large load", false, 1, maxShortJobRows + 1, 1, workers.LargeLoads},
		{"the first rows after an empty table", true, 0, 1, 1, workers.FirstLoads},
	} {
		n := newPolling(t)
		n.store.AcceptedRows = test.acceptedRows
		n.store.HasSentHeartbeat = test.hasHeartbeat
		n.table.shareSize = test.shareSize
		w := n.store.NewBatch()
		for i := range test.pendingRows {
			w.SetRow(state.TablePending, &rules.Row{Key: rules.RowKey{byte(i >> 8), byte(i)}})
		}

		trusttest.Must(0, w.Commit(false))
		if got := inJob(n.moveToSend); got != test.want {
			t.Errorf("%s: the kind of worker = %d, want %d", test.name, got, test.want)
		}
	}
}

func TestLargeSharesAreStoredByOtherWorkers(t *testing.T) {
	n := newPolling(t)
	n.source = polledTable{exportOf("handle,status", numberedRows(1, maxShortJobRows+1, "$N,正常"))}
	c := n.newComparison()
	c.Compare(t.Context(), n.readShare(time.Time{}), limit.Signs{})
	n.table.minIDToSend = math.MaxUint64 // so that it does not send
	if got := inJob(func(j *workers.Job) { c.Finish(t.Context(), j) }); got != workers.Backlogs {
		t.Errorf("the kind of worker for a comparison = %d, want Backlogs", got)
	}

	share := n.readShare(n.table.cursor)
	if got := inJob(func(j *workers.Job) { n.ApplyPoll(t.Context(), j, share) }); got != workers.Backlogs {
		t.Errorf("the kind of worker for a poll = %d, want Backlogs", got)
	}
}

func TestWhichWorkersCompare(t *testing.T) {
	read, failed := new(snapshot.Snapshot), &snapshot.Snapshot{Err: errNodeDown}
	for name, test := range map[string]struct {
		startsLoading bool
		share         snapshot.Share
		want          workers.Kind
	}{
		"a routine comparison": {false, snapshot.Share{Snapshot: read}, workers.Comparisons},
		"one with files":       {false, snapshot.Share{Snapshot: read, HasPaths: true}, workers.FileComparisons},
		"a first load":         {true, snapshot.Share{Snapshot: read, RowCount: maxShortJobRows}, workers.FirstLoads},
		"a large first load": {
			true, snapshot.Share{Snapshot: read, RowCount: maxShortJobRows + 1}, workers.LargeLoads,
		},
		"an unreadable table": {true, snapshot.Share{Snapshot: failed}, workers.Comparisons},
	} {
		c := Comparison{StartsLoading: test.startsLoading}
		if got := c.Kind(test.share); got != test.want {
			t.Errorf("%s: Kind() = %d, want %d", name, got, test.want)
		}
	}
}

func TestWhichNewAuthoritiesAreLoading(t *testing.T) {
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
		n := newOffline(t)
		n.info.Sources = test.sources
		if got := n.isLoading(); got != test.want {
			t.Errorf("%s: isLoading() = %t, want %t", test.name, got, test.want)
		}
	}
}
