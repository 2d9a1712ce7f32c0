package config

import (
	"slices"

	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

// TLCP names a certificate pair, its keys and the CAs of the other side. The files are reloaded
// when they change.
type TLCP = tlcpcert.Paths

// A file is the YAML form of a Config, which has one tlcp section where a Config has a field for
// each connection.
type file struct {
	Config `yaml:",inline"`
	TLCP   tlcpSection `yaml:"tlcp"`
}

// tlcpSection says which connections speak TLCP, and how; see docs/operate/assessment.md.
type tlcpSection struct {
	Connections []Connection `yaml:"connections"` // of cluster, federation and api; a store has its own setting
	Console     string       `yaml:"console"`     // host:port for browsers, if the API speaks TLCP
	// RequireClientCertificate lists the listeners that refuse anonymous clients: console, or api
	// and console.
	RequireClientCertificate []Connection `yaml:"requireClientCertificate"`
	// The connections whose peers read the standard like GmSSL: see tlcp.Config.
	OneClientCertificate []Connection `yaml:"oneClientCertificate"`
	SignMessages         []Connection `yaml:"signMessages"`
}

// pair returns the options of a connection. fillSlots adds its files.
func (t *tlcpSection) pair(c Connection) *TLCP {
	return &TLCP{
		OneClientCertificate: slices.Contains(t.OneClientCertificate, c),
		SignMessages:         slices.Contains(t.SignMessages, c),
	}
}

// add records the options of a connection, and reports whether it speaks TLCP.
func (t *tlcpSection) add(c Connection, pair *TLCP, requireClient bool) bool {
	if pair == nil {
		return false
	}

	for list, on := range map[*[]Connection]bool{
		&t.RequireClientCertificate: requireClient,
		&t.OneClientCertificate:     pair.OneClientCertificate,
		&t.SignMessages:             pair.SignMessages,
	} {
		if on && !slices.Contains(*list, c) {
			*list = append(*list, c)
		}
	}

	return true
}

func (c *Config) pairs() map[Connection]**TLCP {
	return map[Connection]**TLCP{
		ClusterConnection:    &c.Cluster.TLCP,
		FederationConnection: &c.Federation.TLCP,
		APIConnection:        &c.API.TLCP,
	}
}

// file returns the YAML form of c.
func (c *Config) file() *file {
	f := &file{Config: *c}
	copyShared(&f.Config, c)
	t := &f.TLCP
	for _, name := range []Connection{ClusterConnection, FederationConnection, APIConnection} {
		if t.add(name, *c.pairs()[name], name == APIConnection && c.API.RequireClientCertificate) {
			t.Connections = append(t.Connections, name)
		}
	}

	if k := c.API.Console; k != nil && t.add(ConsoleConnection, k.TLCP, k.RequireClientCertificate) {
		t.Console = k.Listen
	}

	t.add(StoresConnection, &c.storeOptions, false)
	for _, s := range c.Stores {
		t.add(StoresConnection, s.TLCP, false)
	}

	return f
}

// config sets the fields of the connections from the tlcp section. It keeps the paths that they have.
func (f *file) config() (*Config, error) {
	c := &f.Config
	t := &f.TLCP
	p := new(problems)
	among := func(key string, list []Connection, want ...Connection) {
		if slices.ContainsFunc(list, func(c Connection) bool { return !slices.Contains(want, c) }) {
			p.add(key, "%.20q, want some of %q", list, want)
		}
	}

	all := []Connection{ClusterConnection, FederationConnection, APIConnection, ConsoleConnection, StoresConnection}
	among("tlcp.connections", t.Connections, all[:3]...)
	among("tlcp.requireClientCertificate", t.RequireClientCertificate, APIConnection, ConsoleConnection)
	among("tlcp.oneClientCertificate", t.OneClientCertificate, all...)
	among("tlcp.signMessages", t.SignMessages, all...)
	pair := func(name Connection, old *TLCP) *TLCP {
		next := t.pair(name)
		if old != nil {
			next.Certificate = old.Certificate
			next.SignKey = old.SignKey
			next.EncryptKey = old.EncryptKey
			next.CA = old.CA
		}

		return next
	}

	for name, field := range c.pairs() {
		*field = pair(name, *field)
		if !slices.Contains(t.Connections, name) {
			*field = nil
		}
	}

	c.API.RequireClientCertificate = slices.Contains(t.RequireClientCertificate, APIConnection)
	if len(t.RequireClientCertificate) > 0 && c.API.TLCP == nil {
		p.add("tlcp.requireClientCertificate", "needs api in tlcp.connections")
	}

	var console *TLCP
	if c.API.Console != nil {
		console = c.API.Console.TLCP
	}

	c.API.Console = nil
	if t.Console != "" {
		// it serves the API too
		c.API.Console = &Console{t.Console, pair(ConsoleConnection, console), len(t.RequireClientCertificate) > 0}
	}

	c.storeOptions = *t.pair(StoresConnection)
	return c, p.err()
}
