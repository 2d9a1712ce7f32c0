package config

import (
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
	APITLCP     = "tlcp-api"
	ConsoleTLCP = "tlcp-console"
)

// A TLCPSetting is an HTTP connection that speaks TLCP.
type TLCPSetting struct {
	Name string
	*TLCP
}

// HTTPOverTLCP returns the HTTP connections that speak TLCP, in a fixed order.
func (c *Config) HTTPOverTLCP() []TLCPSetting {
	all := []TLCPSetting{{APITLCP, c.API.TLCP}}
	if c.API.Console != nil {
		all = append(all, TLCPSetting{ConsoleTLCP, c.API.Console.TLCP})
	}

	for i, s := range c.Stores {
		all = append(all, TLCPSetting{StoreTLCP(i), s.TLCP})
	}

	return slices.DeleteFunc(all, func(s TLCPSetting) bool { return s.TLCP == nil })
}

func (a API) checkListeners(p *problems) {
	if at, _ := netip.ParseAddrPort(a.Monitor); a.Monitor != "" && !at.Addr().IsLoopback() {
		p.add("api.monitor", "%.60q, want a loopback address and a port, such as 127.0.0.1:8102", a.Monitor)
	}

	c := a.Console
	if c == nil {
		return
	}

	if why := checkListen(c.Listen); why != "" {
		p.add("tlcp.console", "%.60q, want host:port: %s", c.Listen, why)
	} else if c.Listen == a.Listen && !strings.HasSuffix(c.Listen, ":0") {
		p.add("tlcp.console", "%.60q also appears in %s", c.Listen, "api.listen")
	}

	if a.TLCP == nil {
		p.add("tlcp.console", "needs api in tlcp.connections")
	}
}
