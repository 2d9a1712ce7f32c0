//go:build integration

package model_test

import (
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
