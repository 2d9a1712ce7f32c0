package httpapi_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestMonitorGivesOtherMachinesOnlyTheProbes(t *testing.T) {
	const local, balancer, stranger = "127.0.0.1", "10.31.0.9", "10.99.0.9"
	const disconnected = 0

	server := apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
		c.AddressFilter = apitest.NewAddressFilter(t, []string{"127.0.0.0/8", "10.31.0.0/16"}, 0, 0)
		c.Proxies = append(c.Proxies, netip.MustParsePrefix("10.0.0.0/8"))
		c.ServeProfiles = true
	})
	listener := trusttest.Must(memnet.New().Listen("0.0.0.0:8250"))
	go server.ServeMonitor(listener)
	defer server.Shutdown(context.Background())

	// Every request claims to come from the node's own machine.
	get := func(peer, path string) (status int, body string) {
		conn := memnet.DialUnbuffered(listener, net.ParseIP(peer))
		defer conn.Close()

		fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nX-Forwarded-For: 127.0.0.1\r\n\r\n", path)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			return disconnected, ""
		}
		defer response.Body.Close()

		return response.StatusCode, string(trusttest.Must(io.ReadAll(response.Body)))
	}

	for _, test := range []struct {
		peer, path string
		want       int
	}{
		{local, "/v1/node", http.StatusOK},
		{local, "/debug/pprof/", http.StatusOK},
		{balancer, "/livez", http.StatusOK},
		{balancer, "/v1/node", http.StatusNotFound},
		{balancer, "/metrics", http.StatusNotFound},
		{balancer, "/debug/pprof/", http.StatusNotFound},
		{stranger, "/livez", disconnected},
	} {
		if got, _ := get(test.peer, test.path); got != test.want {
			t.Errorf("GET %s from %s = %d, want %d", test.path, test.peer, got, test.want)
		}
	}

	server.Drain()
	status, body := get(balancer, "/readyz?verbose")
	if status != http.StatusServiceUnavailable || body != "not ready\n" {
		t.Errorf("a draining node tells the balancer %d %q, want 503 without details", status, body)
	}

	if _, body := get(local, "/readyz?verbose"); !strings.Contains(body, "[-] shutdown") {
		t.Errorf("a draining node tells its own machine %q, want the failed check", body)
	}
}
