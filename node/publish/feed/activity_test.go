//go:build integration

package feed

import (
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// Four events are counted, newest first: two of one batch at the end of a day in Beijing, one at
// the start of that day, and one on the day before.
func TestCountEvent(t *testing.T) {
	midnight := trust.Time(time.Date(2030, 1, 2, 0, 0, 0, 0, trust.ChinaZone).Unix())
	for _, tt := range []struct {
		name       string
		connector  bool
		wantCounts []int
	}{
		{name: "an officer's by batch", connector: false, wantCounts: []int{2, 1, 1}},
		{name: "a connector's by day", connector: true, wantCounts: []int{3, 1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var changes []api.ActivityEntry
			for _, recordedAt := range []trust.Time{midnight + 86399, midnight + 86399, midnight, midnight - 1} {
				changes = countEvent(changes, api.ActivityEntry{
					Recorded:  recordedAt,
					Position:  uint64(recordedAt),
					Events:    1,
					Connector: tt.connector,
				})
			}

			hasCount := func(c api.ActivityEntry, n int) bool { return c.Events == n }
			if !slices.EqualFunc(changes, tt.wantCounts, hasCount) {
				t.Errorf("changes = %+v, want the counts %v", changes, tt.wantCounts)
			}
		})
	}
}
