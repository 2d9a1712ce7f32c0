package connector

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newPoll returns a poll from the cursor of a tenant that has no rows for anybody.
func newPoll(t *tenant) *snapshot {
	c := t.connector
	return &snapshot{
		ReadResult:     source.ReadResult{AsOf: t.nextReadSince.Add(time.Hour), SupportsIncremental: true},
		connector:      c,
		id:             c.lastSnapshotID.Add(1),
		since:          t.nextReadSince,
		tenants:        c.members.Load().tenants,
		shares:         map[*tenant]*share{},
		latestChangeAt: t.nextReadSince.Add(time.Hour).UnixMicro(),
	}
}

func TestWhichTenantsPollSkips(t *testing.T) {
	for name, test := range map[string]struct {
		change                  func(*tenant, *snapshot)
		wantActive, wantAdvance bool
	}{
		"it has nothing to do": {func(*tenant, *snapshot) {}, false, true},
		"it has rows":          {func(t *tenant, s *snapshot) { s.shares[t] = &share{rowCount: 1} }, true, false},
		"it has read its log":  {func(t *tenant, _ *snapshot) { t.awaitsRows = true }, true, false},
		"it has missed a poll": {func(_ *tenant, s *snapshot) { s.since = s.since.Add(time.Second) }, false, false},
		"a single authority has not read the source yet": {
			func(t *tenant, _ *snapshot) { t.cfg.Profiles = nil }, true, false,
		},
	} {
		c, first, _, _ := newPollingStore(t)
		cursor := first.nextReadSince
		s := newPoll(first)
		test.change(first, s)
		if got := slices.Contains(c.skipIdleTenants(s), first); got != test.wantActive {
			t.Errorf("%s: the tenant is active = %t, want %t", name, got, test.wantActive)
		}

		if got := first.nextReadSince.After(cursor); got != test.wantAdvance {
			t.Errorf("%s: the cursor has advanced = %t, want %t", name, got, test.wantAdvance)
		}
	}
}

// The store has no node, so a tenant that tried to send would panic.
func TestTenantThatMayNotSendAfterPoll(t *testing.T) {
	readLogAgain := func(t *tenant) { t.minSnapshotToSend = t.connector.nextSnapshotID() }
	for name, test := range map[string]struct {
		change                  func(*tenant)
		wantAwaitsRows, wantDue bool
	}{
		"it has not read its log":                    {func(t *tenant) { t.awaitsRows = false }, false, false},
		"a comparison has read the log since":        {readLogAgain, true, false},
		"it has lost its comparison in the meantime": {(*tenant).discardComparisons, false, true},
		"a single pass repeats the attempt": {func(t *tenant) {
			readLogAgain(t)
			t.connector.skipsBusyTenants = false
		}, false, true},
	} {
		_, first, _, _ := newPollingStore(t)
		first.awaitsRows = true
		s := newPoll(first)
		test.change(first)
		first.applyPoll(t.Context(), nil, s)
		if first.awaitsRows != test.wantAwaitsRows || first.isDue != test.wantDue {
			t.Errorf("%s: awaitsRows = %t and isDue = %t, want %t and %t",
				name, first.awaitsRows, first.isDue, test.wantAwaitsRows, test.wantDue)
		}
	}
}

// After a poll with new rows, a comparison that began earlier is too old to send from.
func TestOnlyNewRowsMakeTenantDue(t *testing.T) {
	_, first, _, _ := newPollingStore(t)
	for _, wantDue := range []bool{true, false} {
		first.isDue = false
		first.minSnapshotToSend = 0
		s := newPoll(first)
		var row source.Row
		row.Fields[source.ColumnIdentifier] = licenceOf(localAuthority)
		row.Fields[source.ColumnStatus] = "吊销"
		trusttest.Must(0, s.add(first, &row, true))
		trusttest.Must(0, first.storePoll(t.Context(), nil, s))

		if first.isDue != wantDue || (first.minSnapshotToSend == s.id) != wantDue {
			t.Errorf("isDue = %t and minSnapshotToSend = %d after poll %d, want due: %t",
				first.isDue, first.minSnapshotToSend, s.id, wantDue)
		}
	}
}

func TestWhichWorkersSend(t *testing.T) {
	for _, test := range []struct {
		name         string
		acceptedRows int
		hasHeartbeat bool
		pendingRows  int
		want         func(*workerPools) workerPool
	}{
		{"a few changes", 1, true, maxRoutineRows, func(p *workerPools) workerPool { return p.polls }},
		{"an import", 1, true, maxRoutineRows + 1, func(p *workerPools) workerPool { return p.batches }},
		{"a backlog", 1, true, maxShortJobRows + 1, func(p *workerPools) workerPool { return p.backlogs }},
		{"an interrupted first load", 1, false, 1, func(p *workerPools) workerPool { return p.firstLoads }},
		{"the first rows after an empty table", 0, true, 1, func(p *workerPools) workerPool { return p.firstLoads }},
	} {
		c, first, _, _ := newPollingStore(t)
		first.store.Rows = test.acceptedRows
		first.store.HasSentHeartbeat = test.hasHeartbeat
		w := first.store.newWriteBatch()
		for i := range test.pendingRows {
			w.setRow(tablePending, &rules.Row{Key: rules.RowKey{byte(i >> 8), byte(i)}})
		}

		trusttest.Must(0, w.commit(false))
		<-dispatch(c, c.pools.polls, []*tenant{first}, func(j *job, tenant *tenant) {
			tenant.choosePoolToSend(j)
			if j.pool != test.want(&c.pools) {
				t.Errorf("%s: the job has a worker of the wrong pool", test.name)
			}
		})
	}
}

// The rows fail at once, because only the choice of workers matters.
func TestLargeSharesAreStoredByOtherWorkers(t *testing.T) {
	c, first, _, _ := newPollingStore(t)
	first.store.Rows = 1
	first.store.HasSentHeartbeat = true
	<-dispatch(c, c.pools.polls, []*tenant{first}, func(j *job, tenant *tenant) {
		s := newPoll(tenant)
		s.shares[tenant] = &share{rowCount: maxShortJobRows + 1}
		s.err = errBadRow
		if err := tenant.storePoll(t.Context(), j, s); !errors.Is(err, errBadRow) || j.pool != c.pools.backlogs {
			t.Errorf("storePoll() = %v, want the error on a worker for backlogs", err)
		}
	})

	<-dispatch(c, c.pools.comparisons, []*tenant{first}, func(j *job, tenant *tenant) {
		result := &readResult{rows: newRowSorter(""), authority: tenant.authority, rowCount: 1}
		result.rows.rowCount = maxShortJobRows + 1
		tenant.minSnapshotToSend = 1 // so that it does not send
		tenant.finishComparison(t.Context(), j, participant{}, result, nil)
		if j.pool != c.pools.backlogs {
			t.Error("a comparison with many differences is not stored on a worker for backlogs")
		}
	})
}

func TestSharesCountAdverseRowsAndPaths(t *testing.T) {
	for _, test := range []struct {
		cells       string // file, digest and status
		wantAdverse int
		wantPaths   bool
	}{
		{",,正常", 0, false},
		{"a.pdf,,吊销", 1, true},
		{"a.pdf,range:00,gibberish", 0, false},
	} {
		export := fmt.Sprintf("authority,handle,expires,file,digest,status\n%s,1,,%s\n", firstTenant, test.cells)
		s := newOfflineStore(t, export).readTable(t.Context(), time.Time{})
		first := s.tenants[0]
		if s.shares[first].adverseCount != test.wantAdverse || s.hasPathsFor(first) != test.wantPaths {
			t.Errorf("share for %q = %+v, want %d adverse rows and paths: %t",
				test.cells, s.shares[first], test.wantAdverse, test.wantPaths)
		}
	}
}

func TestRouterBoundsWhatItRemembers(t *testing.T) {
	c := newOfflineStore(t, "")
	r := newRouter(&snapshot{connector: c}, c.members.Load())
	route := func(authority, status string) {
		var row source.Row
		row.Fields[source.ColumnAuthority] = authority
		row.Fields[source.ColumnStatus] = status
		trusttest.Must(0, r.route(t.Context(), &row))
	}

	route(withoutProfile, "正常")
	for i := range 2 * maxUnmappedWords {
		route("", fmt.Sprint("word ", i))
	}

	if len(r.unmappedWords) != maxUnmappedWords+1 || r.unmappedWords["正常"] {
		t.Errorf("unmapped words = %v, want the first %d", r.unmappedWords, maxUnmappedWords+1)
	}

	for i := range maxStrayCodes {
		r.strays[fmt.Sprint(i)] = StrayCount{}
	}

	additionalCode := trusttest.AuthorityCode("310000", 9)
	route(withoutProfile, "正常")
	route(additionalCode, "正常")
	if r.strays[withoutProfile].Rows != 2 || r.strays[additionalCode].Rows != 0 {
		t.Errorf("strays = %+v and %+v, want only the known code to be counted",
			r.strays[withoutProfile], r.strays[additionalCode])
	}
}

// A poll must work while the nodes are down, as long as its rows belong to connected authorities.
func TestRoutingNeedsNoNodeForTenants(t *testing.T) {
	for _, row := range []string{
		licenceOf(firstTenant) + "," + secondTenant,
		licenceOf(withoutProfile) + "," + withoutProfile,
	} {
		c := newOfflineStore(t, "identifier,authority,status\n"+row+",正常\n")
		c.province.Store(nil) // asking for the province's authorities would panic
		if s := c.readTable(t.Context(), time.Time{}); s.err != nil {
			t.Errorf("readTable() = %v", s.err)
		}
	}
}

func TestProgressOfStoreCountsOnlyTheWholeTable(t *testing.T) {
	c, first, _, _ := newPollingStore(t)
	var reads, sends []uint64
	c.cfg.Progress.OnRead = func(done, _ uint64) { reads = append(reads, done) }
	c.loadProgress.report = func(done, _ uint64) { sends = append(sends, done) }
	rows := strings.Repeat("1,"+firstTenant+",正常\n", 2)
	c.cfg.Source = source.File{Content: strings.NewReader("handle,authority,status\n" + rows)}
	c.loadProgress.start(10)
	c.loadProgress.start(1) // a later comparison

	for _, since := range []time.Time{{}, time.Now()} {
		trusttest.Must(first.readRows(t.Context(), c.readTable(t.Context(), since), first.authority)).rows.close()
	}

	if !slices.Equal(reads, []uint64{0}) || !slices.Equal(sends, []uint64{2}) {
		t.Errorf("progress = %v while reading and %v afterwards, want [0] and [2]", reads, sends)
	}
}

func TestAuthorityThatIsComparingAddsNoUrgency(t *testing.T) {
	c, first, _, _ := newPollingStore(t)
	first.outcome.Hold = &Hold{}
	first.isComparing.Store(true)
	first.publishStatus()
	if got := c.comparisonUrgency(); got != 0 {
		t.Errorf("comparisonUrgency() = %v, want 0", got)
	}
}

func TestOldRowsOfDatabaseAreNotAnOldExport(t *testing.T) {
	_, first, _, _ := newPollingStore(t)
	first.lastComparison.AsOf = time.Now().Add(-time.Hour)
	first.lastHeartbeatAt = first.lastComparison.AsOf
	first.publishStatus()
	if err := first.status.Load().failure(); !errors.Is(err, errHeartbeatOverdue) {
		t.Errorf("failure() = %v, want %v", err, errHeartbeatOverdue)
	}
}

func TestCancelledReadOfLogIsNotAFailure(t *testing.T) {
	c, first, _, _ := newPollingStore(t)
	c.cfg.Client = trusttest.Must(client.New("http://127.0.0.1:1", client.Config{}))
	defer c.cfg.Client.Close()

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, ok := first.prepareForComparison(ctx, nil); ok || first.err != nil {
		t.Errorf("prepareForComparison() = %t with the error %v, want false and no error", ok, first.err)
	}
}
