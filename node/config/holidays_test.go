package config

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
)

// A configured holiday calendar needs renewal if it is missing the current year, or from 15
// December in Beijing if it is missing the next year.
func TestHolidayDeadlines(t *testing.T) {
	for _, c := range []struct {
		holidays []string
		now      string
		wantDue  bool
	}{
		{holidays: nil, now: "2026-12-20T00:00:00Z", wantDue: false},
		{holidays: []string{"2026-10-01"}, now: "2026-12-14T15:59:59Z", wantDue: false},
		{holidays: []string{"2026-10-01"}, now: "2026-12-14T16:00:00Z", wantDue: true},
		{holidays: []string{"2026-10-01", "2027-01-01"}, now: "2026-12-20T00:00:00Z", wantDue: false},
		{holidays: []string{"2025-10-01", "2027-01-01"}, now: "2026-06-01T00:00:00Z", wantDue: true},
	} {
		now, err := trust.ParseTime(c.now)
		all := (&Config{Objections: Objections{Holidays: c.holidays}}).HolidayDeadlines(now)
		if due := len(all) > 0 && all[0].NeedsRenewal(now); err != nil || due != c.wantDue {
			t.Errorf("HolidayDeadlines(%v at %s) = %+v, %v, want due: %v", c.holidays, c.now, all, err, c.wantDue)
		}
	}
}
