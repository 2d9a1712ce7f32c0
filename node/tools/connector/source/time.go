package source

import (
	"errors"
	"strings"
	"time"
	_ "time/tzdata" // an authority's machine may lack the database of zones
)

// ErrInvalidTime is returned when a text matches none of the layouts of ParseTime.
var ErrInvalidTime = errors.New("invalid time")

// The layouts of times, as databases and spreadsheets write them. time.Parse also accepts a
// fraction after the seconds.
var (
	layoutsWithZone = []string{
		"2006-01-02 15:04:05Z07",
		"2006-01-02 15:04:05Z07:00",
		"2006-01-02 15:04:05Z0700",
		"2006-01-02 15:04:05Z07:00:00",
	}
	layoutsWithoutZone = []string{"2006-1-2 15:04:05", "2006-1-2", "2006-1-2 15:04", "20060102", "20060102150405"}
)

// ParseTime parses a time or a date, which stands for its midnight. zone applies to a text without
// one. The result is zero for an empty text and for what databases write in place of a date: up to
// 1970-01-02 in any zone, or in the year 9999. A server east of UTC prints the last second of that
// year as 10000-01-01.
func ParseTime(text string, zone *time.Location) (time.Time, error) {
	noDate := text == "" || text == "infinity" || text == "-infinity" || text == "长期"
	outOfRange := strings.HasPrefix(text, "0000") || strings.HasPrefix(text, "10000-01-01")
	if noDate || outOfRange {
		return time.Time{}, nil
	}

	text = strings.ReplaceAll(strings.Replace(text, "T", " ", 1), "/", "-")
	layouts := layoutsWithoutZone
	afterDate := text[min(len(text), len(time.DateOnly)):]
	if strings.ContainsAny(afterDate, "Z+-") {
		layouts = layoutsWithZone
	}

	for _, layout := range layouts {
		t, err := time.ParseInLocation(layout, text, zone)
		switch {
		case err != nil:
			continue
		case t.Unix() <= 24*3600 || t.Year() == 9999:
			return time.Time{}, nil
		}

		return t, nil
	}

	return time.Time{}, ErrInvalidTime
}

// ParseZone parses the name of a zone, such as Asia/Shanghai, or an offset such as +08:00.
func ParseZone(text string) (*time.Location, error) {
	if t, err := time.Parse("-07:00", text); err == nil {
		_, offset := t.Zone()
		return time.FixedZone(text, offset), nil
	}

	zone, err := time.LoadLocation(text)
	if err != nil {
		return nil, errors.New("expected a time zone such as Asia/Shanghai or +08:00")
	}

	return zone, nil
}
