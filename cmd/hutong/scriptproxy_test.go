//go:build integration

package main

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"

	"github.com/rogpeppe/go-internal/testscript"
)

// proxyCommand is the script command `proxy NAME URL CLIENT`. It sets $NAME to the address of a
// reverse proxy for URL that names the IP address CLIENT in X-Forwarded-For. A script needs it to
// test api.allow, which always admits loopback.
func proxyCommand(ts *testscript.TestScript, _ bool, args []string) {
	target, err := url.Parse(args[1])
	ts.Check(err)

	server := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Header.Set("X-Forwarded-For", args[2])
	}})
	ts.Defer(server.Close)
	ts.Setenv(args[0], server.URL)
}
