package objections

import (
	"cmp"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
)

var beijingZone = time.FixedZone("UTC+8", 8*3600)

// A workCalendar computes deadlines.
type workCalendar config.Objections

// deadline returns the next deadline for a valid history of steps, or zero if the objection is
// closed.
func (c workCalendar) deadline(steps []api.ObjectionStep) trust.Time {
	decideDays := cmp.Or(c.DecideDays, 5)
	switch steps[len(steps)-1].State {
	case api.ObjectionSending, api.ObjectionFiled:
		return c.addWorkingDays(steps[0].Time, cmp.Or(c.AcceptDays, 2))
	case api.ObjectionAccepted:
		return c.addWorkingDays(steps[1].Time, decideDays)
	case api.ObjectionChecking:
		return c.addWorkingDays(steps[1].Time, max(decideDays, cmp.Or(c.CheckingDays, 10)))
	}

	return 0
}

// hasUnknownHolidays reports whether the deadline of an open objection counts days in a year for
// which no holidays are configured. If so, the deadline may be too early.
func (c workCalendar) hasUnknownHolidays(steps []api.ObjectionStep) bool {
	start := steps[min(1, len(steps)-1)].Time
	deadline := c.deadline(steps)
	return !deadline.IsZero() && deadline >= (*config.Objections)(&c).HolidaysKnownUntil(start+24*3600)
}

// addWorkingDays returns the last second of a period of working days. The day on which the period
// starts does not count (民法典, article 201).
func (c workCalendar) addWorkingDays(start trust.Time, days int) trust.Time {
	year, month, dayOfMonth := start.Std().In(beijingZone).Date()
	day := time.Date(year, month, dayOfMonth, 23, 59, 59, 0, beijingZone)
	for days > 0 {
		if day = day.AddDate(0, 0, 1); c.isWorkingDay(day) {
			days--
		}
	}

	return trust.TimeOf(day)
}

func (c workCalendar) isWorkingDay(day time.Time) bool {
	if day.Weekday() == time.Saturday || day.Weekday() == time.Sunday {
		return slices.Contains(c.Workdays, day.Format(time.DateOnly))
	}

	return !slices.Contains(c.Holidays, day.Format(time.DateOnly))
}
