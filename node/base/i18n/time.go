package i18n

import (
	"time"

	"github.com/hutong-project/hutong/trust"
)

// FormatTime formats t for display. Chinese uses Beijing time, whatever the machine's zone:
// 2026-11-22T16:00:00+08:00. That form names its zone and has no space, so it can be copied into a
// flag or a sheet. English has local time, with UTC in parentheses if that differs.
func (l Language) FormatTime(t trust.Time) string {
	if l == ZH {
		beijingTime := t.Std().In(trust.ChinaZone)
		if beijingTime.Year() > 9999 {
			return t.String() // This means "no expiry", and RFC 3339 has no year 10000.
		}

		return beijingTime.Format(time.RFC3339)
	}

	local := t.Std().Local().Format(time.RFC3339)
	if local == t.String() {
		return local
	}

	return local + " (" + t.String() + ")"
}

// toBeijingTime converts an argument of a message to Beijing time if the whole argument is a UTC
// time. A time inside a path, a remark or quotation marks is therefore left unchanged.
func toBeijingTime(arg string) string {
	if len(arg) != len("2006-01-02T15:04:05Z") {
		return arg // This rules out nearly every argument, so the search rarely pays for formatting a parse error.
	}

	t, err := trust.ParseTime(arg)
	if err != nil {
		return arg
	}

	return ZH.FormatTime(t)
}
