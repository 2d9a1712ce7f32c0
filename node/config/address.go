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

// HostProblem returns the reason why other machines cannot dial host, or "" if they can. It expects
// a DNS name or an IP address, without brackets or a port.
func HostProblem(host string) (problem string) {
	if ip, err := netip.ParseAddr(host); err == nil {
		switch {
		case ip.IsUnspecified():
			return "a wildcard address cannot be dialled; specify a single address"
		case ip.IsMulticast():
			return "the host must not be a multicast address"
		case ip.Zone() != "":
			return "an address with a zone is valid on one machine only"
		}

		return ""
	}

	if strings.ContainsAny(host, "[]") {
		return "an IPv6 address must be written without brackets"
	}

	if strings.Contains(host, ":") {
		return "the host must not include a port"
	}

	if !dnsNamePattern.MatchString(host) || len(host) > 253 {
		return "the host must be an IP address or a DNS name"
	}

	return ""
}

// dnsNamePattern matches a DNS name. The last label is never a number, so 10.0.0 is rejected as a
// mistyped address.
var dnsNamePattern = regexp.MustCompile(
	`^([A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9])?\.)*[A-Za-z]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?\.?$`)

// CheckAddress returns an error unless address is a host:port that other machines can dial.
func CheckAddress(address string) error {
	if problem := dialAddressProblem(address); problem != "" {
		return fmt.Errorf("invalid address %.100q, must be host:port with a fixed port: %s", address, problem)
	}

	return nil
}

// dialAddressProblem returns the reason why other machines cannot dial a host:port, or "" if they
// can.
func dialAddressProblem(address string) (problem string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err.Error()
	}

	if problem := HostProblem(host); problem != "" {
		return problem
	}

	return portProblem(port)
}

// listenAddressProblem returns the reason why a host:port cannot be listened on, or "" if it can.
// An empty host means all addresses, and port 0 means any free port.
func listenAddressProblem(address string) (problem string) {
	_, port, err := net.SplitHostPort(address)
	switch {
	case err != nil:
		return err.Error()
	case port == "0":
		return ""
	}

	return portProblem(port)
}

func portProblem(port string) (problem string) {
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Sprintf("invalid port %.20q, must be 1 to 65535", port)
	}

	return ""
}

var regionCodePattern = regexp.MustCompile(`^[0-9]{6}$`)

// checkAdvertisedSettings checks the settings that clients see in the address list.
func (a API) checkAdvertisedSettings(errs *validationErrors) {
	// The error omits the URL, which may contain a password.
	if a.URL != "" && !api.PlainURLPattern.MatchString(a.URL) {
		errs.add("api.url",
			"must be a lower-case URL such as https://node.example:8101, without a user, a query or a trailing slash")
	}

	if a.Region != "" && !regionCodePattern.MatchString(a.Region) {
		errs.add("api.region", "invalid value %.20q, must be a GB/T 2260 code in quotes, such as \"330100\"", a.Region)
	}
}
