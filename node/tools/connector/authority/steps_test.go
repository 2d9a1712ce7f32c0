package authority

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	errBadRow   = errors.New("a bad row")
	errNodeDown = remote.MarkTransient(errors.New("the node is down"))
)

// newPolling returns an authority that has stored a comparison and sent a heartbeat. Its source is empty. It has no
// node, so it panics if it tries to send.
func newPolling(t *testing.T) *offlineAuthority {
	n := newOffline(t)
	n.source = polledTable{exportOf("identifier,status", "")}
	n.table.comparison = &storedComparison{
		ReadResult: source.ReadResult{AsOf: time.Now(), SupportsIncremental: true},
		info:       n.info,
	}
	n.table.cursor = time.Now().Add(-time.Hour)
	n.lastHeartbeatAt = time.Now()
	n.attempts.hasSent = true
	n.store.AcceptedRows = 1
	n.store.HasSentHeartbeat = true
	return n
}

func (n *offlineAuthority) currentStatus() *Status {
	n.publishStatus()
	return n.Status()
}

func TestWhatAnAuthorityNeeds(t *testing.T) {
	type needs struct {
		poll                  PollNeed
		oneComparison, repair bool
	}
	for name, test := range map[string]struct {
		change func(*Authority)
		want   needs
	}{
		"all is well": {func(*Authority) {}, needs{NeedsRoutine, false, false}},
		"it has missed a comparison": {
			func(a *Authority) { a.agenda.awaitsComparison = true }, needs{NeedsRoutine, true, false},
		},
		"it has lost its comparison": {(*Authority).discardComparisons, needs{NeedsNothing, true, false}},
		"it has just dropped out":    {func(a *Authority) { a.finishPoll(errBadRow) }, needs{NeedsRetry, true, true}},
		"its log was read late": {
			func(a *Authority) { a.agenda.awaitsRows = true }, needs{NeedsNothing, false, false},
		},
		"the node is down":           {func(a *Authority) { a.finishPoll(errNodeDown) }, needs{NeedsLog, false, true}},
		"its table looks incomplete": {func(a *Authority) { a.hold = &limit.Hold{} }, needs{NeedsRetry, false, true}},
		"its mass change is held": {
			func(a *Authority) { a.hold = &limit.Hold{Contained: true} }, needs{NeedsRoutine, false, false},
		},
		"some files have no row": {
			func(a *Authority) { a.hold = &limit.Hold{WithoutRow: 1} }, needs{NeedsRetry, false, false},
		},
		"it is held, but has new rows": {func(a *Authority) {
			a.hold = &limit.Hold{}
			a.agenda.isDue = true
		}, needs{NeedsLog, false, true}},
		"its hold has been confirmed": {func(a *Authority) {
			a.hold = &limit.Hold{Code: "1"}
			trusttest.Must(0, a.folder.RecordHold(a.hold))
			trusttest.Must(0, report.Confirm(a.folder.Dir(), "1"))
		}, needs{NeedsLog, false, true}},
		"its comparisons fail": {func(a *Authority) {
			a.agenda.awaitsComparison = true
			a.failComparison(errBadRow)
		}, needs{NeedsRoutine, false, true}},
		"it keeps failing": {func(a *Authority) {
			a.agenda.awaitsComparison = true
			a.finishAttempt(errBadRow)
			a.finishPoll(errBadRow)
		}, needs{NeedsRetry, false, true}},
	} {
		n := newPolling(t)
		test.change(n.Authority)
		status := n.currentStatus()
		if got := (needs{n.PollNeed(), status.NeedsOneComparison, status.AwaitsRepair}); got != test.want {
			t.Errorf("%s: needs = %+v, want %+v", name, got, test.want)
		}
	}
}

func TestFailure(t *testing.T) {
	makeOld := func(a *Authority) {
		a.table.comparison.AsOf = time.Now().Add(-2 * time.Hour)
		a.lastHeartbeatAt = a.table.comparison.AsOf
	}
	makeOldExport := func(a *Authority) {
		makeOld(a)
		a.table.comparison.SupportsIncremental = false
	}
	loseRaces := func(count int) func(*Authority) {
		return func(a *Authority) {
			for range count {
				a.finishAttempt(remote.ErrLogChanged)
			}
		}
	}

	for name, test := range map[string]struct {
		change func(*Authority)
		want   error
	}{
		"all is well":            {func(*Authority) {}, nil},
		"many lost races":        {loseRaces(MaxLostRaces - 1), nil},
		"too many lost races":    {loseRaces(MaxLostRaces), remote.ErrLogChanged},
		"a failed comparison":    {func(a *Authority) { a.failComparison(errBadRow) }, errBadRow},
		"an old export":          {makeOldExport, errStaleRows},
		"old rows of a database": {makeOld, errHeartbeatOverdue},
		"a standby that is behind": {func(a *Authority) {
			makeOld(a)
			a.table.comparison.Standby = source.StandbyBehind
		}, errStandbyBehind},
		"a failure after a hold": {func(a *Authority) {
			a.hold = &limit.Hold{}
			a.finishAttempt(errBadRow)
		}, errBadRow},
		"a dry run on an old export": {func(a *Authority) {
			makeOldExport(a)
			a.shared.IsDryRun = true
		}, nil},
	} {
		n := newPolling(t)
		test.change(n.Authority)
		if got := n.currentStatus().Failure(); !errors.Is(got, test.want) {
			t.Errorf("%s: Failure() = %v, want %v", name, got, test.want)
		}
	}
}

func TestFailedComparison(t *testing.T) {
	for _, test := range []struct {
		name       string
		err        error
		wantsPolls bool
		wantLogged int
		wasPolling bool
	}{
		{"a bad row leaves the polls running", errBadRow, true, 1, true},
		{"the table's failure is not logged for each authority", errNodeDown, true, 0, true},
		{"an incomplete source ends the polls", source.ErrIncomplete, false, 1, true},
		{"a table that changed during the read leaves them running", source.ErrTableChanged, true, 1, true},
		{"a first comparison", errBadRow, false, 1, false},
	} {
		n := newPolling(t)
		if !test.wasPolling {
			n.discardComparisons()
		}

		for range 2 {
			n.finishComparison(t.Context(), nil, &Comparison{err: test.err})
		}

		got := n.table.canPoll() && n.attempts.err == nil
		if got != test.wantsPolls || n.attempts.hasDroppedOut == got {
			t.Errorf("%s: polls continue = %t, dropped out = %t", test.name, got, n.attempts.hasDroppedOut)
		}

		if got := strings.Count(n.logged.String(), "level=ERROR"); got != test.wantLogged {
			t.Errorf("%s: logged errors = %d, want %d", test.name, got, test.wantLogged)
		}
	}
}

func TestCancelledComparisonIsNotAFailure(t *testing.T) {
	n := newPolling(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	n.finishComparison(ctx, nil, &Comparison{err: ctx.Err()})
	if n.table.comparisonErr != nil {
		t.Errorf("error after a cancelled comparison = %v, want nil", n.table.comparisonErr)
	}
}

func TestWhichPollMayBeStored(t *testing.T) {
	n := newPolling(t)
	n.table.storedID = 5
	for _, test := range []struct {
		name  string
		id    uint64
		since time.Duration // after the cursor
		want  bool
	}{
		{"the next poll", 6, 0, true},
		{"a poll from another authority's older cursor", 6, -time.Hour, true},
		{"a poll that leaves a gap", 6, time.Second, false},
		{"a poll that began before the stored comparison", 4, 0, false},
	} {
		s := &snapshot.Snapshot{ID: test.id, Since: n.table.cursor.Add(test.since)}
		if got := n.table.canStorePoll(s); got != test.want {
			t.Errorf("%s: canStorePoll() = %t, want %t", test.name, got, test.want)
		}
	}

	n.discardComparisons()
	if n.table.canStorePoll(&snapshot.Snapshot{ID: 6, Since: n.table.cursor}) {
		t.Error("canStorePoll() = true for an authority without a comparison")
	}
}

func TestAuthorityIsNamedWhenItsStateChanges(t *testing.T) {
	n := newPolling(t)
	for i, step := range []struct {
		err  error
		want string
	}{
		{nil, ""},
		{errNodeDown, ""},
		{nil, ""},
		{errBadRow, "a bad row"},
		{errBadRow, ""},
		{parse.ErrUnmappedStatus, "unmapped"},
		{nil, "no longer fails"},
	} {
		n.logged.Reset()
		n.finishAttempt(step.err)
		if got := n.logged.String(); (got == "") != (step.want == "") || !strings.Contains(got, step.want) {
			t.Errorf("step %d: log = %q, want %q", i+1, got, step.want)
		}
	}
}

// The comparison has used a copy of the log that has since been reset or corrected.
func TestOutdatedComparisonIsDiscarded(t *testing.T) {
	n := newPolling(t)
	c := n.newComparison()
	c.Compare(t.Context(), n.readShare(time.Time{}), limit.Signs{})
	n.discardComparisons()
	inJob(func(j *workers.Job) { c.Finish(t.Context(), j) })
	if n.table.comparison != nil || !n.Status().HasLostRace {
		t.Errorf("the comparison = %+v, want it to be repeated", n.table.comparison)
	}
}

func TestCancelledReadOfLogIsNotAFailure(t *testing.T) {
	n := newPolling(t)
	n.shared.Node.Client = trusttest.Must(client.New("http://127.0.0.1:1", client.Config{}))
	defer n.shared.Node.Client.Close()

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if c := n.prepareForComparison(ctx, nil); c != nil || n.attempts.err != nil {
		t.Errorf("prepareForComparison() = %v with the error %v, want neither", c, n.attempts.err)
	}
}

func TestSkipPoll(t *testing.T) {
	for name, test := range map[string]struct {
		change                   func(*Authority, *snapshot.Share)
		wantSkipped, wantAdvance bool
	}{
		"it has nothing to do": {func(*Authority, *snapshot.Share) {}, true, true},
		"it has rows":          {func(_ *Authority, s *snapshot.Share) { s.RowCount = 1 }, false, false},
		"it has read its log":  {func(a *Authority, _ *snapshot.Share) { a.agenda.awaitsRows = true }, false, false},
		"it has missed a poll": {func(_ *Authority, s *snapshot.Share) { s.Since = time.Now() }, true, false},
	} {
		n := newPolling(t)
		cursor := n.table.cursor
		share := n.readShare(cursor)
		share.LatestChangeAt = time.Now().UnixMicro()
		test.change(n.Authority, &share)
		n.publishStatus()
		if got := n.SkipPoll(share); got != test.wantSkipped {
			t.Errorf("%s: SkipPoll() = %t, want %t", name, got, test.wantSkipped)
		}

		if got := n.Status().Cursor.After(cursor); got != test.wantAdvance {
			t.Errorf("%s: the cursor has advanced = %t, want %t", name, got, test.wantAdvance)
		}
	}
}

func TestAuthorityThatMayNotSendAfterPoll(t *testing.T) {
	readLogAgain := func(a *Authority) { a.table.minIDToSend = a.shared.NextSnapshotID() }
	for name, test := range map[string]struct {
		change               func(*Authority)
		wantInRound, wantDue bool
	}{
		"it has not read its log": {
			func(a *Authority) { a.agenda.awaitsRows = false }, false, false,
		},
		"a comparison has read the log since":        {readLogAgain, true, false},
		"it has lost its comparison in the meantime": {(*Authority).discardComparisons, true, true},
	} {
		n := newPolling(t)
		n.agenda.awaitsRows = true
		share := n.readShare(n.table.cursor)
		test.change(n.Authority)
		n.ApplyPoll(t.Context(), nil, share)
		if isInRound := n.Status().IsInRound(); isInRound != test.wantInRound || n.agenda.isDue != test.wantDue {
			t.Errorf("%s: IsInRound() = %t and isDue = %t, want %t and %t",
				name, isInRound, n.agenda.isDue, test.wantInRound, test.wantDue)
		}
	}
}

// After a poll with new rows, a comparison that began earlier is too old to send from.
func TestOnlyNewRowsMakeAuthorityDue(t *testing.T) {
	n := newPolling(t)
	n.source = polledTable{exportOf("identifier,status", numberedRows(1, 1, "$ID,吊销"))}
	for _, wantDue := range []bool{true, false} {
		n.agenda.isDue = false
		n.table.minIDToSend = 0
		share := n.readShare(time.Now())
		trusttest.Must(0, n.storePoll(t.Context(), nil, share))
		if n.agenda.isDue != wantDue || (n.table.minIDToSend == share.ID) != wantDue {
			t.Errorf("isDue = %t and minIDToSend = %d after poll %d, want due: %t",
				n.agenda.isDue, n.table.minIDToSend, share.ID, wantDue)
		}
	}
}

func TestPersonsTokenGivesWayToAnother(t *testing.T) {
	var token string
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token = strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		w.WriteHeader(http.StatusBadRequest)
	}))
	defer node.Close()

	n := newPolling(t)
	n.shared.Node.Client = trusttest.Must(client.New(node.URL, client.Config{}))
	defer n.shared.Node.Client.Close()

	n.Connect([]string{"officer", "program"})
	for _, step := range []struct {
		err  error
		want string
	}{{errBadRow, "officer"}, {remote.ErrApprovalRequired, "program"}} {
		n.finishAttempt(step.err)
		if err := n.readLog(t.Context(), nil); err == nil || token != step.want {
			t.Errorf("readLog() after %v = %v with the token %q, want %q", step.err, err, token, step.want)
		}
	}
}

func TestCheckInfo(t *testing.T) {
	for _, c := range []struct {
		name             string
		ofState, ofToken string
		operated         bool
		want             string // in the error
	}{
		{"new state", "", localAuthority, true, ""},
		{"same authority", "310000 " + localAuthority, localAuthority, true, ""},
		{"state of another authority", "310000 " + localAuthority, listedAuthority, true, "belongs to"},
		{"unlisted authority", "", unlistedAuthority, true, "no anchor"},
		{"authority signs for itself", "", localAuthority, false, "signs its own batches"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newInfo()
			a.Authority = c.ofToken
			a.Operated = c.operated
			if c.ofToken != unlistedAuthority {
				a.Anchors = []list.Anchor{{Authority: c.ofToken}}
			}

			n := newOffline(t)
			n.store.Authority = c.ofState
			n.shared.CheckSelfSigning = func(code string) error { return errors.New(code + " signs its own batches") }
			err := n.checkInfo(a)
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("checkInfo(%+v) = %v", c, err)
			}
		})
	}
}

// A poll cannot accept a change for the better if it may have missed other rows of the licence.
func TestPolledLiftAsksForComparison(t *testing.T) {
	for name, test := range map[string]struct {
		before, after string
		want          bool
	}{
		"a lifted suspension":      {"暂扣,", "正常,", true},
		"a repaired date":          {"正常,soon", "正常,长期", true},
		"a date that is still bad": {"正常,soon", "正常,soon", false},
		"a time in the future":     {"暂扣,", "正常,,2999-01-01", false},
		"a suspension":             {"正常,", "暂扣,", false},
	} {
		n := newOffline(t)
		export := func(cells string) polledTable {
			cells += strings.Repeat(",", 2-strings.Count(cells, ","))
			rows := numberedRows(1, 1, "$ID,"+cells) + numberedRows(2, 9, "$ID,正常,,")
			return polledTable{exportOf("identifier,status,expires,changed", rows)}
		}

		n.source = export(test.before)
		trusttest.Must(0, n.refreshTableCopy())
		trusttest.Must(0, n.reconcile(t.Context(), nil))
		n.source = export(test.after)
		trusttest.Must(0, n.refreshTableCopy())
		if got := n.currentStatus().NeedsOneComparison; got != test.want {
			t.Errorf("%s: NeedsOneComparison = %t, want %t", name, got, test.want)
		}
	}
}
