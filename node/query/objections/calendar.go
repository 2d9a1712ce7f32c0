package objections

import (
	"cmp"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
)

var beijing = time.FixedZone("UTC+8", 8*3600)

// A calendar computes deadlines.
type calendar config.Objections

// due returns the deadline that follows a valid history, or zero if the objection is closed.
func (c calendar) due(steps []api.ObjectionStep) trust.Time {
	decide := cmp.Or(c.DecideDays, 5)
	switch steps[len(steps)-1].State {
	case api.ObjectionSending, api.ObjectionFiled:
		return c.after(steps[0].Time, cmp.Or(c.AcceptDays, 2))
	case api.ObjectionAccepted:
		return c.after(steps[1].Time, decide)
	case api.ObjectionChecking:
		return c.after(steps[1].Time, max(decide, cmp.Or(c.CheckingDays, 10)))
	}

	return 0
}

// incomplete reports whether the deadline of an open objection counts days of a year without
// configured holidays. It may then be too early.
func (c calendar) incomplete(steps []api.ObjectionStep) bool {
	start := steps[min(1, len(steps)-1)].Time
	due := c.due(steps)
	return !due.IsZero() && due >= (*config.Objections)(&c).HolidaysKnownUntil(start+24*3600)
}

// after returns the last second of a period of working days. The day of start does not count
// (民法典, article 201).
func (c calendar) after(start trust.Time, days int) trust.Time {
	year, month, date := start.Std().In(beijing).Date()
	day := time.Date(year, month, date, 23, 59, 59, 0, beijing)
	for days > 0 {
		if day = day.AddDate(0, 0, 1); c.works(day) {
			days--
		}
	}

	return trust.TimeOf(day)
}

func (c calendar) works(day time.Time) bool {
	if day.Weekday() == time.Saturday || day.Weekday() == time.Sunday {
		return slices.Contains(c.Workdays, day.Format(time.DateOnly))
	}

	return !slices.Contains(c.Holidays, day.Format(time.DateOnly))
}
