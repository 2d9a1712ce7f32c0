package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

// TuningVariable is the environment variable with which tests and measurements replace constants, such
// as "heartbeat=300ms exchange=1s". It is not for deployments: a node warns of it unless OnLoopback.
const TuningVariable = "HUTONG_TUNING"

func (c *Config) fillConstants() {
	setDefault(&c.Cluster.RaftHeartbeat, Duration(time.Second))
	setDefault(&c.Cluster.Autopilot.LastContact, Duration(10*time.Second))
	setDefault(&c.Cluster.Autopilot.Stabilization, Duration(10*time.Second))
	setDefault(&c.Cluster.Autopilot.MaxTrailing, 1000)
	setDefault(&c.Disk.Limit, Duration(5*time.Second))
	setDefault(&c.Disk.AuditShare, 0.03)
	setDefault(&c.Disk.ReserveMiB, new(64))
	setDefault(&c.Federation.Exchange, Duration(10*time.Second))
	if c.Mirror != nil {
		setDefault(&c.Mirror.ReportEvery, Duration(10*time.Second))
	}
}

// constants returns pointers to the fields that Tune can set.
func (c *Config) constants() map[string]any {
	a := &c.Cluster.Autopilot
	all := map[string]any{
		"heartbeat":     &c.Cluster.RaftHeartbeat,
		"exchange":      &c.Federation.Exchange,
		"lastContact":   &a.LastContact,
		"stabilization": &a.Stabilization,
		"maxTrailing":   &a.MaxTrailing,
		"diskLimit":     &c.Disk.Limit,
		"auditShare":    &c.Disk.AuditShare,
		"reserveMiB":    &c.Disk.ReserveMiB,
		"anonymousMiB":  &c.Audit.AnonymousMiB,
		"minFreeMiB":    &c.Audit.MinFreeMiB,
		"reportEvery":   new(Duration),
	}
	if c.Mirror != nil {
		all["reportEvery"] = &c.Mirror.ReportEvery
	}

	return all
}

// Tuning returns the constants that are set, in the form of TuningVariable.
func (c *Config) Tuning() string {
	var pairs []string
	for name, field := range c.constants() {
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

// Tune replaces the constants that text names in the form of TuningVariable. A later value wins.
func (c *Config) Tune(text string) error {
	all := c.constants()
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(value, "-") || !scan(value, all[name]) {
			return fmt.Errorf("%s has %.40q, want NAME=VALUE with one of %s",
				TuningVariable, pair, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
		}
	}

	c.fillConstants() // a timer of 0 would spin
	return nil
}

// scan reads text into a field of constants, and reports whether that worked. field may be nil.
func scan(text string, field any) bool {
	switch field := field.(type) {
	case nil:
		return false
	case *Duration:
		d, err := time.ParseDuration(text)
		*field = Duration(d)
		return err == nil
	case **int:
		*field = new(int)
		return scan(text, *field)
	}

	_, err := fmt.Sscanln(text, field)
	return err == nil
}
