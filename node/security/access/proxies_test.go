package access

import (
	"net/http"
	"net/netip"
	"testing"
)

var testProxies = TrustedProxies{netip.MustParsePrefix("10.0.0.0/24")}

func resolveForwardedFor(peer string, lines ...string) *http.Request {
	return testProxies.ResolveClient(&http.Request{
		RemoteAddr: peer,
		Header:     http.Header{"X-Forwarded-For": lines, "X-Forwarded-Proto": {"https"}},
	})
}

// The X-Forwarded headers count only if the peer, the first argument, is a trusted proxy in
// 10.0.0.0/24. The client is the last address in X-Forwarded-For that is not a trusted proxy.
// Further arguments are X-Forwarded-For lines. Every request also has "X-Forwarded-Proto: https".
func TestResolve(t *testing.T) {
	for i, c := range []struct {
		r          *http.Request
		wantClient string
		wantHTTPS  bool
	}{
		{r: resolveForwardedFor("192.0.2.1:9", "127.0.0.1"), wantClient: "192.0.2.1", wantHTTPS: false},
		{r: resolveForwardedFor("10.0.0.1:9"), wantClient: "10.0.0.1", wantHTTPS: true},
		{
			r:          resolveForwardedFor("10.0.0.1:9", "127.0.0.1, 192.0.2.1, 10.0.0.2"),
			wantClient: "192.0.2.1",
			wantHTTPS:  true,
		},
		{
			r:          resolveForwardedFor("10.0.0.1:9", "127.0.0.1", "192.0.2.1:77"),
			wantClient: "192.0.2.1",
			wantHTTPS:  true,
		},
		{r: resolveForwardedFor("[::ffff:10.0.0.1]:9", "2001:db8::1"), wantClient: "2001:db8::1", wantHTTPS: true},
		{r: resolveForwardedFor("10.0.0.1:9", "127.0.0.1, unknown"), wantClient: "invalid IP", wantHTTPS: true},
		{r: resolveForwardedFor("10.0.0.1:9", "127.0.0.1,"), wantClient: "invalid IP", wantHTTPS: true},
	} {
		if got, _ := clientAddr(c.r); got.String() != c.wantClient || IsHTTPS(c.r) != c.wantHTTPS {
			t.Errorf("case %d: client, IsHTTPS = %s, %t, want %s, %t", i, got, IsHTTPS(c.r), c.wantClient, c.wantHTTPS)
		}
	}
}

// FuzzResolve checks that nothing a client sends can hide the address that the proxy appends.
func FuzzResolve(f *testing.F) {
	f.Add(`10.0.0.2,"[::1`)
	f.Fuzz(func(t *testing.T, sent string) {
		resolveForwardedFor("10.0.0.1:9", sent) // must not panic
		if got := resolveForwardedFor("10.0.0.1:9", sent+", 192.0.2.1").RemoteAddr; got != "192.0.2.1:0" {
			t.Errorf("RemoteAddr = %s, want 192.0.2.1:0", got)
		}
	})
}
