package access

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/tlcp"
)

// Proxies lists the address ranges of the reverse proxies whose X-Forwarded-For and
// X-Forwarded-Proto a node believes.
type Proxies []netip.Prefix

// A forwarding is what trusted proxies say about a request. Its zero value is the key in the
// request's context.
type forwarding struct {
	https   bool
	further bool   // X-Forwarded-For goes on before the client
	peer    string // RemoteAddr of the connection
}

// Contains reports whether address, an IP address with an optional port, belongs to a trusted proxy.
func (p Proxies) Contains(address string) bool {
	addr := parseAddress(address)
	return slices.ContainsFunc(p, func(prefix netip.Prefix) bool { return prefix.Contains(addr) })
}

// Resolve returns r unless it comes from a trusted proxy. Otherwise it returns a copy whose
// RemoteAddr is the client: the last address in X-Forwarded-For that is not a trusted proxy. The
// client may have forged everything before that. If the address is malformed, so is RemoteAddr, and
// an AddressFilter rejects the request. Without the header, the proxy itself is the client.
func (p Proxies) Resolve(r *http.Request) *http.Request {
	if len(p) == 0 || !p.Contains(r.RemoteAddr) {
		return r
	}

	https := encrypted(r)
	if schemes := listItems(r.Header, "X-Forwarded-Proto"); len(schemes) > 0 {
		https = strings.EqualFold(schemes[len(schemes)-1], "https")
	}

	client := r.RemoteAddr
	further := false
	for i, hop := range slices.Backward(listItems(r.Header, "X-Forwarded-For")) {
		client = netip.AddrPortFrom(parseAddress(hop), 0).String()
		further = i > 0
		if !p.Contains(hop) {
			break
		}
	}

	r = r.WithContext(context.WithValue(r.Context(), forwarding{}, forwarding{https, further, r.RemoteAddr}))
	r.RemoteAddr = client
	return r
}

// Client returns the address that a node with the proxies p would take for the client of r, or the
// zero value if that is malformed. r may come from the Resolve of other proxies.
func (p Proxies) Client(r *http.Request) netip.Addr {
	received := *r
	if f, resolved := r.Context().Value(forwarding{}).(forwarding); resolved {
		received.RemoteAddr = f.peer
	}

	return parseAddress(p.Resolve(&received).RemoteAddr)
}

// Proxied reports whether the headers say that RemoteAddr is not the client, but a proxy that is
// not trusted. The client chooses the headers, so the result may only take a right away. r must
// come from Proxies.Resolve.
func Proxied(r *http.Request) bool {
	f, trusted := r.Context().Value(forwarding{}).(forwarding)
	if trusted && r.Header.Get("X-Forwarded-For") != "" {
		return f.further
	}

	return slices.ContainsFunc([]string{"X-Forwarded-For", "Forwarded", "X-Real-Ip"}, func(name string) bool {
		return len(r.Header[name]) > 0
	})
}

// HTTPS reports whether the client used TLS or TLCP, to this node or to a trusted proxy. r must
// come from Proxies.Resolve.
func HTTPS(r *http.Request) bool {
	if f, trusted := r.Context().Value(forwarding{}).(forwarding); trusted {
		return f.https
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

// parseAddress parses an IP address with an optional port. It returns the zero value, which no
// range contains, for anything else.
func parseAddress(text string) netip.Addr {
	withPort, err := netip.ParseAddrPort(text)
	addr := withPort.Addr()
	if err != nil {
		addr, _ = netip.ParseAddr(text)
	}

	return addr.Unmap().WithZone("")
}

// SecureContext reports whether the browser uses HTTPS or addresses its own machine (W3C Secure
// Contexts, section 3.1). A client that lies about the host endangers only its own secrets.
func SecureContext(r *http.Request) bool {
	host := (&url.URL{Host: r.Host}).Hostname()
	addr, _ := netip.ParseAddr(host)
	return HTTPS(r) || addr.IsLoopback() || strings.HasSuffix("."+host, ".localhost")
}

// RelayHeader names the client of a request that a mirror has passed on. An AddressFilter admits
// the request only if it allows both the mirror and that client. The header can only take a right
// away, so it needs no proof.
const RelayHeader = "Hutong-Relayed-For"
