package config

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/api"
)

// CheckHost returns why other machines cannot dial host, or "". It expects a DNS name or an IP
// address, without brackets or port.
func CheckHost(host string) (why string) {
	if ip, err := netip.ParseAddr(host); err == nil {
		switch {
		case ip.IsUnspecified():
			return "it is a wildcard address and nobody can dial it; name one address"
		case ip.IsMulticast():
			return "it is a multicast address"
		case ip.Zone() != "":
			return "an address with a zone is valid on one machine only"
		}

		return ""
	}

	if strings.ContainsAny(host, "[]") {
		return "write an IPv6 address without brackets"
	}

	if strings.Contains(host, ":") {
		return "name the host alone, without a port"
	}

	if !dnsName.MatchString(host) || len(host) > 253 {
		return "it is neither an IP address nor a DNS name"
	}

	return ""
}

// The last label of a DNS name is never a number: 10.0.0 is a mistyped address.
var dnsName = regexp.MustCompile(
	`^([A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9])?\.)*[A-Za-z]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?\.?$`,
)

// CheckAddress returns an error unless address is a host:port that other machines can dial.
func CheckAddress(address string) error {
	if why := checkDial(address); why != "" {
		return fmt.Errorf("%.100q, want host:port with a fixed port: %s", address, why)
	}

	return nil
}

// checkDial returns why other machines cannot dial host:port, or "".
func checkDial(address string) (why string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err.Error()
	}

	if why := CheckHost(host); why != "" {
		return why
	}

	return fixedPort(port)
}

// checkListen returns why host:port cannot be listened on, or "". An empty host means all
// addresses, and port 0 any free port.
func checkListen(address string) (why string) {
	_, port, err := net.SplitHostPort(address)
	switch {
	case err != nil:
		return err.Error()
	case port == "0":
		return ""
	}

	return fixedPort(port)
}

func fixedPort(port string) (why string) {
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Sprintf("port %.20q, want 1 to 65535", port)
	}

	return ""
}

var regionCode = regexp.MustCompile(`^[0-9]{6}$`)

// checkPublic checks the settings that clients see in the address list.
func (a API) checkPublic(p *problems) {
	if a.URL != "" && !api.PlainURLPattern.MatchString(a.URL) { // not quoted: it may contain a password
		p.add(
			"api.url",
			"want an address in lower case such as https://node.example:8101, without a user, a query or a final slash",
		)
	}

	if a.Region != "" && !regionCode.MatchString(a.Region) {
		p.add("api.region", "%.20q, want a GB/T 2260 code in quotes, such as \"330100\"", a.Region)
	}
}
