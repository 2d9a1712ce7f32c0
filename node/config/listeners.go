package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Console is the listener for browsers on a node whose API speaks TLCP. It serves the pages and the
// API that they call. api.allow and api.rate apply to it too.
type Console struct {
	Listen                   string `yaml:"-"` // host:port
	TLCP                     *TLCP  `yaml:"-"`
	RequireClientCertificate bool   `yaml:"-"`
}

// The names of the HTTP listeners that can speak TLCP, for messages.
const (
	APITLCPName     = "tlcp-api"
	ConsoleTLCPName = "tlcp-console"
)

// A NamedTLCPConfig is an HTTP connection that speaks TLCP.
type NamedTLCPConfig struct {
	Name string
	*TLCP
}

// IsListener reports whether the node serves this connection. Otherwise it calls a licence store.
func (c NamedTLCPConfig) IsListener() bool { return c.Name == APITLCPName || c.Name == ConsoleTLCPName }

// HTTPTLCPConfigs returns the HTTP connections that speak TLCP, in a fixed order.
func (c *Config) HTTPTLCPConfigs() []NamedTLCPConfig {
	connections := []NamedTLCPConfig{{APITLCPName, c.API.TLCP}}
	if c.API.Console != nil {
		connections = append(connections, NamedTLCPConfig{ConsoleTLCPName, c.API.Console.TLCP})
	}

	for i, s := range c.Stores {
		connections = append(connections, NamedTLCPConfig{StoreTLCPName(i), s.TLCP})
	}

	return slices.DeleteFunc(connections, func(s NamedTLCPConfig) bool { return s.TLCP == nil })
}

// monitorAddress returns the zero value if Monitor is empty or invalid.
func (a API) monitorAddress() netip.AddrPort {
	addrPort, _ := netip.ParseAddrPort(a.Monitor)
	return addrPort
}

// IsMonitorExposed reports whether Monitor listens on all addresses, so that other machines can probe it.
func (a API) IsMonitorExposed() bool { return a.monitorAddress().Addr().IsUnspecified() }

// LocalMonitorAddress returns the host:port at which the node's own machine reaches Monitor, or "".
func (a API) LocalMonitorAddress() string {
	if a.IsMonitorExposed() {
		return fmt.Sprint("127.0.0.1:", a.monitorAddress().Port())
	}

	return a.Monitor
}

func (a API) checkListeners(errs *validationErrors) {
	// Any other address would cut the machine's own agents off from the metrics.
	if a.Monitor != "" && !a.monitorAddress().Addr().IsLoopback() && !a.IsMonitorExposed() {
		errs.add("api.monitor", "invalid address %.60q, must be a loopback address or 0.0.0.0 with a port, such as 127.0.0.1:8102",
			a.Monitor)
	}

	if a.Pprof && a.Monitor == "" {
		errs.add("api.pprof", "profiles are served only on api.monitor; set it to an address such as 127.0.0.1:8102")
	}

	console := a.Console
	if console == nil {
		return
	}

	if problem := listenAddressProblem(console.Listen); problem != "" {
		errs.add("tlcp.console", "invalid address %.60q, must be host:port: %s", console.Listen, problem)
	} else if console.Listen == a.Listen && !strings.HasSuffix(console.Listen, ":0") {
		errs.add("tlcp.console", "%.60q also appears in %s", console.Listen, "api.listen")
	}

	if a.TLCP == nil {
		errs.add("tlcp.console", "requires \"api\" in tlcp.connections")
	}
}
