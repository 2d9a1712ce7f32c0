package trust

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A Time is a number of whole seconds since 1970-01-01T00:00:00Z. Signed formats encode it in JSON
// as RFC 3339 in UTC, with a Z and no fraction, and in CBOR as an integer. Zero means "absent"
// where a format allows that. Parsing accepts the years 1 to 9999.
type Time int64

// timeTemplate is the JSON text form; each 0 stands for a digit.
const timeTemplate = "0000-00-00T00:00:00Z"

// TimeOf converts t to a Time, dropping any fraction of a second.
func TimeOf(t time.Time) Time { return Time(t.Unix()) }

// Std returns t as the standard library's time, in UTC.
func (t Time) Std() time.Time { return time.Unix(int64(t), 0).UTC() }

// Add returns t plus d, ignoring any fraction of a second in d.
func (t Time) Add(d time.Duration) Time { return t + Time(d/time.Second) }

// Sub returns t − u.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t-u) * time.Second }

// IsZero reports whether t is absent.
func (t Time) IsZero() bool { return t == 0 }

// String returns the JSON text form.
func (t Time) String() string { return string(t.AppendTo(nil)) }

// AppendTo appends the JSON text form, without quotation marks.
func (t Time) AppendTo(dst []byte) []byte {
	year, month, day := t.Std().Date()
	hour, minute, second := t.Std().Clock()
	dst = append(appendDigits(dst, year, 4), '-')
	dst = append(appendDigits(dst, int(month), 2), '-')
	dst = append(appendDigits(dst, day, 2), 'T')
	dst = append(appendDigits(dst, hour, 2), ':')
	dst = append(appendDigits(dst, minute, 2), ':')
	return append(appendDigits(dst, second, 2), 'Z')
}

// appendDigits appends n, padded with zeros to the given number of digits.
func appendDigits(dst []byte, n, digits int) []byte {
	if digits == 1 || n < 0 {
		return strconv.AppendInt(dst, int64(n), 10)
	}

	return append(appendDigits(dst, n/10, digits-1), byte('0'+n%10))
}

// MarshalText returns the JSON text form.
func (t Time) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText parses the canonical text form, as ParseTime does.
func (t *Time) UnmarshalText(text []byte) error {
	v, err := ParseTime(string(text))
	*t = v
	return err
}

// ParseTime parses a time in year 1 or later. It accepts only the canonical text form, such as
// 2026-11-22T08:00:00Z.
func ParseTime(s string) (Time, error) {
	var numbers [6]int // year to second
	ok := len(s) == len(timeTemplate)
	fieldIndex := 0
	for i := 0; ok && i < len(timeTemplate); i++ {
		switch c := s[i]; {
		case timeTemplate[i] != '0':
			ok = c == timeTemplate[i]
			fieldIndex++
		case c < '0' || c > '9':
			ok = false
		default:
			numbers[fieldIndex] = 10*numbers[fieldIndex] + int(c-'0')
		}
	}

	n := numbers
	t := TimeOf(time.Date(n[0], time.Month(n[1]), n[2], n[3], n[4], n[5], 0, time.UTC))
	if !ok || n[0] < 1 || t.String() != s { // time.Date normalizes 30 February to 2 March
		return 0, fmt.Errorf("invalid time %.40q: must be RFC 3339 in UTC with whole seconds, such as 2026-11-22T08:00:00Z",
			s)
	}

	return t, nil
}

var errInvalidRFC3339 = errors.New("must be an RFC 3339 time, such as 2026-01-31T08:00:00Z or 2026-01-31T16:00:00+08:00")

// ParseRFC3339 reads any date-time of RFC 3339, section 5.6, in the years 1 to 9999. It drops a
// fraction, and reads a leap second as the second before it. The error does not quote s.
//
// It is for unsigned requests, in which times are formatted by the client's library. A signed
// format has one encoding, and needs ParseTime. time.Parse would refuse lower case and leap
// seconds, and accept an hour of one digit.
func ParseRFC3339(s string) (Time, error) {
	if len(s) < len(timeTemplate) || !strings.Contains("Tt ", s[10:11]) {
		return 0, errInvalidRFC3339
	}

	date, clock, rest := s[:10], s[11:19], s[19:]
	if minute, isLeap := strings.CutSuffix(clock, ":60"); isLeap {
		clock = minute + ":59"
	}

	localTime, err := ParseTime(date + "T" + clock + "Z")
	if err != nil {
		return 0, errInvalidRFC3339
	}

	if fraction, found := strings.CutPrefix(rest, "."); found {
		rest = strings.TrimLeft(fraction, "0123456789")
		if rest == fraction { // the fraction has no digit
			return 0, errInvalidRFC3339
		}
	}

	offset, ok := parseOffset(rest)
	if !ok {
		return 0, errInvalidRFC3339
	}

	// The offset may lead into a year that the text form cannot express.
	t := localTime.Add(-offset)
	if year := t.Std().Year(); year < 1 || year > 9999 {
		return 0, errInvalidRFC3339
	}

	return t, nil
}

// parseOffset reads Z or an offset from UTC such as +08:00.
func parseOffset(s string) (_ time.Duration, ok bool) {
	if s == "Z" || s == "z" {
		return 0, true
	}

	if len(s) != len("+08:00") || (s[0] != '+' && s[0] != '-') {
		return 0, false
	}

	// An offset has the form and range of a time of day.
	seconds, err := ParseTime("1970-01-01T" + s[1:] + ":00Z")
	if err != nil {
		return 0, false
	}

	if s[0] == '-' {
		seconds = -seconds
	}

	return time.Duration(seconds) * time.Second, true
}

// ChinaZone is the time zone of dates without a time of day (UTC+8, no daylight saving).
var ChinaZone = time.FixedZone("UTC+8", 8*60*60)
