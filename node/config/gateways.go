package config

import (
	"net/netip"
	"slices"
)

// Gateways returns Via in parsed form.
func (f Federation) Gateways() map[string]netip.AddrPort {
	gateways := make(map[string]netip.AddrPort, len(f.Via))
	for listed, text := range f.Via {
		gateways[listed], _ = netip.ParseAddrPort(text) // checkGateways has checked it
	}

	return gateways
}

func (c *Config) checkGateways(p *problems) {
	allow := c.Federation.Ranges()
	for listed, gateway := range c.Federation.Gateways() {
		switch {
		case checkDial(listed) != "" || gateway.Port() == 0 || gateway.Addr().IsUnspecified():
			p.add("federation.via", "%.60q: want a listed host:port, mapped to the IP address and port of a gateway",
				listed)
		case len(allow) > 0 &&
			!slices.ContainsFunc(allow, func(r netip.Prefix) bool { return r.Contains(gateway.Addr()) }):
			p.add("federation.via", "the gateway %s is outside federation.allow", gateway)
		}
	}
}
