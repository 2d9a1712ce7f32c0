package config

import (
	"cmp"
	"iter"
	"net/url"
	"reflect"
	"slices"
	"strings"
)

// SharedSettings holds the settings that are equal on all nodes of a province and are distributed
// in its signed settings. Only the fields with the tag scope:"shared" are set, and defaults are not
// filled in.
type SharedSettings Config

// A setting is a field that YAML can set. A list, a map or an optional section is one setting.
type setting struct {
	path     string
	value    reflect.Value
	isShared bool
}

// allSettings iterates over the settings of the struct that structPtr points to, in field order.
func allSettings(structPtr any) iter.Seq[setting] {
	return func(yield func(setting) bool) { walkSettings(reflect.ValueOf(structPtr).Elem(), "", false, yield) }
}

func walkSettings(v reflect.Value, prefix string, isShared bool, yield func(setting) bool) bool {
	for field, value := range v.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		s := setting{prefix + name, value, isShared || field.Tag.Get("scope") == "shared"}
		switch {
		case name == "-":
		case value.Kind() == reflect.Struct:
			if !walkSettings(value, strings.TrimPrefix(s.path+".", "."), s.isShared, yield) {
				return false
			}
		case !yield(s):
			return false
		}
	}

	return true
}

// copyShared copies the shared settings from src to dst. It clones the sections that fillFilePaths
// modifies.
func copyShared(dst, src *Config) {
	srcSettings := slices.Collect(allSettings(src))
	for i, s := range slices.Collect(allSettings(dst)) {
		if s.isShared {
			s.value.Set(srcSettings[i].value)
		}
	}

	if dst.API.OIDC != nil {
		dst.API.OIDC = new(*dst.API.OIDC)
	}

	dst.Stores = slices.Clone(dst.Stores)
	for i, s := range dst.Stores {
		if s.TLCP != nil {
			dst.Stores[i].UseTLCP = true
			dst.Stores[i].TLCP = new(*s.TLCP)
		}
	}
}

// ParseShared reads and checks shared settings. Empty text yields no settings.
func ParseShared(text []byte) (*SharedSettings, error) {
	var f configFile
	if err := Decode(text, &f); err != nil {
		return nil, err
	}

	errs := new(validationErrors)
	for s := range allSettings(&f) {
		if !s.isShared && !s.value.IsZero() {
			errs.add(s.path,
				"this setting is specific to each node; in settings.yaml, put it under `nodes:` and the node's ID")
		}
	}

	if u, err := url.Parse(f.Records.Postgres); err == nil {
		_, hasPassword := u.User.Password()
		if hasPassword || u.Query().Has("password") || u.Query().Has("sslpassword") {
			errs.add("records.postgres",
				"published settings are not secret; remove the password, and add passfile=FILE to read it from a file on each node")
		}
	}

	withDefaults := (*Config)(f.SharedSettings()) // a copy, because the result must not contain defaults
	withDefaults.fillSharedDefaults()
	withDefaults.checkShared(errs)
	if err := errs.err(); err != nil {
		return nil, err
	}

	return f.SharedSettings(), nil
}

// SharedSettings returns the shared settings of c.
func (c *Config) SharedSettings() *SharedSettings {
	var s Config
	copyShared(&s, c)
	return (*SharedSettings)(&s)
}

// ApplySharedSettings replaces the shared settings of a complete configuration, fills in their
// defaults, finds their files and checks the result. After an error c is unchanged.
// ApplySharedSettings does not modify any memory that c shares with a copy of itself.
//
// A mirror adopts only some of the settings; see applyToMirror.
func (c *Config) ApplySharedSettings(shared *SharedSettings) error {
	updated := *c
	errs := new(validationErrors)
	if c.Mirror != nil {
		updated.applyToMirror(shared)
	} else {
		copyShared(&updated, (*Config)(shared))
		updated.fillSharedDefaults()
		updated.fillFilePaths()
		updated.checkGateways(errs)
	}

	updated.checkShared(errs)
	if err := errs.err(); err != nil {
		return err
	}

	*c = updated
	return nil
}

// applyToMirror adopts each published setting that is relevant to a mirror, unless the mirror's own
// file overrides the default. That file cannot undo api.machineTokensOnly or records.off.
// api.trustedProxies is not adopted, because it names the proxies in front of the nodes.
func (c *Config) applyToMirror(shared *SharedSettings) {
	c.API.MachineTokensOnly = c.API.MachineTokensOnly || shared.API.MachineTokensOnly
	c.Records.Off = c.Records.Off || shared.Records.Off

	defaults := c.defaultFile()
	inheritIfDefault(&c.API.Allow, defaults.API.Allow, shared.API.Allow)
	inheritIfDefault(&c.API.Followers, defaults.API.Followers, shared.API.Followers)
	inheritIfDefault(&c.API.Rate, defaults.API.Rate, shared.API.Rate)
	inheritIfDefault(&c.Records.Keep, defaults.Records.Keep, shared.Records.Keep)
	inheritIfDefault(&c.Records.KeepQueries, defaults.Records.KeepQueries, shared.Records.KeepQueries)

	if c.Keys.AuditFile != "" && len(c.Audit.Readers) == 0 {
		c.Audit.Readers = shared.Audit.Readers
		c.Audit.KeepDays = cmp.Or(c.Audit.KeepDays, shared.Audit.KeepDays)
	}
}

// inheritIfDefault replaces a setting that still has its default value with the published value, if
// there is one.
func inheritIfDefault[T any](field *T, defaultValue, publishedValue T) {
	if reflect.DeepEqual(*field, defaultValue) && !reflect.ValueOf(publishedValue).IsZero() {
		*field = publishedValue
	}
}

// Render returns the settings as YAML, without defaults.
func (s *SharedSettings) Render() ([]byte, error) {
	return (*Config)(s).render(func(s setting) bool { return s.isShared })
}

// Differences returns the paths of the settings in which s and other differ, such as api.allow or
// stores.
func (s *SharedSettings) Differences(other *SharedSettings) (paths []string) {
	otherSettings := slices.Collect(allSettings(other))
	for i, entry := range slices.Collect(allSettings(s)) {
		if entry.isShared && !reflect.DeepEqual(entry.value.Interface(), otherSettings[i].value.Interface()) {
			paths = append(paths, entry.path)
		}
	}

	return paths
}

// refuseSharedSettings returns an error if a node's own file contains shared settings.
func (c *Config) refuseSharedSettings() error {
	errs := new(validationErrors)
	for s := range allSettings(c) {
		if s.isShared && !s.value.IsZero() && c.Mirror == nil {
			errs.add(s.path,
				"this setting is shared by all nodes; move it to settings.yaml in the key directory, and run `hutong province publish`")
		}
	}

	return errs.err()
}
