package i18n

import (
	"time"

	"github.com/hutong-project/hutong/trust"
)

// Time returns t for a person. Chinese has Beijing time, whatever the machine's zone:
// 2026-11-22T16:00:00+08:00. That form names its zone and has no space, so it can be copied into a
// flag or a sheet. English has local time, with UTC in parentheses if that differs.
func (l Language) Time(t trust.Time) string {
	if l == ZH {
		beijing := t.Std().In(trust.ChinaZone)
		if beijing.Year() > 9999 {
			return t.String() // it means "no end", and RFC 3339 has no year 10000
		}

		return beijing.Format(time.RFC3339)
	}

	local := t.Std().Local().Format(time.RFC3339)
	if local == t.String() {
		return local
	}

	return local + " (" + t.String() + ")"
}

// inBeijing returns an argument of a message in Beijing time if all of it is a time in UTC. A time
// inside a path, a remark or quotation marks therefore stays.
func inBeijing(arg string) string {
	if len(arg) != len("2006-01-02T15:04:05Z") {
		return arg // nearly every argument, so that the search formats few errors
	}

	t, err := trust.ParseTime(arg)
	if err != nil {
		return arg
	}

	return ZH.Time(t)
}
