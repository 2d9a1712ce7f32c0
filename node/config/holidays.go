package config

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/trust"
)

// holidayNoticeSeconds is how long before its expiry the calendar becomes due for renewal, that is,
// from 15 December. The State Council has published its notice by then.
const holidayNoticeSeconds = 17 * 24 * 3600

// HolidaysKnownUntil returns the start, in Beijing time, of the first year from t's year onwards
// for which no holiday is configured. Every year has holidays, so the calendar is unknown from then
// on.
func (o *Objections) HolidaysKnownUntil(t trust.Time) trust.Time {
	year := t.Std().In(trust.ChinaZone).Year()
	for slices.ContainsFunc(o.Holidays, func(day string) bool {
		return strings.HasPrefix(day, strconv.Itoa(year)+"-")
	}) {
		year++
	}

	return trust.TimeOf(time.Date(year, time.January, 1, 0, 0, 0, 0, trust.ChinaZone))
}

// HolidayDeadlines returns the expiry of the holiday calendar, or nil if the province does not keep
// a calendar.
func (c *Config) HolidayDeadlines(now trust.Time) []expiry.Deadline {
	if len(c.Objections.Holidays) == 0 {
		return nil
	}

	expiresAt := c.Objections.HolidaysKnownUntil(now)
	return []expiry.Deadline{
		{
			Kind:      expiry.KindHolidays,
			Province:  c.ProvinceCode(),
			Name:      "the holiday calendar",
			NotBefore: expiresAt - 3*holidayNoticeSeconds,
			ExpiresAt: expiresAt,
			Remedy:    "once it expires, objection deadlines count holidays as working days; add the next year to objections.holidays",
		},
	}
}
