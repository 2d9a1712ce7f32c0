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

// TrustedProxies lists the address ranges of the reverse proxies whose X-Forwarded-For and
// X-Forwarded-Proto headers a node trusts.
type TrustedProxies []netip.Prefix

// A forwardedInfo is what trusted proxies say about a request. Its zero value is the key in the
// request's context.
type forwardedInfo struct {
	isHTTPS        bool
	hasEarlierHops bool   // X-Forwarded-For lists more addresses before the client's
	peerAddr       string // RemoteAddr of the connection
}

// Contains reports whether address, an IP address with an optional port, belongs to a trusted proxy.
func (p TrustedProxies) Contains(address string) bool {
	addr := parseAddress(address)
	return slices.ContainsFunc(p, func(prefix netip.Prefix) bool { return prefix.Contains(addr) })
}

// ResolveClient returns r unchanged if it does not come from a trusted proxy. Otherwise it returns
// a copy whose RemoteAddr is the client: the last address in X-Forwarded-For that is not a trusted
// proxy. The client may have forged everything before that. If the address is malformed, so is
// RemoteAddr, and an AddressFilter rejects the request. Without the header, the proxy itself is the
// client.
func (p TrustedProxies) ResolveClient(r *http.Request) *http.Request {
	if len(p) == 0 || !p.Contains(r.RemoteAddr) {
		return r
	}

	isHTTPS := isConnEncrypted(r)
	if schemes := headerItems(r.Header, "X-Forwarded-Proto"); len(schemes) > 0 {
		isHTTPS = strings.EqualFold(schemes[len(schemes)-1], "https")
	}

	clientAddress := r.RemoteAddr
	hasEarlierHops := false
	for i, hop := range slices.Backward(headerItems(r.Header, "X-Forwarded-For")) {
		clientAddress = netip.AddrPortFrom(parseAddress(hop), 0).String()
		hasEarlierHops = i > 0
		if !p.Contains(hop) {
			break
		}
	}

	r = r.WithContext(
		context.WithValue(r.Context(), forwardedInfo{}, forwardedInfo{isHTTPS, hasEarlierHops, r.RemoteAddr}),
	)
	r.RemoteAddr = clientAddress
	return r
}

// ClientAddr returns the address that a node trusting the proxies p would treat as the client of r,
// or the zero value if that address is malformed. r may already have been resolved with a different
// set of proxies.
func (p TrustedProxies) ClientAddr(r *http.Request) netip.Addr {
	original := *r
	if f, resolved := r.Context().Value(forwardedInfo{}).(forwardedInfo); resolved {
		original.RemoteAddr = f.peerAddr
	}

	return parseAddress(p.ResolveClient(&original).RemoteAddr)
}

// IsViaUntrustedProxy reports whether the headers say that RemoteAddr is not the client, but a
// proxy that is not trusted. The client controls the headers, so the result may be used only to
// deny access. r must come from TrustedProxies.ResolveClient.
func IsViaUntrustedProxy(r *http.Request) bool {
	f, trusted := r.Context().Value(forwardedInfo{}).(forwardedInfo)
	if trusted && r.Header.Get("X-Forwarded-For") != "" {
		return f.hasEarlierHops
	}

	return slices.ContainsFunc([]string{"X-Forwarded-For", "Forwarded", "X-Real-Ip"}, func(name string) bool {
		return len(r.Header[name]) > 0
	})
}

// IsHTTPS reports whether the client used TLS or TLCP, to this node or to a trusted proxy. r must
// come from TrustedProxies.ResolveClient.
func IsHTTPS(r *http.Request) bool {
	if f, trusted := r.Context().Value(forwardedInfo{}).(forwardedInfo); trusted {
		return f.isHTTPS
	}

	return isConnEncrypted(r)
}

func isConnEncrypted(r *http.Request) bool {
	_, overTLCP := tlcp.FromContext(r.Context())
	return overTLCP || r.TLS != nil
}

// headerItems returns the comma-separated items of all header lines with the given name.
func headerItems(h http.Header, name string) (items []string) {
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

// IsSecureContext reports whether the browser uses HTTPS or addresses its own machine (W3C Secure
// Contexts, section 3.1). A client that lies about the host endangers only its own secrets.
func IsSecureContext(r *http.Request) bool {
	host := (&url.URL{Host: r.Host}).Hostname()
	addr, _ := netip.ParseAddr(host)
	return IsHTTPS(r) || addr.IsLoopback() || strings.HasSuffix("."+host, ".localhost")
}

// RelayHeader names the client of a request that a mirror has passed on. An AddressFilter admits
// the request only if it allows both the mirror and that client. The header can only restrict
// access, so it needs no proof.
const RelayHeader = "Hutong-Relayed-For"
