//go:build integration

package feed

import (
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

func TestCountEvent(t *testing.T) {
	midnight := trust.Time(time.Date(2030, 1, 2, 0, 0, 0, 0, trust.ChinaZone).Unix())
	for _, tt := range []struct {
		name      string
		connector bool
		want      []int
	}{
		{"an officer's by batch", false, []int{2, 1, 1}},
		{"a connector's by day", true, []int{3, 1}},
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

			if !slices.EqualFunc(changes, tt.want, func(c api.ActivityEntry, n int) bool { return c.Events == n }) {
				t.Errorf("changes = %+v, want the counts %v", changes, tt.want)
			}
		})
	}
}
