package config

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
)

// IsValidHomeURL reports whether a mirror may send credentials and queries to an address: https, or
// http on this machine.
func IsValidHomeURL(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		return false
	}

	isLoopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	return u.Scheme == "https" || (u.Scheme == "http" && isLoopback)
}

func (m *Mirror) checkHomeNodes(errs *validationErrors) {
	for i, address := range m.Home {
		if !IsValidHomeURL(address) { // The error omits the URL, which may contain a password.
			errs.add(fmt.Sprintf("mirror.home[%d]", i),
				"must be a URL such as https://node.example:8101; queries and tokens are sent to it, so http is allowed only on this machine")
		}
	}

	if m.TokenFile != "" && len(m.Home) == 0 {
		errs.add("mirror.home", "missing; list the nodes that the mirror's token is for")
	}
}

// TokenFileFor returns the file with the token for an upstream, or "". The mirror's own token goes only
// to a home node, because any other upstream could use it to forge records or fetch subject keys.
func (m *Mirror) TokenFileFor(upstream string) string {
	matchesUpstream := func(home string) bool {
		return strings.TrimRight(home, "/") == strings.TrimRight(upstream, "/")
	}

	if m.TokenFile != "" && slices.ContainsFunc(m.Home, matchesUpstream) {
		return m.TokenFile
	}

	return m.UpstreamTokenFile
}
