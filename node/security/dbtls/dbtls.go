// Package dbtls decides how a connection to a database is protected. Drivers fall back to plain text
// if a server offers no TLS, or does not seem to. Hutong allows plain text only on the local machine, or
// if the address asks for it.
package dbtls

import (
	"cmp"
	"crypto/x509"
	"net/netip"
	"net/url"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/hutong-project/hutong/node/base/userfile"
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

	setOptions(address, options)
}

func setOptions(address *url.URL, options url.Values) {
	address.RawQuery = strings.ReplaceAll(options.Encode(), "+", "%20")
}

// TakeRoots reads the file that sslrootcert names, and removes that parameter from address, so that no driver
// reads the file. As in libpq, the mode require then means verify-ca. TakeRoots returns nil without such a file.
func TakeRoots(address *url.URL) (*x509.CertPool, error) {
	options := address.Query()
	file := options.Get("sslrootcert")
	if file == "" || file == "system" {
		return nil, nil
	}

	roots, err := userfile.ReadRoots(file)
	if err != nil {
		return nil, err
	}

	options.Del("sslrootcert")
	if options.Get("sslmode") == "require" {
		options.Set("sslmode", "verify-ca")
	}

	setOptions(address, options)
	return roots, nil
}

// UseRoots makes cfg trust the result of TakeRoots, for all its hosts.
func UseRoots(cfg *pgconn.Config, roots *x509.CertPool) {
	if roots == nil {
		return
	}

	for _, host := range append([]*pgconn.FallbackConfig{{TLSConfig: cfg.TLSConfig}}, cfg.Fallbacks...) {
		if host.TLSConfig != nil {
			host.TLSConfig.RootCAs = roots
		}
	}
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
