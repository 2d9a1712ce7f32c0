package source

import (
	"errors"
	"time"
	_ "time/tzdata" // an authority's machine may lack the database of zones
)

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
