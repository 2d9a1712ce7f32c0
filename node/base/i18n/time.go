package i18n

import (
	"strconv"
	"strings"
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

// chineseDuration writes d in words, such as 1 小时 30 分钟. From one second on, it rounds to
// milliseconds.
func chineseDuration(d time.Duration) string {
	sign := ""
	if d < 0 {
		sign = "-"
	}

	rest := d.Abs()
	if rest > 0 && rest < time.Second {
		return sign + strconv.FormatFloat(float64(rest)/float64(time.Millisecond), 'f', -1, 64) + " 毫秒"
	}

	rest = rest.Round(time.Millisecond)
	var parts []string
	for _, unit := range []struct {
		length time.Duration
		name   string
	}{{24 * time.Hour, "天"}, {time.Hour, "小时"}, {time.Minute, "分钟"}} {
		if rest >= unit.length {
			parts = append(parts, strconv.FormatInt(int64(rest/unit.length), 10)+" "+unit.name)
			rest %= unit.length
		}
	}

	if rest > 0 || len(parts) == 0 {
		parts = append(parts, strconv.FormatFloat(float64(rest.Milliseconds())/1000, 'f', -1, 64)+" 秒")
	}

	return sign + strings.Join(parts, " ")
}

// toChineseDuration converts an argument of a message to words if the whole argument is exactly what
// Go prints for a duration. A value that a person typed, such as 15m, is therefore left unchanged.
func toChineseDuration(arg string) string {
	mayBeDuration := strings.HasSuffix(arg, "s") && strings.IndexAny(arg, "-0123456789") == 0
	if !mayBeDuration {
		return arg
	}

	d, err := time.ParseDuration(arg)
	if err != nil || d.String() != arg {
		return arg
	}

	return chineseDuration(d)
}
