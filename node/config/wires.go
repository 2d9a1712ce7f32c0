package config

import (
	"net/netip"
	"slices"

	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

// TLCP names a certificate pair, its keys and the CAs of the other side. The files are reloaded when they change.
type TLCP = tlcpcert.Paths

// Gateways returns Via in parsed form.
func (f Federation) Gateways() map[string]netip.AddrPort {
	gateways := make(map[string]netip.AddrPort, len(f.Via))
	for listed, text := range f.Via {
		gateways[listed], _ = netip.ParseAddrPort(text) // checkWires has checked it
	}
	return gateways
}

// checkWires checks TLCP and gateways between nodes.
func (c *Config) checkWires(p *problems) {
	complete := func(t *TLCP) bool { return t.Certificate != "" && t.SignKey != "" && t.EncryptKey != "" }
	if t := c.Cluster.TLCP; t != nil && (!complete(t) || t.CA == "") {
		p.add("cluster.tlcp", "incomplete: name certificate, signKey, encryptKey and ca")
	}
	if c.Cluster.TLCP != nil && c.Cluster.TLS != nil {
		p.add("cluster.tlcp", "a port with TLCP speaks nothing else: remove cluster.tls")
	}
	if t := c.Federation.TLCP; t != nil && !complete(t) {
		p.add("federation.tlcp", "incomplete: name certificate, signKey and encryptKey")
	}
	allow := c.Federation.Ranges()
	for listed, gateway := range c.Federation.Gateways() {
		switch {
		case checkDial(listed) != "" || gateway.Port() == 0 || gateway.Addr().IsUnspecified():
			p.add("federation.via", "%.60q: want a listed host:port, mapped to the IP address and port of a gateway", listed)
		case len(allow) > 0 && !slices.ContainsFunc(allow, func(r netip.Prefix) bool { return r.Contains(gateway.Addr()) }):
			p.add("federation.via", "the gateway %s is outside federation.allow", gateway)
		}
	}
}
