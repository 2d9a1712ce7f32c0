package config

import (
	"slices"
	"time"
)

// Objections configures the deadlines and the storage of objections; see
// docs/reference/services.md. It must be the same on all nodes.
type Objections struct {
	AcceptDays   int      `yaml:"acceptDays,omitempty"`   // working days to accept or refuse; default 2
	DecideDays   int      `yaml:"decideDays,omitempty"`   // working days from acceptance to the decision; default 5
	CheckingDays int      `yaml:"checkingDays,omitempty"` // like DecideDays, for a difficult case; default 10
	Holidays     []string `yaml:"holidays,omitempty"`     // days off, such as 2027-01-01
	Workdays     []string `yaml:"workdays,omitempty"`     // Saturdays and Sundays that are working days (调休)
	KeepDays     int      `yaml:"keepDays,omitempty"`     // calendar days after the last change; default 180
	Quota        int      `yaml:"quota,omitempty"`        // stored objections per filing province; default 10,000
}

func (o *Objections) check(errs *validationErrors) {
	checkBounds(errs, "objections.acceptDays", o.AcceptDays, 0, 60, "1 to 60")
	checkBounds(errs, "objections.decideDays", o.DecideDays, 0, 60, "1 to 60")
	checkBounds(errs, "objections.checkingDays", o.CheckingDays, 0, 60, "1 to 60")
	if o.KeepDays != 0 {
		checkBounds(errs, "objections.keepDays", o.KeepDays, 30, 3650, "30 to 3650")
	}

	if o.Quota != 0 {
		checkBounds(errs, "objections.quota", o.Quota, 2, 100_000, "2 to 100000")
	}

	checkDates(errs, "objections.holidays", o.Holidays)
	checkDates(errs, "objections.workdays", o.Workdays)
	for _, day := range o.Workdays {
		if slices.Contains(o.Holidays, day) {
			errs.add("objections.workdays", "%.20q is also in objections.holidays", day)
		}
	}
}

func checkDates(errs *validationErrors, key string, days []string) {
	for _, day := range days {
		if _, err := time.Parse(time.DateOnly, day); err != nil {
			errs.add(key, "invalid value %.20q, must be a date such as \"2027-01-01\"", day)
		}
	}
}
