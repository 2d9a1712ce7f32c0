package config

import (
	"cmp"
	"iter"
	"net/url"
	"reflect"
	"slices"
	"strings"
)

// Shared holds the settings that are equal on all nodes of a province and travel in its signed
// settings. Only the fields with the tag scope:"shared" are set, and defaults are not filled in.
type Shared Config

// A setting is a field that YAML can set. A list, a map or an optional section is one setting.
type setting struct {
	path   string
	value  reflect.Value
	shared bool
}

// settings returns the settings of a pointer to a struct, in the order of the fields.
func settings(of any) iter.Seq[setting] {
	return func(yield func(setting) bool) { walk(reflect.ValueOf(of).Elem(), "", false, yield) }
}

func walk(v reflect.Value, prefix string, shared bool, yield func(setting) bool) bool {
	for field, value := range v.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		s := setting{prefix + name, value, shared || field.Tag.Get("scope") == "shared"}
		switch {
		case name == "-":
		case value.Kind() == reflect.Struct:
			if !walk(value, strings.TrimPrefix(s.path+".", "."), s.shared, yield) {
				return false
			}
		case !yield(s):
			return false
		}
	}

	return true
}

// copyShared sets the shared settings of to. It copies the sections that fillSlots changes.
func copyShared(to, from *Config) {
	values := slices.Collect(settings(from))
	for i, s := range slices.Collect(settings(to)) {
		if s.shared {
			s.value.Set(values[i].value)
		}
	}

	if to.API.OIDC != nil {
		to.API.OIDC = new(*to.API.OIDC)
	}

	to.Stores = slices.Clone(to.Stores)
	for i, s := range to.Stores {
		if s.TLCP != nil {
			to.Stores[i].UseTLCP = true
			to.Stores[i].TLCP = new(*s.TLCP)
		}
	}
}

// ParseShared reads and checks shared settings. An empty text has none.
func ParseShared(text []byte) (*Shared, error) {
	var f file
	if err := Decode(text, &f); err != nil {
		return nil, err
	}

	p := new(problems)
	for s := range settings(&f) {
		if !s.shared && !s.value.IsZero() {
			p.add(s.path, "each node has its own value; in settings.yaml, put it under `nodes:` and the node's id")
		}
	}

	if u, err := url.Parse(f.Records.Postgres); err == nil {
		if _, has := u.User.Password(); has || u.Query().Has("password") || u.Query().Has("sslpassword") {
			p.add(
				"records.postgres",
				"published settings are not secret; remove the password, and add passfile=FILE for a file on each node",
			)
		}
	}

	filled := (*Config)(f.Shared()) // a copy: the result has no defaults
	filled.fillShared()
	filled.checkShared(p)
	if err := p.err(); err != nil {
		return nil, err
	}

	return f.Shared(), nil
}

// Shared returns the shared settings of c.
func (c *Config) Shared() *Shared {
	var s Config
	copyShared(&s, c)
	return (*Shared)(&s)
}

// Apply replaces the shared settings of a complete configuration, fills in their defaults, finds
// their files and checks the result. After an error c is unchanged. It changes nothing that c
// shares with a copy.
//
// A mirror takes only some of them: see applyToMirror.
func (c *Config) Apply(s *Shared) error {
	next := *c
	p := new(problems)
	if c.Mirror != nil {
		next.applyToMirror(s)
	} else {
		copyShared(&next, (*Config)(s))
		next.fillShared()
		next.fillSlots()
		next.checkGateways(p)
	}

	next.checkShared(p)
	if err := p.err(); err != nil {
		return err
	}

	*c = next
	return nil
}

// applyToMirror takes the published settings that a mirror has a use for, unless its own file
// departs from the default. That file cannot undo api.machineTokensOnly or records.off.
// api.trustedProxies is not taken, because it names the front ends of the nodes.
func (c *Config) applyToMirror(s *Shared) {
	c.API.MachineTokensOnly = c.API.MachineTokensOnly || s.API.MachineTokensOnly
	c.Records.Off = c.Records.Off || s.Records.Off

	defaults := c.defaults()
	inherit(&c.API.Allow, defaults.API.Allow, s.API.Allow)
	inherit(&c.API.Followers, defaults.API.Followers, s.API.Followers)
	inherit(&c.API.Rate, defaults.API.Rate, s.API.Rate)
	inherit(&c.Records.Keep, defaults.Records.Keep, s.Records.Keep)
	inherit(&c.Records.KeepQueries, defaults.Records.KeepQueries, s.Records.KeepQueries)

	if c.Keys.Audit != "" && len(c.Audit.Readers) == 0 {
		c.Audit.Readers = s.Audit.Readers
		c.Audit.KeepDays = cmp.Or(c.Audit.KeepDays, s.Audit.KeepDays)
	}
}

// inherit replaces a setting that has its default by the published value, if there is one.
func inherit[T any](own *T, byDefault, published T) {
	if reflect.DeepEqual(*own, byDefault) && !reflect.ValueOf(published).IsZero() {
		*own = published
	}
}

// Render returns the settings as YAML, without defaults.
func (s *Shared) Render() ([]byte, error) {
	return (*Config)(s).render(func(s setting) bool { return s.shared })
}

// Differences returns the paths of the settings in which s and other differ, such as api.allow or
// stores.
func (s *Shared) Differences(other *Shared) (paths []string) {
	theirs := slices.Collect(settings(other))
	for i, own := range slices.Collect(settings(s)) {
		if own.shared && !reflect.DeepEqual(own.value.Interface(), theirs[i].value.Interface()) {
			paths = append(paths, own.path)
		}
	}

	return paths
}

// refuseShared reports the shared settings in a node's own file.
func (c *Config) refuseShared() error {
	p := new(problems)
	for s := range settings(c) {
		if s.shared && !s.value.IsZero() && c.Mirror == nil {
			p.add(
				s.path,
				"all nodes have the same value; move it to settings.yaml in the key directory, and run `hutong province publish`",
			)
		}
	}

	return p.err()
}
