package connector

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
)

func TestOldestLogsAreReadFirst(t *testing.T) {
	var oldest oldestLogs
	for _, id := range []uint64{7, 2, 9, 1, 8, 3} {
		oldest.add(nil, id)
	}

	var got []uint64
	for _, entry := range oldest {
		got = append(got, entry.readID)
	}

	if want := []uint64{1, 2, 3, 7}; !slices.Equal(got, want) {
		t.Errorf("oldest logs = %v, want %v", got, want)
	}
}

// setStatuses replaces what the connector reads from its authorities, in their order.
func setStatuses(c *Connector, statuses ...authority.Status) {
	for i, a := range c.table.members().authorities {
		*a.Status() = statuses[i]
	}
}

// polling returns the status of an authority that is in order, after the given change.
func polling(change func(*authority.Status)) authority.Status {
	status := authority.Status{HeartbeatInterval: 15 * time.Minute, Cursor: time.Now(), HasSent: true}
	if change != nil {
		change(&status)
	}

	return status
}

func TestOrderOfParts(t *testing.T) {
	rowCounts := map[string]int{"LARGE": 9, "SMALL": 1, "SMALLLOAD": 2, "LARGELOAD": 8}
	export := "handle,status,authority\n"
	for code, count := range rowCounts {
		export += strings.Repeat("1,正常,"+code+"\n", count)
	}

	c, _ := newOfflineStore(t, export, slices.Collect(maps.Keys(rowCounts))...)
	var parts []*authority.Comparison
	for code, a := range c.table.members().byCode {
		parts = append(parts, &authority.Comparison{Authority: a, StartsLoading: strings.HasSuffix(code, "LOAD")})
	}

	s, _ := c.table.read(t.Context(), time.Time{})
	defer s.Close()

	sortParts(parts, s)
	var got []string
	for _, part := range parts {
		got = append(got, part.Authority.Code())
	}

	if want := []string{"LARGE", "SMALL", "SMALLLOAD", "LARGELOAD"}; !slices.Equal(got, want) {
		t.Errorf("order = %q, want %q", got, want)
	}
}

// The last comparison took a second. The first of two authorities of equal size is changed.
func TestComparisonDelay(t *testing.T) {
	needsOne := func(s *authority.Status) { s.NeedsOneComparison = true }
	needsRepair := func(s *authority.Status) { s.AwaitsRepair = true }
	for name, test := range map[string]struct {
		change      func(*authority.Status)
		isComparing bool
		want        time.Duration
	}{
		"all is well": {nil, false, 100 * time.Second},
		"it has a short interval": {
			func(s *authority.Status) { s.HeartbeatInterval = time.Minute }, false, 15 * time.Second,
		},
		"it has missed a comparison":      {needsOne, false, 4 * time.Second},
		"it is still comparing":           {needsOne, true, 100 * time.Second},
		"it awaits a repair":              {needsRepair, false, 8 * time.Second},
		"it is comparing after a failure": {needsRepair, true, 100 * time.Second},
	} {
		c, _ := newOfflineStore(t, "", "A", "B")
		setStatuses(c, polling(test.change), polling(nil))
		if test.isComparing {
			part := authority.Comparison{Authority: c.table.members().byCode["A"]}
			part.Begin()
		}

		start := time.Now()
		c.lastComparison = &comparison{startedAt: start, finishedAt: start.Add(time.Second)}
		if got := c.comparisonDelay(); got != test.want {
			t.Errorf("%s: comparisonDelay() = %s, want %s", name, got, test.want)
		}
	}
}

func TestComparisonIsDueAtOnceIfNobodyCanPoll(t *testing.T) {
	c, _ := newOfflineStore(t, "", "A")
	c.lastComparison = &comparison{startedAt: time.Now().Add(-time.Minute), finishedAt: time.Now()}
	if !c.isComparisonDue(false) {
		t.Error("isComparisonDue() = false for an authority without a comparison, want true")
	}
}

// The first authority's cursor is a day older than the second's.
func TestOldestCursor(t *testing.T) {
	now := time.Now()
	old := now.AddDate(0, 0, -1)
	for name, test := range map[string]struct {
		first, second authority.Status
		want          time.Time
	}{
		"all is well":          {authority.Status{Cursor: old}, authority.Status{Cursor: now}, old},
		"it has no comparison": {authority.Status{}, authority.Status{Cursor: now}, now},
		"it has dropped out": {
			authority.Status{Cursor: old, HasDroppedOut: true}, authority.Status{Cursor: now}, now,
		},
		"both have dropped out": {
			authority.Status{Cursor: old, HasDroppedOut: true}, authority.Status{Cursor: now, HasDroppedOut: true}, old,
		},
	} {
		c, _ := newOfflineStore(t, "", "A", "B")
		setStatuses(c, test.first, test.second)
		if got := oldestCursor(c.table.members().authorities); !got.Equal(test.want) {
			t.Errorf("%s: oldestCursor() = %s, want %s", name, got, test.want)
		}
	}
}

// Each pass has taken a minute.
func TestPauseAfterPass(t *testing.T) {
	held := polling(func(s *authority.Status) { s.NeedsReconcile = true })
	for name, test := range map[string]struct {
		first, second authority.Status
		err           error
		want          time.Duration
	}{
		"a poll":                {polling(nil), polling(nil), nil, time.Second},
		"a refused batch":       {polling(nil), polling(nil), ErrApprovalRequired, 10 * time.Second},
		"one authority is held": {held, polling(nil), nil, time.Second},
		"all are held":          {held, held, nil, time.Minute},
	} {
		c, _ := newOfflineStore(t, "", "A", "B")
		setStatuses(c, test.first, test.second)
		if got := c.pauseAfterPass(time.Minute, test.err); got != test.want {
			t.Errorf("%s: pauseAfterPass() = %s, want %s", name, got, test.want)
		}
	}
}

func TestWhenPassWaitsForComparison(t *testing.T) {
	for name, test := range map[string]struct {
		first authority.Status
		want  bool
	}{
		"an authority has failed its first load": {authority.Status{}, false},
		"a poll can settle a lost race":          {polling(func(s *authority.Status) { s.HasLostRace = true }), false},
		"the log was reset during the pass":      {authority.Status{HasLostRace: true}, true},
	} {
		c, _ := newOfflineStore(t, "", "A", "B")
		setStatuses(c, test.first, polling(nil))
		if got := c.mustWaitForComparison(); got != test.want {
			t.Errorf("%s: mustWaitForComparison() = %t, want %t", name, got, test.want)
		}
	}
}
