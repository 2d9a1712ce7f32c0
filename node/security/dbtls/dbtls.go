// Package dbtls decides how a connection to a database is protected. Drivers fall back to plain text
// if a server offers no TLS, or does not seem to. Hutong allows plain text only on the local machine, or
// if the address asks for it.
package dbtls

import (
	"cmp"
	"net/netip"
	"net/url"
	"strings"
)

// SetMode gives the URL of a PostgreSQL or MySQL server an sslmode that never falls back to plain text.
// The default is verify-full, or disable on the local machine without sslrootcert. On a network, allow
// and prefer become require.
func SetMode(address *url.URL) {
	options := address.Query()
	isLocal := AreLocal(cmp.Or(options.Get("host"), address.Host))
	switch mode := options.Get("sslmode"); {
	case mode == "" && isLocal && !options.Has("sslrootcert"):
		options.Set("sslmode", "disable")
	case mode == "":
		options.Set("sslmode", "verify-full")
	case (mode == "allow" || mode == "prefer") && !isLocal:
		options.Set("sslmode", "require")
	}

	address.RawQuery = strings.ReplaceAll(options.Encode(), "+", "%20")
}

// AreLocal reports whether each of the comma-separated hosts is on loopback, or is the directory of a
// socket. A host may have a port.
func AreLocal(hosts string) bool {
	for hostPort := range strings.SplitSeq(hosts, ",") {
		host := (&url.URL{Host: hostPort}).Hostname()
		ip, err := netip.ParseAddr(hostPort)
		if err != nil {
			ip, _ = netip.ParseAddr(host) // the zero address is not on loopback
		}

		if host != "localhost" && !strings.HasPrefix(host, "/") && !ip.IsLoopback() {
			return false
		}
	}

	return true
}
