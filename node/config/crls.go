package config

import (
	"net/netip"
	"net/url"
)

// CRLs configures fetching the CRLs that the local trust list names; see docs/reference/crls.md.
type CRLs struct {
	// Interval is the time between two fetches of an address. The default is 1m.
	Interval Duration `yaml:"interval,omitempty" scope:"shared"`
	// Allow lists address ranges in addition to the public and private ones. It does not apply to
	// requests through Proxy.
	Allow []string `yaml:"allow,omitempty" scope:"shared"`
	// Proxy is this machine's forward proxy for http, https and ldap addresses, in the form
	// http[s]://[USER@]HOST:PORT. By default the node connects directly, whatever the environment says.
	Proxy string `yaml:"proxy,omitempty"`
	// ProxyPasswordFile is set if Proxy has a user name.
	ProxyPasswordFile string `yaml:"-"`
}

// AllowedRanges returns Allow in parsed form.
func (c CRLs) AllowedRanges() []netip.Prefix { return parseRanges(c.Allow) }

// NeedsProxyPassword reports whether Proxy has a user name, so that the node needs CRLProxySecretFile.
func (c CRLs) NeedsProxyPassword() bool {
	proxy, err := url.Parse(c.Proxy)
	return err == nil && proxy.User != nil
}

// checkProxy checks Proxy. Its errors do not quote the value, which may contain a password.
func (c CRLs) checkProxy(errs *validationErrors) {
	if c.Proxy == "" {
		return
	}

	proxy, err := url.Parse(c.Proxy)
	if err != nil || !isProxyURL(proxy) {
		errs.add("crls.proxy", "must be a URL with a port, such as http://proxy.example:3128 or http://USER@proxy.example:3128")
		return
	}

	if _, hasPassword := proxy.User.Password(); hasPassword {
		errs.add("crls.proxy", "settings are not secret; remove the password, and put it in the file %s", CRLProxySecretFile)
	}
}

func isProxyURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasServer := u.Hostname() != "" && listenAddressProblem(u.Host) == ""
	endsAfterPort := u.RequestURI() == "/" && u.Fragment == ""
	return isHTTP && hasServer && endsAfterPort
}
