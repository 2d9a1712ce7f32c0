package statement

import (
	"errors"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// ErrInvalidTime is returned by ParseTime for a text that is not a time.
var ErrInvalidTime = errors.New("invalid time")

// ParseTime parses the time of a change in a table's cell. It accepts the forms of fields.ParseTime,
// and keeps fractions of a second.
//
// The result is zero if the cell states no time that the log can hold: if it is empty, a placeholder,
// in the year 9999, or no later than the start of 1970-01-02 in UTC. A year before 1900 is an error,
// because the cell is then mistyped or a number, and may have meant the future.
func ParseTime(text string, zone *time.Location) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}

	t, ok := fields.ParseTime(text, zone)
	switch {
	case ok && trust.TimeOf(t) > statuslog.MinEffectiveTime && t.Year() < 9999:
		return t, nil
	case ok && t.Year() >= 1900, fields.IsUndated(text):
		return time.Time{}, nil
	}

	return time.Time{}, ErrInvalidTime
}
