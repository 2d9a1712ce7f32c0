package config

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
)

func TestHolidayDeadlines(t *testing.T) {
	for _, c := range []struct {
		holidays []string
		now      string
		due      bool
	}{
		{nil, "2026-12-20T00:00:00Z", false},
		{[]string{"2026-10-01"}, "2026-12-14T15:59:59Z", false},
		{[]string{"2026-10-01"}, "2026-12-14T16:00:00Z", true},
		{[]string{"2026-10-01", "2027-01-01"}, "2026-12-20T00:00:00Z", false},
		{[]string{"2025-10-01", "2027-01-01"}, "2026-06-01T00:00:00Z", true},
	} {
		now, err := trust.ParseTime(c.now)
		all := (&Config{Objections: Objections{Holidays: c.holidays}}).HolidayDeadlines(now)
		if due := len(all) > 0 && all[0].NeedsRenewal(now); err != nil || due != c.due {
			t.Errorf("HolidayDeadlines(%v at %s) = %+v, %v, want due: %v", c.holidays, c.now, all, err, c.due)
		}
	}
}
