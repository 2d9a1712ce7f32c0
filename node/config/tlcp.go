package config

import (
	"slices"

	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

// TLCP names a certificate pair, its keys and the CAs of the other side. The files are reloaded
// when they change.
type TLCP = tlcpcert.Paths

// A configFile is the YAML form of a Config. It has a single tlcp section, whereas a Config has a
// field for each connection.
type configFile struct {
	Config `yaml:",inline"`
	TLCP   tlcpSection `yaml:"tlcp"`
}

// tlcpSection says which connections speak TLCP, and how; see docs/reference/assessment.md.
type tlcpSection struct {
	Connections []ConnectionKind `yaml:"connections"` // any of cluster, federation and api; a store has its own setting
	Console     string           `yaml:"console"`     // host:port for browsers, if the API speaks TLCP
	// RequireClientCertificate lists the listeners that refuse anonymous clients: console, or api
	// and console.
	RequireClientCertificate []ConnectionKind `yaml:"requireClientCertificate"`
	// These fields list the connections whose peers interpret the standard as GmSSL does; see
	// tlcp.Config.
	OneClientCertificate []ConnectionKind `yaml:"oneClientCertificate"`
	SignMessages         []ConnectionKind `yaml:"signMessages"`
}

// optionsFor returns the TLCP options of a connection. fillFilePaths adds the paths of its files.
func (t *tlcpSection) optionsFor(c ConnectionKind) *TLCP {
	return &TLCP{
		OneClientCertificate: slices.Contains(t.OneClientCertificate, c),
		SignMessages:         slices.Contains(t.SignMessages, c),
	}
}

// recordOptions records the options of a connection, and reports whether it speaks TLCP.
func (t *tlcpSection) recordOptions(connection ConnectionKind, options *TLCP, requireClientCert bool) bool {
	if options == nil {
		return false
	}

	for list, enabled := range map[*[]ConnectionKind]bool{
		&t.RequireClientCertificate: requireClientCert,
		&t.OneClientCertificate:     options.OneClientCertificate,
		&t.SignMessages:             options.SignMessages,
	} {
		if enabled && !slices.Contains(*list, connection) {
			*list = append(*list, connection)
		}
	}

	return true
}

func (c *Config) tlcpFields() map[ConnectionKind]**TLCP {
	return map[ConnectionKind]**TLCP{
		ClusterConnection:    &c.Cluster.TLCP,
		FederationConnection: &c.Federation.TLCP,
		APIConnection:        &c.API.TLCP,
	}
}

// toFile returns the YAML form of c.
func (c *Config) toFile() *configFile {
	f := &configFile{Config: *c}
	copyShared(&f.Config, c)
	section := &f.TLCP
	for _, name := range []ConnectionKind{ClusterConnection, FederationConnection, APIConnection} {
		if section.recordOptions(name, *c.tlcpFields()[name], name == APIConnection && c.API.RequireClientCertificate) {
			section.Connections = append(section.Connections, name)
		}
	}

	console := c.API.Console
	if console != nil && section.recordOptions(ConsoleConnection, console.TLCP, console.RequireClientCertificate) {
		section.Console = console.Listen
	}

	section.recordOptions(StoresConnection, &c.storeTLCPOptions, false)
	for _, s := range c.Stores {
		section.recordOptions(StoresConnection, s.TLCP, false)
	}

	return f
}

// toConfig sets each connection's fields from the tlcp section and returns the Config. It keeps any
// paths that are already set.
func (f *configFile) toConfig() (*Config, error) {
	cfg := &f.Config
	section := &f.TLCP
	errs := new(validationErrors)
	checkSubset := func(key string, list []ConnectionKind, allowed ...ConnectionKind) {
		if slices.ContainsFunc(list, func(c ConnectionKind) bool { return !slices.Contains(allowed, c) }) {
			errs.add(key, "invalid value %.20q, must be a subset of %q", list, allowed)
		}
	}

	allConnections := []ConnectionKind{
		ClusterConnection,
		FederationConnection,
		APIConnection,
		ConsoleConnection,
		StoresConnection,
	}
	checkSubset("tlcp.connections", section.Connections, allConnections[:3]...)
	checkSubset("tlcp.requireClientCertificate", section.RequireClientCertificate, APIConnection, ConsoleConnection)
	checkSubset("tlcp.oneClientCertificate", section.OneClientCertificate, allConnections...)
	checkSubset("tlcp.signMessages", section.SignMessages, allConnections...)
	mergeOptions := func(name ConnectionKind, old *TLCP) *TLCP {
		options := section.optionsFor(name)
		if old != nil {
			options.Certificate = old.Certificate
			options.SignKey = old.SignKey
			options.EncryptKey = old.EncryptKey
			options.CA = old.CA
		}

		return options
	}

	for name, field := range cfg.tlcpFields() {
		*field = mergeOptions(name, *field)
		if !slices.Contains(section.Connections, name) {
			*field = nil
		}
	}

	cfg.API.RequireClientCertificate = slices.Contains(section.RequireClientCertificate, APIConnection)
	if len(section.RequireClientCertificate) > 0 && cfg.API.TLCP == nil {
		errs.add("tlcp.requireClientCertificate", "requires \"api\" in tlcp.connections")
	}

	var consoleTLCP *TLCP
	if cfg.API.Console != nil {
		consoleTLCP = cfg.API.Console.TLCP
	}

	cfg.API.Console = nil
	if section.Console != "" {
		// The console serves the API too, so it requires a client certificate if either listener
		// does.
		cfg.API.Console = &Console{
			section.Console,
			mergeOptions(ConsoleConnection, consoleTLCP),
			len(section.RequireClientCertificate) > 0,
		}
	}

	cfg.storeTLCPOptions = *section.optionsFor(StoresConnection)
	return cfg, errs.err()
}
