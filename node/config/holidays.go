package config

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/trust"
)

// holidayNotice is how long before its end the calendar is due, in seconds: from 15 December. The
// State Council's notice has appeared by then.
const holidayNotice = 17 * 24 * 3600

// HolidaysKnownUntil returns the start of the first year in Beijing, from that of t on, for which
// no holiday is configured. Every year has holidays, so the calendar is unknown from then on.
func (o *Objections) HolidaysKnownUntil(t trust.Time) trust.Time {
	year := t.Std().In(trust.ChinaZone).Year()
	for slices.ContainsFunc(o.Holidays, func(day string) bool {
		return strings.HasPrefix(day, strconv.Itoa(year)+"-")
	}) {
		year++
	}

	return trust.TimeOf(time.Date(year, time.January, 1, 0, 0, 0, 0, trust.ChinaZone))
}

// HolidayDeadlines returns the end of the holiday calendar, or nothing if the province keeps none.
func (c *Config) HolidayDeadlines(now trust.Time) []expiry.Deadline {
	if len(c.Objections.Holidays) == 0 {
		return nil
	}

	until := c.Objections.HolidaysKnownUntil(now)
	return []expiry.Deadline{
		{
			Kind:      expiry.Holidays,
			Province:  c.Code(),
			Name:      "the holiday calendar",
			NotBefore: until - 3*holidayNotice,
			ExpiresAt: until,
			Remedy:    "deadlines of objections then count holidays as working days: add the next year to objections.holidays",
		},
	}
}
