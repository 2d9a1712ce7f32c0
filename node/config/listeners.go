package config

import (
	"net/netip"
	"slices"
	"strings"
)

// Console is the listener for browsers on a node with api.tlcp. It serves the pages and the API that they call. api.allow and api.rate
// apply to it too.
type Console struct {
	Listen                   string `yaml:"listen"` // host:port
	TLCP                     *TLCP  `yaml:"tlcp"`   // may name the files of api.tlcp
	RequireClientCertificate bool   `yaml:"requireClientCertificate,omitempty"`
}

// The settings that switch an HTTP connection to TLCP.
const (
	APITLCP     = "api.tlcp"
	ConsoleTLCP = "api.console.tlcp"
)

// A TLCPSetting is one of those settings with its value.
type TLCPSetting struct {
	Name string
	*TLCP
}

// HTTPOverTLCP returns those of the settings that are present, in a fixed order.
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

func (c *Config) checkHTTPOverTLCP(p *problems) {
	for _, s := range c.HTTPOverTLCP() {
		server, pair := s.Name == APITLCP || s.Name == ConsoleTLCP, []string{s.Certificate, s.SignKey, s.EncryptKey}
		if slices.Contains(pair, "") && (server || strings.Join(pair, "") != "") {
			p.add(s.Name, "want certificate, signKey and encryptKey together")
		}
		if !server && s.CA == "" {
			p.add(s.Name+".ca", "missing")
		}
	}
	exclude := func(setting string, both bool, other string) {
		if both {
			p.add(setting, "TLCP is never used beside TLS; remove %s", other)
		}
	}
	exclude(APITLCP, c.API.TLCP != nil && c.API.TLS != nil, "api.tls")
	for i, s := range c.Stores {
		if s.TLCP != nil {
			exclude(StoreTLCP(i), s.CA != "", StoreSetting(i)+".ca")
			if !strings.HasPrefix(s.Address, "https://") {
				p.add(StoreSetting(i)+".address", "TLCP needs an https address with a host")
			}
		}
	}
	c.API.checkListeners(p)
}

func (a API) checkListeners(p *problems) {
	needCA := func(setting string, required bool, t *TLCP) {
		if required && (t == nil || t.CA == "") {
			p.add(setting+".ca", "missing: requireClientCertificate needs the CA of the clients")
		}
	}
	needCA(APITLCP, a.RequireClientCertificate, a.TLCP)
	if at, _ := netip.ParseAddrPort(a.Monitor); a.Monitor != "" && !at.Addr().IsLoopback() {
		p.add("api.monitor", "%.60q, want a loopback address and a port, such as 127.0.0.1:8102", a.Monitor)
	}
	c := a.Console
	if c == nil {
		return
	}
	if why := checkListen(c.Listen); why != "" {
		p.add("api.console.listen", "%.60q, want host:port: %s", c.Listen, why)
	} else if c.Listen == a.Listen && !strings.HasSuffix(c.Listen, ":0") {
		p.add("api.console.listen", "%.60q also appears in %s", c.Listen, "api.listen")
	}
	if a.TLCP == nil || c.TLCP == nil {
		p.add("api.console", "want both api.tlcp and api.console.tlcp, because both listeners serve the API")
	}
	if a.RequireClientCertificate && !c.RequireClientCertificate {
		p.add("api.console.requireClientCertificate", "want true as for the API, because both listeners serve the API")
	}
	needCA(ConsoleTLCP, c.RequireClientCertificate, c.TLCP)
}
