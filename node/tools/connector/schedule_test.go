package connector

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

var (
	errBadRow   = errors.New("a bad row")
	errNodeDown = transientError{errors.New("the node is down")}
)

// newPollingStore returns a store whose two tenants have stored a comparison of 99 rows each. The builder
// receives the log.
func newPollingStore(t *testing.T) (c *Connector, first, second *tenant, log *strings.Builder) {
	c = newOfflineStore(t, "")
	log = new(strings.Builder)
	c.cfg.Log = slog.New(slog.NewTextHandler(log, nil))
	c.skipsBusyTenants = true
	tenants := c.members.Load().tenants
	for _, tenant := range tenants {
		tenant.log = c.cfg.Log
		tenant.authority = newParserWithKeys(1).authorityInfo
		tenant.authority.Interval = 900
		tenant.lastComparison = &readResult{
			ReadResult: source.ReadResult{AsOf: time.Now(), SupportsIncremental: true},
			authority:  tenant.authority,
		}
		tenant.nextReadSince = time.Now()
		tenant.lastHeartbeatAt = time.Now()
		tenant.hasSent = true
		tenant.routedRows.Store(99)
		tenant.publishStatus()
	}

	return c, tenants[0], tenants[1], log
}

func TestComparisonUrgency(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*tenant)
		want   float64
	}{
		"all is well":                {func(*tenant) {}, 0},
		"it has missed a comparison": {func(t *tenant) { t.awaitsComparison = true }, 1},
		"it has lost its comparison": {func(t *tenant) { t.discardComparisons() }, 1},
		"it has just dropped out":    {func(t *tenant) { t.finishPoll(errBadRow) }, 1},
		"it is still comparing": {func(t *tenant) {
			t.awaitsComparison = true
			t.isComparing.Store(true)
		}, 0},
		"its table looks incomplete": {func(t *tenant) { t.outcome.Hold = &Hold{} }, 0.5},
		"its mass change is held":    {func(t *tenant) { t.outcome.Hold = &Hold{Contained: true} }, 0},
		"some files have no row":     {func(t *tenant) { t.outcome.Hold = &Hold{WithoutRow: 1} }, 0},
		"the node is down":           {func(t *tenant) { t.finishPoll(errNodeDown) }, 0.5},
		"its comparisons fail": {func(t *tenant) {
			t.awaitsComparison = true
			t.failComparison(errBadRow)
		}, 0.5},
		"it keeps failing": {func(t *tenant) {
			t.awaitsComparison = true
			t.finishAttempt(errBadRow)
			t.finishPoll(errBadRow)
		}, 0.5},
	} {
		c, first, _, _ := newPollingStore(t)
		test.change(first)
		first.publishStatus()
		if got := c.comparisonUrgency(); got != test.want {
			t.Errorf("%s: comparisonUrgency() = %v, want %v", name, got, test.want)
		}
	}
}

func TestAuthorityStates(t *testing.T) {
	makeStale := func(t *tenant) {
		t.lastComparison.ReadResult = source.ReadResult{AsOf: time.Now().Add(-time.Hour)} // an export has no polls
	}
	for name, test := range map[string]struct {
		change func(*tenant)
		want   string
	}{
		"all is well":         {func(*tenant) {}, "up-to-date "},
		"a lost race":         {func(t *tenant) { t.finishAttempt(errLogChanged) }, "up-to-date "},
		"a failed comparison": {func(t *tenant) { t.failComparison(errBadRow) }, "failing a bad row"},
		"an old export":       {makeStale, "failing the rows are older"},
		"a failure after a hold": {func(t *tenant) {
			t.outcome.Hold = &Hold{}
			t.err = errBadRow
		}, "failing a bad row"},
		"a dry run on an old export": {func(t *tenant) {
			makeStale(t)
			t.cfg.DryRun = true
		}, "up-to-date "},
	} {
		c, first, _, _ := newPollingStore(t)
		test.change(first)
		first.publishStatus()
		outcome := c.currentOutcome()
		a := outcome.Store.Authorities[0]
		if got := fmt.Sprint(a.State, " ", a.Error); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: the authority is %q, want %q", name, got, test.want)
		}

		if want := name == "an old export"; outcome.Stale != want {
			t.Errorf("%s: Stale = %t, want %t", name, outcome.Stale, want)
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
		_, first, _, log := newPollingStore(t)
		if !test.wasPolling {
			first.discardComparisons()
		}

		for range 2 {
			first.finishComparison(t.Context(), nil, participant{}, nil, test.err)
		}

		if got := first.canPoll() && first.err == nil; got != test.wantsPolls || first.hasDroppedOut == got {
			t.Errorf("%s: polls continue = %t, dropped out = %t", test.name, got, first.hasDroppedOut)
		}

		if got := strings.Count(log.String(), "level=ERROR"); got != test.wantLogged {
			t.Errorf("%s: logged errors = %d, want %d", test.name, got, test.wantLogged)
		}
	}
}

func TestCancelledComparisonIsNotAFailure(t *testing.T) {
	_, first, _, _ := newPollingStore(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	first.finishComparison(ctx, nil, participant{}, nil, ctx.Err())
	if first.comparisonErr != nil {
		t.Errorf("error after a cancelled comparison = %v, want nil", first.comparisonErr)
	}
}

// The comparison has used a copy of the log that has since been reset or corrected.
func TestOutdatedComparisonIsDiscarded(t *testing.T) {
	c, first, _, _ := newPollingStore(t)
	result := &readResult{rows: newRowSorter(""), snapshotID: c.lastSnapshotID.Add(1)}
	first.discardComparisons()
	first.finishComparison(t.Context(), nil, participant{}, result, nil)
	if first.lastComparison != nil {
		t.Error("the comparison was stored")
	}
}

func TestWhichPollMayBeStored(t *testing.T) {
	_, first, _, _ := newPollingStore(t)
	first.storedSnapshotID = 5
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
		s := &snapshot{id: test.id, since: first.nextReadSince.Add(test.since)}
		if got := first.canStorePoll(s); got != test.want {
			t.Errorf("%s: canStorePoll() = %t, want %t", test.name, got, test.want)
		}
	}

	first.discardComparisons()
	if first.canStorePoll(&snapshot{id: 6, since: first.nextReadSince}) {
		t.Error("canStorePoll() = true for an authority without a comparison")
	}
}

// The first authority's cursor is a day older than the second's.
func TestWhoTakesPartInPoll(t *testing.T) {
	const firstOnly, secondOnly, both = "first", "second", "first second"
	dropOut := func(t *tenant) { t.finishAttempt(errBadRow) }
	for name, test := range map[string]struct {
		change, changeSecond func(*tenant)
		wantDue, wantCursor  string
	}{
		"all is well":           {func(*tenant) {}, nil, both, firstOnly},
		"it has dropped out":    {dropOut, nil, secondOnly, secondOnly},
		"both have dropped out": {dropOut, dropOut, both, firstOnly},
		"it has no comparison":  {(*tenant).discardComparisons, nil, secondOnly, secondOnly},
		"it is busy":            {(*tenant).lock, nil, secondOnly, secondOnly},
		"its log was read late": {func(t *tenant) { t.awaitsRows = true }, nil, secondOnly, firstOnly},
		"its heartbeat is held": {func(t *tenant) { t.outcome.Hold = &Hold{} }, nil, secondOnly, firstOnly},
		"held, but with new rows": {func(t *tenant) {
			t.outcome.Hold = &Hold{}
			t.isDue = true
		}, nil, both, firstOnly},
	} {
		c, first, second, _ := newPollingStore(t)
		names := map[*tenant]string{first: firstOnly, second: secondOnly}
		first.nextReadSince = first.nextReadSince.AddDate(0, 0, -1)
		cursors := map[string]time.Time{firstOnly: first.nextReadSince, secondOnly: second.nextReadSince}
		test.change(first)
		if test.changeSecond != nil {
			test.changeSecond(second)
		}

		var due []string
		for _, tenant := range c.dueTenants() {
			due = append(due, names[tenant])
		}

		if got := strings.Join(due, " "); got != test.wantDue {
			t.Errorf("%s: dueTenants() = %q, want %q", name, got, test.wantDue)
		}

		if got := c.oldestCursor(); !got.Equal(cursors[test.wantCursor]) {
			t.Errorf("%s: oldestCursor() = %s, want that of the %s authority", name, got, test.wantCursor)
		}
	}
}

func TestOldestLogsAreReadFirst(t *testing.T) {
	var oldest oldestLogs
	for _, id := range []uint64{7, 2, 9, 1, 8, 3} {
		oldest.add(&tenant{logReadID: id})
	}

	var got []uint64
	for _, entry := range oldest {
		got = append(got, entry.readID)
	}

	if want := []uint64{1, 2, 3, 7}; !slices.Equal(got, want) {
		t.Errorf("oldest logs = %v, want %v", got, want)
	}
}

func TestOrderOfParticipants(t *testing.T) {
	s := &snapshot{shares: map[*tenant]*share{}}
	var participants []participant
	for name, rowCount := range map[string]int{"large": 9, "small": 1, "small load": 2, "large load": 8} {
		p := participant{tenant: &tenant{code: name}, startsLoading: strings.HasSuffix(name, "load")}
		s.shares[p.tenant] = &share{rowCount: rowCount}
		participants = append(participants, p)
	}

	sortParticipants(participants, s)
	var got []string
	for _, p := range participants {
		got = append(got, p.tenant.code)
	}

	if want := []string{"large", "small", "small load", "large load"}; !slices.Equal(got, want) {
		t.Errorf("order = %q, want %q", got, want)
	}
}

func TestSlowComparisonOfStoreWarnsOnce(t *testing.T) {
	c, _, _, log := newPollingStore(t)
	for i, step := range []struct {
		hasFirstLoad bool
		want         int
	}{{true, 0}, {false, 1}, {false, 1}} {
		start := time.Now()
		run := &comparison{tableReadAt: start, finishedAt: start.Add(time.Hour), hasFirstLoad: step.hasFirstLoad}
		c.warnAboutSlowComparison(run)
		if got := strings.Count(log.String(), "too large"); got != step.want {
			t.Errorf("warnings after comparison %d = %d, want %d", i+1, got, step.want)
		}
	}
}

func TestWhichErrorsAreTransient(t *testing.T) {
	for status, want := range map[int]struct{ isTransient, isTokenRefused bool }{
		http.StatusBadRequest:          {false, false},
		http.StatusUnauthorized:        {false, true},
		http.StatusForbidden:           {false, true},
		http.StatusTooManyRequests:     {true, false},
		http.StatusInternalServerError: {true, false},
	} {
		err := markIfNodeFailed(&client.ProblemError{Problem: api.Problem{Status: status}})
		if isTransient(err) != want.isTransient || isTokenRefused(err) != want.isTokenRefused {
			t.Errorf("status %d: transient = %t, token refused = %t, want %+v",
				status, isTransient(err), isTokenRefused(err), want)
		}
	}
}

func TestPersonsTokenGivesWayToAnother(t *testing.T) {
	_, first, _, _ := newPollingStore(t)
	first.tokens.Store(&[]string{"officer", "program"})
	first.token = "officer"
	for _, step := range []struct {
		err  error
		want string
	}{{errBadRow, "officer"}, {ErrApprovalRequired, "program"}} {
		first.finishAttempt(step.err)
		if first.token != step.want {
			t.Errorf("token after %v = %q, want %q", step.err, first.token, step.want)
		}
	}
}

func TestAuthorityIsNamedWhenItsStateChanges(t *testing.T) {
	_, first, _, log := newPollingStore(t)
	for i, step := range []struct {
		err  error
		want string
	}{
		{nil, ""},
		{errNodeDown, ""},
		{nil, ""},
		{errBadRow, "a bad row"},
		{errBadRow, ""},
		{ErrUnmappedStatus, "unmapped"},
		{nil, "no longer fails"},
	} {
		log.Reset()
		first.finishAttempt(step.err)
		assertLogged(t, fmt.Sprint("step ", i+1), log, step.want)
	}
}

// assertLogged checks that the log contains want, or is empty if want is.
func assertLogged(t *testing.T, name string, log *strings.Builder, want string) {
	t.Helper()
	if got := log.String(); (got == "") != (want == "") || !strings.Contains(got, want) {
		t.Errorf("%s: log = %q, want %q", name, got, want)
	}
}

func TestChangesOfMembersAreLogged(t *testing.T) {
	c, first, _, log := newPollingStore(t)
	one := &members{tenants: []*tenant{first}, byCode: map[string]*tenant{first.code: first}}
	two := c.members.Load()
	withProfile := func(err error) *members { return &members{unusableProfiles: []Profile{{Name: "a", Err: err}}} }
	for _, test := range []struct {
		name          string
		before, after *members
		want          string
	}{
		{"the start", &members{}, two, ""},
		{"no change", two, two, ""},
		{"a new profile", one, two, "now connected"},
		{"a removed profile", two, one, "no longer has a usable profile"},
		{"a refused profile", withProfile(errNodeDown), withProfile(errBadRow), "cannot use a profile"},
		{"the same again", withProfile(errBadRow), withProfile(errBadRow), ""},
		{"an outage of the node", &members{}, withProfile(errNodeDown), ""},
	} {
		log.Reset()
		c.logMemberChanges(test.before, test.after)
		assertLogged(t, test.name, log, test.want)
	}
}

func TestServiceLogsOnlyChanges(t *testing.T) {
	c, _, _, log := newPollingStore(t)
	l := runLog{connector: c}
	for i, step := range []struct {
		counts StoreCounts
		err    error
		want   string
	}{
		{StoreCounts{}, nil, ReadyMessage},
		{StoreCounts{Loading: 3}, nil, "loading=3"},
		{StoreCounts{Loading: 2, UpToDate: 1}, nil, ""},
		{StoreCounts{Loading: 1, UpToDate: 1, Failing: 1}, nil, "failing=1"},
		{StoreCounts{UpToDate: 2, Failing: 1}, nil, "loading=0"},
		{StoreCounts{UpToDate: 2, Failing: 1}, errBadRow, "a bad row"},
		{StoreCounts{UpToDate: 2, Failing: 1}, errBadRow, ""},
		{StoreCounts{UpToDate: 2, Failing: 1}, nil, ReadyMessage},
		{StoreCounts{UpToDate: 1, Failing: 1, Loading: 1}, nil, "loading=1"},
	} {
		log.Reset()
		l.recordPass(&PassOutcome{Store: &StoreOutcome{StoreCounts: step.counts}}, step.err)
		assertLogged(t, fmt.Sprint("pass ", i+1), log, step.want)
	}
}

// Each pass has taken a minute.
func TestPauseAfterPass(t *testing.T) {
	for _, test := range []struct {
		name                       string
		isStore, canPoll, isHeld   bool
		isFirstPass, awaitsUpgrade bool
		want                       time.Duration
	}{
		{name: "a poll", canPoll: true, want: time.Second},
		{name: "a table without times", want: time.Minute},
		{name: "a held table", canPoll: true, isHeld: true, want: time.Minute},
		{name: "a held first load", canPoll: true, isHeld: true, isFirstPass: true, want: time.Second},
		{name: "a refused batch", canPoll: true, awaitsUpgrade: true, want: 10 * time.Second},
		{name: "a store with a held authority", isStore: true, canPoll: true, isHeld: true, want: time.Second},
	} {
		c, _, _, _ := newPollingStore(t)
		c.skipsBusyTenants = test.isStore
		for _, tenant := range c.members.Load().tenants {
			tenant.lastComparison.SupportsIncremental = test.canPoll
			tenant.needsReconcile = test.isHeld
			tenant.publishStatus()
		}

		if got := c.pauseAfterPass(time.Minute, test.isFirstPass, test.awaitsUpgrade); got != test.want {
			t.Errorf("%s: pauseAfterPass() = %s, want %s", test.name, got, test.want)
		}
	}
}

func TestWhenPassWaitsForComparison(t *testing.T) {
	for _, test := range []struct {
		name                       string
		hasLostRace, hasComparison bool
		want                       bool
	}{
		{"an authority has failed its first load", false, false, false},
		{"a poll can settle a lost race", true, true, false},
		{"the log was reset during the pass", true, false, true},
	} {
		c, first, _, _ := newPollingStore(t)
		if test.hasLostRace {
			first.err = errLogChanged
		}

		if !test.hasComparison {
			first.discardComparisons()
		}

		first.publishStatus()
		if got := c.needsFullComparison(); got != test.want {
			t.Errorf("%s: needsFullComparison() = %t, want %t", test.name, got, test.want)
		}
	}
}
