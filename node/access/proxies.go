package access

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/channel/tlcp"
)

// Proxies lists the address ranges of the reverse proxies whose X-Forwarded-For and X-Forwarded-Proto a node believes.
type Proxies []netip.Prefix

type forwardedHTTPS struct{}

// Contains reports whether address, an IP address with an optional port, belongs to a trusted proxy.
func (p Proxies) Contains(address string) bool {
	addr := parseAddress(address)
	return slices.ContainsFunc(p, func(prefix netip.Prefix) bool { return prefix.Contains(addr) })
}

// Resolve returns r unless it comes from a trusted proxy. Otherwise it returns a copy whose RemoteAddr is the client: the last address in
// X-Forwarded-For that is not a trusted proxy. The client may have forged everything before that. If the address is malformed, so is
// RemoteAddr, and a Gate rejects the request. Without the header, the proxy itself is the client.
func (p Proxies) Resolve(r *http.Request) *http.Request {
	if len(p) == 0 || !p.Contains(r.RemoteAddr) {
		return r
	}
	https := encrypted(r)
	if schemes := listItems(r.Header, "X-Forwarded-Proto"); len(schemes) > 0 {
		https = strings.EqualFold(schemes[len(schemes)-1], "https")
	}
	r = r.WithContext(context.WithValue(r.Context(), forwardedHTTPS{}, https))
	for _, hop := range slices.Backward(listItems(r.Header, "X-Forwarded-For")) {
		r.RemoteAddr = netip.AddrPortFrom(parseAddress(hop), 0).String()
		if !p.Contains(hop) {
			break
		}
	}
	return r
}

// HTTPS reports whether the client used TLS or TLCP, to this node or to a trusted proxy. r must come from Proxies.Resolve.
func HTTPS(r *http.Request) bool {
	if https, forwarded := r.Context().Value(forwardedHTTPS{}).(bool); forwarded {
		return https
	}
	return encrypted(r)
}

func encrypted(r *http.Request) bool {
	_, overTLCP := tlcp.FromContext(r.Context())
	return overTLCP || r.TLS != nil
}

// listItems returns the comma-separated items of all header lines with a name.
func listItems(h http.Header, name string) (items []string) {
	for _, line := range h.Values(name) {
		for item := range strings.SplitSeq(line, ",") {
			items = append(items, strings.TrimSpace(item))
		}
	}
	return items
}

// parseAddress parses an IP address with an optional port. It returns the zero value, which no range contains, for anything else.
func parseAddress(text string) netip.Addr {
	withPort, err := netip.ParseAddrPort(text)
	addr := withPort.Addr()
	if err != nil {
		addr, _ = netip.ParseAddr(text)
	}
	return addr.Unmap().WithZone("")
}
