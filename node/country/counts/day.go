package counts

import (
	"errors"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// A Day is a calendar day in China Standard Time, counted from 1970-01-01. Its text is like 2026-12-27.
type Day int32

const (
	// A day's report is signed an hour after its end, so that late records of use are in it. It is due after another hour.
	signAfter = time.Hour
	dueAfter  = 2 * time.Hour
	// maxDays is the longest period: five weeks, which hold any month.
	maxDays = 35
)

const chinaOffset, daySeconds = 8 * 3600, 24 * 3600

func dayOf(t trust.Time) Day { return Day((t + chinaOffset) / daySeconds) }

// lastEnded returns the newest day that ended at least ago before now.
func lastEnded(now trust.Time, ago time.Duration) Day { return dayOf(now.Add(-ago)) - 1 }

// oldest returns the first day whose reports are kept.
func oldest(now trust.Time) Day { return dayOf(now) - maxDays - 1 }

func (d Day) String() string { return time.Unix(int64(d)*daySeconds, 0).UTC().Format(time.DateOnly) }

// MarshalText returns the date.
func (d Day) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText reads a date. The error does not repeat the text.
func (d *Day) UnmarshalText(text []byte) error {
	t, err := time.Parse(time.DateOnly, string(text))
	if err != nil {
		return errors.New("want a date such as 2026-12-27")
	}
	*d = Day(t.Unix() / daySeconds)
	return nil
}
