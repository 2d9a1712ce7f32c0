package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
)

// startServer runs a server on a loopback port until the test ends, and returns it with its address.
func startServer(t *testing.T, w *apitest.World, change func(*apitest.Config)) (*apitest.TestServer, string) {
	t.Helper()
	server := w.NewServerWith(t, change)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := errors.Join(server.Shutdown(ctx), <-ended); err != nil {
			t.Errorf("ending the server: %v", err)
		}
	})

	return server, l.Addr().String()
}

// waitForIdleConns waits until the server counts n idle connections, which happens after the client
// has its response.
func waitForIdleConns(t *testing.T, server *apitest.TestServer, n int) {
	t.Helper()
	idleCount := func() int {
		return server.Connections().Idle()
	}

	for deadline := time.Now().Add(10 * time.Second); idleCount() != n; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d connections are idle, want %d", idleCount(), n)
		}
	}
}

// dialFromLoopbackHost opens a connection from the n-th address of the loopback network.
func dialFromLoopbackHost(n int, to string) (net.Conn, error) {
	d := net.Dialer{Timeout: 30 * time.Second, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(n+1))}}
	return d.Dial("tcp", to)
}

// isClosedWithin reports whether the server closes an unused connection within d.
func isClosedWithin(conn net.Conn, d time.Duration) bool {
	_ = conn.SetReadDeadline(time.Now().Add(d))
	_, err := conn.Read(make([]byte, 1))
	var timeout net.Error
	return err != nil && !(errors.As(err, &timeout) && timeout.Timeout())
}

// TestConnectionsOfOneAddress checks that an address over its limit evicts only its own idle
// connections, and is rejected if it has none.
func TestConnectionsOfOneAddress(t *testing.T) {
	const myHost, otherHost = 0, 1

	server, serverAddress := startServer(t, apitest.SharedWorld(t), func(c *apitest.Config) {
		c.MaxConns = 100
		c.MaxConnsPerAddress = 4
	})

	dial := func(address int) net.Conn {
		t.Helper()
		c, err := dialFromLoopbackHost(address, serverAddress)
		if err != nil {
			t.Fatal(err)
		}

		t.Cleanup(func() { _ = c.Close() })
		return c
	}

	ping := func(c net.Conn) error {
		_ = c.SetDeadline(time.Now().Add(10 * time.Second))
		if _, err := io.WriteString(c, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			return err
		}

		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
		}

		return err
	}

	other := dial(otherHost)
	waitForIdleConns(t, server, 1)
	var mine []net.Conn
	for i := range 6 {
		c := dial(myHost)
		if err := ping(c); err != nil {
			t.Fatal(err)
		}

		mine = append(mine, c)
		waitForIdleConns(t, server, 1+min(i+1, 4)) // the other's and mine, in the order in which they came
	}

	for i, c := range mine {
		if err := ping(c); (err != nil) != (i < 2) {
			t.Errorf("connection %d of 6 with a share of 4: %v, want the first two closed and the others good", i, err)
		}
	}

	for _, c := range mine[2:] { // each begins a request, so none is idle
		_, err := io.WriteString(c,
			"POST /v1/verify HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n")
		if err != nil {
			t.Fatal(err)
		}

		_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
		if _, err := c.Read(make([]byte, 64)); err != nil { // 100 Continue: the server waits for the body
			t.Fatal(err)
		}
	}

	if !isClosedWithin(dial(myHost), 10*time.Second) {
		t.Errorf("a fifth connection of an address whose four are busy is open, want it closed")
	}

	if err := ping(other); err != nil {
		t.Errorf("another address: %v, want an answer", err)
	}
}

// A connFromAddress is a connection from an address that no test machine has.
type connFromAddress struct {
	net.Conn
	from string
}

func (c *connFromAddress) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.from))
}

// TestConnectionsOfOneNetwork: the addresses of one IPv6 network have one share; a mapped IPv4
// address is that address.
func TestConnectionsOfOneNetwork(t *testing.T) {
	const maxConns, maxConnsPerAddress = 100, 2

	c := httpapi.NewConnections(maxConns, maxConnsPerAddress)
	for _, test := range []struct {
		from         string
		wantAdmitted bool
	}{
		{"[2001:db8::1]:1", true},
		{"[2001:db8::2]:1", true},
		{"[2001:db8:0:1::3]:1", false}, // the third in one /56
		{"[2001:db8:0:100::1]:1", true},
		{"192.0.2.1:1", true},
		{"[::ffff:192.0.2.1]:1", true},
		{"192.0.2.1:2", false},
		{"[::ffff:192.0.2.2]:1", true},
	} {
		conn := &connFromAddress{from: test.from}
		if got := c.Admit(conn); got != test.wantAdmitted {
			t.Errorf("admit(%s) = %t, want %t", test.from, got, test.wantAdmitted)
		}

		c.Track(conn, http.StateActive) // busy connections are not evicted
	}
}

// TestSlowRequestsYield checks that a new address evicts the oldest request of the address with the
// most connections, and no other.
func TestSlowRequestsYield(t *testing.T) {
	const maxConns, maxConnsPerAddress = 10, 8
	const noWait = 0

	c := httpapi.NewConnections(maxConns, maxConnsPerAddress)
	startRequestFrom := func(address string) (net.Conn, bool) {
		localEnd, remoteEnd := net.Pipe()
		t.Cleanup(func() {
			_ = localEnd.Close()
			_ = remoteEnd.Close()
		})

		conn := &connFromAddress{Conn: localEnd, from: address + ":1"}
		if !c.Admit(conn) {
			return remoteEnd, false
		}

		c.Track(conn, http.StateActive)
		return remoteEnd, true
	}

	onlyRequest, _ := startRequestFrom("192.0.2.2")
	var slow []net.Conn
	for i := range 9 { // three of one address and six of another
		conn, _ := startRequestFrom([]string{"192.0.2.1", "192.0.2.3", "192.0.2.3"}[i/3])
		slow = append(slow, conn)
	}

	for i, test := range []struct {
		from         string
		victim       int // index in slow
		wantEviction bool
	}{
		{from: "192.0.2.9", victim: 3, wantEviction: true},
		{from: "192.0.2.3", victim: 4, wantEviction: false},
		{from: "192.0.2.9", victim: 4, wantEviction: true},
	} {
		if _, got := startRequestFrom(test.from); got != test.wantEviction {
			t.Errorf("%d: a connection of %s has a place = %t, want %t", i, test.from, got, test.wantEviction)
		}

		if got := isClosedWithin(slow[test.victim], noWait); got != test.wantEviction {
			t.Errorf("%d: slow request %d was ended = %t, want %t", i, test.victim, got, test.wantEviction)
		}
	}

	if isClosedWithin(onlyRequest, noWait) {
		t.Error("the only request of an address was ended")
	}

	// A connection is idle until its first request.
	localEnd, remoteEnd := net.Pipe()
	defer localEnd.Close()
	defer remoteEnd.Close()

	if !c.Admit(&connFromAddress{Conn: localEnd, from: "192.0.2.4:1"}) {
		t.Error("a connection of a new address has no place")
	}

	if _, admitted := startRequestFrom("192.0.2.3"); admitted {
		t.Error("an address with many connections was admitted")
	}

	if isClosedWithin(remoteEnd, noWait) {
		t.Error("the connection that has just arrived was closed")
	}
}

// TestOneByteASecond checks that trickled input times out after ten seconds. A slow header closes
// the connection; a slow body gets a response.
func TestOneByteASecond(t *testing.T) {
	w := apitest.SharedWorld(t)
	for _, c := range []struct{ name, atOnce, slowly, want string }{
		{"header", "", "POST /v1/verify HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\n\r\n", ""},
		{"more headers", "POST /v1/verify HTTP/1.1\r\nHost: x\r\n", strings.Repeat("A: b\r\n", 100), ""},
		{
			"body",
			"POST /v1/verify HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nContent-Length: 1000\r\n\r\n",
			strings.Repeat("0", 1000),
			"408",
		},
		{
			"body in chunks",
			"POST /v1/verify HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nTransfer-Encoding: chunked\r\n\r\n",
			strings.Repeat("1\r\n0\r\n", 200),
			"408",
		},
		{
			"batch",
			"POST /v1/status-batches HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + w.SigningIssuerToken +
				"\r\nContent-Type: application/cose\r\nContent-Length: 1000\r\n\r\n",
			strings.Repeat("0", 1000),
			"408",
		},
		{
			"list",
			"POST /v1/trust-lists HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n",
			strings.Repeat("0", 1000),
			"408",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				localEnd := dialInBubble(t, w)
				startedAt := time.Now()
				sent := make(chan struct{})
				go func() {
					defer close(sent)
					_, err := io.WriteString(localEnd, c.atOnce)
					for i := 0; err == nil && i < len(c.slowly); i++ {
						_, err = io.WriteString(localEnd, c.slowly[i:i+1])
						time.Sleep(time.Second)
					}
				}()

				answer, _ := io.ReadAll(localEnd)
				if took := time.Since(startedAt); took < 5*time.Second || took > 15*time.Second {
					t.Errorf("the connection ended after %s, want about %s", took, route.ReadTimeout)
				}

				got := strings.TrimPrefix(string(answer), "HTTP/1.1 ")
				if (c.want == "" && len(got) > 0 && got[0] != '4') || !strings.HasPrefix(got, c.want) {
					t.Errorf("answer %.60q, want status %q", answer, c.want)
				}

				_ = localEnd.Close()
				<-sent
			})
		})
	}
}
