package config

import (
	"net/netip"
	"slices"
)

// Gateways returns Via in parsed form.
func (f Federation) Gateways() map[string]netip.AddrPort {
	gateways := make(map[string]netip.AddrPort, len(f.Via))
	for listedAddress, text := range f.Via {
		gateways[listedAddress], _ = netip.ParseAddrPort(text) // checkGateways has checked it
	}

	return gateways
}

func (c *Config) checkGateways(errs *validationErrors) {
	allowedRanges := c.Federation.AllowedRanges()
	for listedAddress, gateway := range c.Federation.Gateways() {
		switch {
		case dialAddressProblem(listedAddress) != "" || gateway.Port() == 0 || gateway.Addr().IsUnspecified():
			errs.add("federation.via",
				"invalid entry %.60q, must map a listed host:port to the IP address and port of a gateway",
				listedAddress)
		case len(allowedRanges) > 0 &&
			!slices.ContainsFunc(allowedRanges, func(r netip.Prefix) bool { return r.Contains(gateway.Addr()) }):
			errs.add("federation.via", "the gateway %s is outside federation.allow", gateway)
		}
	}
}
