package connector

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestServiceLogsOnlyChanges(t *testing.T) {
	log := new(strings.Builder)
	l := newServiceLog(slog.New(slog.NewTextHandler(log, nil)))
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
		l.recordPass(new(members), &PassOutcome{Store: &StoreOutcome{StoreCounts: step.counts}}, step.err)
		assertLogged(t, fmt.Sprint("pass ", i+1), log, step.want)
	}
}

func TestSlowPollsCauseOneWarning(t *testing.T) {
	var log strings.Builder
	w := warnings{log: slog.New(slog.NewTextHandler(&log, nil))}
	for _, step := range []struct{ slowPolls, want int }{{59, 0}, {59, 0}, {60, 1}, {200, 1}} {
		w.checkPoll(500*time.Millisecond, time.Second)
		for range step.slowPolls {
			w.checkPoll(501*time.Millisecond, time.Second)
		}

		if got := strings.Count(log.String(), "keeps the database busy"); got != step.want {
			t.Errorf("warnings after %d slow polls in a row = %d, want %d", step.slowPolls, got, step.want)
		}
	}
}

// The heartbeat interval is a minute.
func TestSlowComparisonCausesOneWarning(t *testing.T) {
	var log strings.Builder
	w := warnings{log: slog.New(slog.NewTextHandler(&log, nil))}
	for i, step := range []struct {
		duration       time.Duration
		waitedForLoads bool
		want           int
	}{{15 * time.Second, false, 0}, {time.Hour, true, 0}, {16 * time.Second, false, 1}, {time.Hour, false, 1}} {
		start := time.Now()
		run := &comparison{tableReadAt: start, finishedAt: start.Add(step.duration)}
		run.waitedForLoads = step.waitedForLoads
		w.checkComparison(run, time.Minute)
		if got := strings.Count(log.String(), "too large"); got != step.want {
			t.Errorf("warnings after comparison %d = %d, want %d", i+1, got, step.want)
		}
	}
}

func TestProgress(t *testing.T) {
	var got []string
	record := func(name string) func(done, total uint64) {
		return func(done, total uint64) { got = append(got, fmt.Sprint(name, " ", done, "/", total)) }
	}
	p := &progress{onLoad: record("load"), callbacks: ProgressCallbacks{
		OnRead:     record("read"),
		OnSend:     record("send"),
		OnPassDone: func() { got = append(got, "done") },
	}}

	for range 2 { // only the first comparison is reported
		p.reportRead(1, 10)
		p.startLoad(10)
		p.advanceLoad(4)
		onRow := p.trackSending(func() int { return 2 })
		onRow()
		onRow()
		p.endFirstPass()
	}

	want := []string{"read 1/10", "load 4/10", "send 1/2", "send 2/2", "send 1/2", "send 2/2", "done"}
	if !slices.Equal(got, want) {
		t.Errorf("progress = %q, want %q", got, want)
	}
}
