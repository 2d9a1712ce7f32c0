package fields

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// dateText matches a date with an optional time of day and zone. It has both separators or eight
// digits, because 2026-12 is no day.
var dateText = regexp.MustCompile(
	`^(\d{4})([-/.年]\d{1,2}[-/.月]\d{1,2}|\d{4})日?(?:[ T]?(\d{1,2}):?(\d{2})(?::?(\d{2}))?(?:\.\d+)? ?(Z|[+-]\d{2}(?::?\d{2})?)?)?$`,
)

// noDate matches the days that databases write for "no date" and for "no end", with any time of
// day. Other old dates count as written.
var noDate = regexp.MustCompile(
	`^(0000\D?0?0\D?0?0|(0001|1753|1900|1970)(0101|\D0?1\D0?1)|(1899|1969)\D?12\D?3[01]|10000-01-01)(\d{6})?(\D|$)`,
)

// Start parses the date or time at which a licence begins. A date stands for its first second. zone
// applies to a text without one; for a licence it is trust.China. The time is zero if the text
// states none: it is Empty, a word such as 长期, a database's placeholder, or in the year 9999. ok
// is false if the text is unreadable.
func Start(text string, zone *time.Location) (t trust.Time, ok bool) { return parse(text, zone, From) }

// End is Start for the end of a licence. A licence is in force through its last day, so a date
// stands for its last second. So does a date with the time 00:00:00, as written or in zone, which
// is how a column of timestamps holds a date.
func End(text string, zone *time.Location) (t trust.Time, ok bool) { return parse(text, zone, Until) }

// CopyEnd is End for an annotated copy. Its end is a time, not a date, so 00:00:00 counts as written.
func CopyEnd(text string, zone *time.Location) (t trust.Time, ok bool) {
	return parse(text, zone, CopyUntil)
}

func parse(text string, zone *time.Location, f Field) (trust.Time, bool) {
	text = strings.TrimSpace(text)
	switch strings.ToLower(text) {
	case "长期", "长期有效", "永久", "永久有效", "终身", "终身有效", "无固定期限", "l", "infinity", "-infinity":
		return 0, true
	}

	if Empty(text) || noDate.MatchString(text) {
		return 0, true
	}

	parts := dateText.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}

	day := strings.FieldsFunc(parts[2], func(r rune) bool { return r < '0' || r > '9' })
	if len(day) == 1 {
		day = []string{day[0][:2], day[0][2:]}
	}

	written := parts[1] + "-" + day[0] + "-" + day[1] + " " + cmp.Or(parts[3], "0") + ":" + cmp.Or(parts[4], "00") +
		":" + cmp.Or(parts[5], "00")
	t, err := time.ParseInLocation("2006-1-2 15:04:05", written, zone)
	switch offset := strings.ReplaceAll(parts[6], ":", ""); {
	case err != nil || t.Year() == 9999:
		return 0, err == nil
	case offset != "" && (f != Until || !isMidnight(t)):
		if len(offset) == len("+08") {
			offset += "00"
		}

		if t, err = time.Parse("2006-1-2 15:04:05Z0700", written+offset); err != nil {
			return 0, false
		}
	}

	if t = t.In(zone); (f == Until && isMidnight(t)) || (f == CopyUntil && parts[3] == "") {
		t = t.AddDate(0, 0, 1).Add(-time.Second)
	}

	return trust.TimeOf(t), true
}

func isMidnight(t time.Time) bool { return t.Hour()+t.Minute()+t.Second() == 0 }
