package access

import (
	"net/http"
	"net/netip"
	"testing"
)

var testProxies = TrustedProxies{netip.MustParsePrefix("10.0.0.0/24")}

func forwarded(peer string, lines ...string) *http.Request {
	return testProxies.ResolveClient(&http.Request{
		RemoteAddr: peer,
		Header:     http.Header{"X-Forwarded-For": lines, "X-Forwarded-Proto": {"https"}},
	})
}

func TestResolve(t *testing.T) {
	for i, c := range []struct {
		r      *http.Request
		client string
		https  bool
	}{
		{forwarded("192.0.2.1:9", "127.0.0.1"), "192.0.2.1", false},
		{forwarded("10.0.0.1:9"), "10.0.0.1", true},
		{forwarded("10.0.0.1:9", "127.0.0.1, 192.0.2.1, 10.0.0.2"), "192.0.2.1", true},
		{forwarded("10.0.0.1:9", "127.0.0.1", "192.0.2.1:77"), "192.0.2.1", true},
		{forwarded("[::ffff:10.0.0.1]:9", "2001:db8::1"), "2001:db8::1", true},
		{forwarded("10.0.0.1:9", "127.0.0.1, unknown"), "invalid IP", true},
		{forwarded("10.0.0.1:9", "127.0.0.1,"), "invalid IP", true},
	} {
		if got, _ := clientAddr(c.r); got.String() != c.client || IsHTTPS(c.r) != c.https {
			t.Errorf("case %d: client, IsHTTPS = %s, %t, want %s, %t", i, got, IsHTTPS(c.r), c.client, c.https)
		}
	}
}

// FuzzResolve checks that nothing a client sends can hide the address that the proxy appends.
func FuzzResolve(f *testing.F) {
	f.Add(`10.0.0.2,"[::1`)
	f.Fuzz(func(t *testing.T, sent string) {
		forwarded("10.0.0.1:9", sent) // must not panic
		if got := forwarded("10.0.0.1:9", sent+", 192.0.2.1").RemoteAddr; got != "192.0.2.1:0" {
			t.Errorf("RemoteAddr = %s, want 192.0.2.1:0", got)
		}
	})
}
