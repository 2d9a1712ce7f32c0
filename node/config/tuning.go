package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

// TuningVariable is the environment variable with which tests and measurements replace constants,
// such as "heartbeat=300ms exchange=1s". It is not for deployments: a node logs a warning about it
// unless IsLoopbackCluster is true.
const TuningVariable = "HUTONG_TUNING"

func (c *Config) fillTuningDefaults() {
	setDefault(&c.Cluster.RaftHeartbeat, Duration(time.Second))
	setDefault(&c.Cluster.Autopilot.LastContactThreshold, Duration(10*time.Second))
	setDefault(&c.Cluster.Autopilot.StabilizationTime, Duration(10*time.Second))
	setDefault(&c.Cluster.Autopilot.MaxTrailingEntries, 1000)
	setDefault(&c.Disk.FailureTimeout, Duration(5*time.Second))
	setDefault(&c.Disk.AuditCPUShare, 0.03)
	setDefault(&c.Disk.ReserveMiB, new(64))
	setDefault(&c.Federation.ExchangeInterval, Duration(10*time.Second))
	if c.Mirror != nil {
		setDefault(&c.Mirror.ReportInterval, Duration(10*time.Second))
	}
}

// tunableFields returns pointers to the fields that ApplyTuning can set.
func (c *Config) tunableFields() map[string]any {
	autopilot := &c.Cluster.Autopilot
	fieldsByName := map[string]any{
		"heartbeat":     &c.Cluster.RaftHeartbeat,
		"exchange":      &c.Federation.ExchangeInterval,
		"lastContact":   &autopilot.LastContactThreshold,
		"stabilization": &autopilot.StabilizationTime,
		"maxTrailing":   &autopilot.MaxTrailingEntries,
		"diskLimit":     &c.Disk.FailureTimeout,
		"auditShare":    &c.Disk.AuditCPUShare,
		"reserveMiB":    &c.Disk.ReserveMiB,
		"anonymousMiB":  &c.Audit.AnonymousMiB,
		"minFreeMiB":    &c.Audit.MinFreeMiB,
		"reportEvery":   new(Duration),
	}
	if c.Mirror != nil {
		fieldsByName["reportEvery"] = &c.Mirror.ReportInterval
	}

	return fieldsByName
}

// FormatTuning returns the constants that are set, in the format of TuningVariable.
func (c *Config) FormatTuning() string {
	var pairs []string
	for name, field := range c.tunableFields() {
		if v := reflect.ValueOf(field).Elem(); !v.IsZero() {
			value := reflect.Indirect(v).Interface()
			if d, ok := value.(Duration); ok {
				value = time.Duration(d)
			}

			pairs = append(pairs, fmt.Sprint(name, "=", value))
		}
	}

	slices.Sort(pairs)
	return strings.Join(pairs, " ")
}

// ApplyTuning overrides the constants named in text, which has the format of TuningVariable. If a
// name is repeated, the last value wins.
func (c *Config) ApplyTuning(text string) error {
	fieldsByName := c.tunableFields()
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(value, "-") || !parseTunable(value, fieldsByName[name]) {
			return fmt.Errorf("%s has an invalid entry %.40q, expected NAME=VALUE where NAME is one of %s",
				TuningVariable, pair, strings.Join(slices.Sorted(maps.Keys(fieldsByName)), ", "))
		}
	}

	c.fillTuningDefaults() // a timer of 0 would spin
	return nil
}

// parseTunable parses text into one of the tunableFields, and reports whether it succeeded. field
// may be nil.
func parseTunable(text string, field any) bool {
	switch field := field.(type) {
	case nil:
		return false
	case *Duration:
		d, err := time.ParseDuration(text)
		*field = Duration(d)
		return err == nil
	case **int:
		*field = new(int)
		return parseTunable(text, *field)
	}

	_, err := fmt.Sscanln(text, field)
	return err == nil
}
