//go:build integration

package model_test

import (
	"strings"
	"testing"
	"time"
)

func TestStoreSendsSummariesOnlyWithNews(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		countSummaries := func() int { return w.requestCounts[summariesPath] }
		w.start()
		for _, step := range []struct {
			name     string
			change   func()
			duration time.Duration
			want     int
		}{
			{"the first comparison", func() {}, time.Minute, storeAuthorityCount},
			{"a suspension", func() { w.setStatus("suspended", 1, 0) }, storeInterval, 0},
			{"a bad row", func() { w.setStatus("gibberish", 2, 0) }, storeInterval, 1},
			{"an hour", func() {}, time.Hour, storeAuthorityCount},
		} {
			step.change()
			if got := w.countDuring(step.duration, countSummaries); got != step.want {
				t.Errorf("summaries after %s = %d, want %d", step.name, got, step.want)
			}
		}
	})
}

func TestStoreHungSummaryHoldsNothingBack(t *testing.T) {
	inStore(t, func(w *storeWorld) {
		w.hangsOnSummaries = true
		w.startAndLoad()
		w.setStatus("revoked", 7, 0)
		w.sleep(3 * time.Second)
		w.assertResult("invalid", 7, 0)

		w.sleep(2 * storeInterval)
		for authority := range storeAuthorityCount {
			w.assertResult("valid", authority, 1)
		}

		if got := strings.Count(w.logText(), "cannot report"); got != 1 {
			t.Errorf("the log has %d warnings about summaries, want 1:\n%s", got, w.logText())
		}

		w.change(func() { w.hangsOnSummaries = false })
		got := w.countDuring(storeInterval, func() int { return w.requestCounts[summariesPath] })
		if got < storeAuthorityCount {
			t.Errorf("summaries after the recovery = %d, want one for each authority", got)
		}
	})
}
