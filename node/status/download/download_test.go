package download

import (
	"net/netip"
	"net/url"
	"testing"
)

// TestPublic: addresses that stay within a network, or lead back into it by another name.
func TestPublic(t *testing.T) {
	for text, want := range map[string]bool{
		"8.8.8.8": true, "2606:4700::1111": true,
		"127.0.0.1": false, "::1": false, "10.1.2.3": false, "172.16.0.1": false, "192.168.1.1": false, "169.254.169.254": false, "fe80::1": false, "fd00::1": false,
		"0.0.0.0": false, "::": false, "100.64.0.1": false, "224.0.0.1": false, "255.255.255.255": false, "64:ff9b::a00:1": false, "2002:a00:1::": false, "::7f00:1": false,
	} {
		if got := public(netip.MustParseAddr(text)); got != want {
			t.Errorf("public(%s) = %v, want %v", text, got, want)
		}
	}
}

func TestSameServer(t *testing.T) {
	from := &url.URL{Scheme: "http", Host: "ca.example"}
	for address, want := range map[string]bool{
		"http://CA.example:80/b": true, "https://ca.example/b": true,
		"http://ca.example:22/": false, "https://ca.example:8443/": false, "http://10.0.0.1/": false, "https://other.example/": false,
	} {
		if to, _ := url.Parse(address); sameServer(from, to) != want {
			t.Errorf("sameServer(%s, %s) = %v, want %v", from, address, !want, want)
		}
	}
}
