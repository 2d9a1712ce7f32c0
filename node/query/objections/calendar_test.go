package objections

import (
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// An objection must be accepted or refused within two working days. The calendar has holidays only
// for 2026, so it is incomplete if those days reach into a different year.
func TestIncompleteCalendar(t *testing.T) {
	c := workCalendar{Holidays: []string{"2026-10-01"}}
	for start, want := range map[string]bool{
		"2025-12-30T02:00:00Z": true,
		"2025-12-31T02:00:00Z": false, // the day of the start does not count
		"2026-12-29T02:00:00Z": false,
		"2026-12-30T02:00:00Z": true,
	} {
		got := c.hasUnknownHolidays([]api.ObjectionStep{{
			State: api.ObjectionFiled,
			Time:  trusttest.Must(trust.ParseTime(start)),
		}})
		if got != want {
			t.Errorf("hasUnknownHolidays(filed at %s) = %v, want %v", start, got, want)
		}
	}
}

// An objection is filed in 2027, and only one of the two provinces has that year's holidays. The
// filer is told that they are unknown unless the home province has them.
func TestUnknownHolidaysReachTheFiler(t *testing.T) {
	for _, unknown := range []bool{true, false} {
		w := newWorld(t)
		configured := map[bool]*province{true: w.filing, false: w.home}[unknown]
		configured.cfg.Settings().Holidays = []string{"2027-10-01"}
		if o := w.fileObjection(); o.HolidaysUnknown != unknown {
			t.Errorf("HolidaysUnknown = %v, want %v", o.HolidaysUnknown, unknown)
		}
	}
}
