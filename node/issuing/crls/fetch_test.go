//go:build integration

package crls

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// startServer sends what response writes to the first client, and then hangs. It returns an LDAP address.
func startServer(t *testing.T, response func(io.Writer)) string {
	l := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()

		_, _ = conn.Read(make([]byte, 1024))
		response(conn)
		_, _ = io.Copy(io.Discard, conn)
	}()

	return "ldap://" + l.Addr().String() + "/cn=crl1,c=cn"
}

// sendGigabyte writes head and then repeats part, until the client closes the connection.
func sendGigabyte(head, part []byte) func(io.Writer) {
	part = bytes.Repeat(part, 1+(64<<10)/len(part))
	return func(w io.Writer) {
		_, err := w.Write(head)
		for sent := 0; err == nil && sent < 1<<30; sent += len(part) {
			_, err = w.Write(part)
		}
	}
}

func sendOnce(message []byte) func(io.Writer) { return func(w io.Writer) { _, _ = w.Write(message) } }

func entryMessage(values ...[]byte) []byte {
	attribute := der.Sequence(der.OctetString([]byte("certificateRevocationList;binary")), der.Element(0x31, values...))
	return der.Sequence(der.Int(1), der.Element(0x64, der.OctetString([]byte("cn=crl1,c=cn")), der.Sequence(attribute)))
}

func fetchAndAssertSlotFreed(t *testing.T, g restrictedDialer, timeout time.Duration, address string) error {
	f := newFetcher(g, timeout)
	_, err := f.fetch(t.Context(), trusttest.Must(crladdress.Parse(address)))
	if len(f.largeResponseSemaphore) > 0 {
		t.Errorf("fetch(%s) has kept the slot for large responses", address)
	}

	return err
}

// A fetch from a hostile server uses bounded memory, and fails with an error that does not repeat
// the server's text.
func TestHostileServers(t *testing.T) {
	nested := der.OctetString(make([]byte, 1<<20))
	for range 50 {
		nested = der.Sequence(nested)
	}

	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/gigabyte":
			sendGigabyte(nil, []byte{0})(w)
		case "/metadata":
			http.Redirect(w, r, "http://169.254.169.254/", http.StatusFound)
		case "/port":
			http.Redirect(w, r, "http://127.0.0.1:1/SECRET", http.StatusFound)
		case "/pem":
			_, _ = io.WriteString(w, "-----BEGIN SECRET-----\nAAAA\n-----END SECRET-----\n")
		default:
			_, _ = io.WriteString(w, "<html>")
		}
	}))

	defer web.Close()

	diagnostic := der.Sequence(
		der.Int(1),
		der.Element(0x65, der.Element(0x0a, []byte{50}), der.OctetString(nil), der.OctetString([]byte("SECRET"))),
	)
	large := entryMessage(der.OctetString(make([]byte, 2<<20)))
	for _, c := range []struct {
		name, address, want string
		maxMiB              uint64 // allocated in total, including garbage
	}{
		{
			name:    "a gigabyte announced",
			address: startServer(t, sendGigabyte([]byte{0x30, 0x84, 0x40, 0, 0, 0}, []byte{0})),
			want:    "exceeds",
			maxMiB:  8,
		},
		{
			name:    "no length",
			address: startServer(t, sendGigabyte([]byte{0x30, 0x80}, []byte{4, 0})),
			want:    "not valid LDAP",
			maxMiB:  8,
		},
		{
			name:    "a gigabyte of small entries",
			address: startServer(t, sendGigabyte(nil, der.Sequence(der.Int(7), der.Element(0x64)))),
			want:    "too many elements",
			maxMiB:  16,
		},
		{
			name:    "a million empty values",
			address: startServer(t, sendOnce(entryMessage(bytes.Repeat([]byte{4, 0}, 1<<20)))),
			want:    "too many elements",
			maxMiB:  16,
		},
		{name: "deep nesting", address: startServer(t, sendOnce(nested)), want: "too many elements", maxMiB: 8},
		{
			name:    "a large entry, then too much",
			address: startServer(t, sendGigabyte(large, []byte{0x30, 0x84, 0x01, 0xff, 0xff, 0xff})),
			want:    "exceeds",
			maxMiB:  64,
		},
		{
			name:    "another protocol",
			address: startServer(t, sendOnce([]byte("SSH-2.0\r\n"))),
			want:    "not valid LDAP",
			maxMiB:  8,
		},
		{name: "a gigabyte over HTTP", address: web.URL + "/gigabyte", want: "exceeds", maxMiB: 256},
		{name: "a redirect inwards", address: web.URL + "/metadata", want: "a different server", maxMiB: 8},
		{name: "a redirect to another port", address: web.URL + "/port", want: "a different server", maxMiB: 8},
		{
			name: "a banner",
			address: strings.NewReplacer("ldap", "http", ",", "").
				Replace(startServer(t, sendOnce([]byte("SECRET\r\n")))),
			want:   "does not use the protocol",
			maxMiB: 8,
		},
		{name: "a diagnostic message", address: startServer(t, sendOnce(diagnostic)), want: "result 50", maxMiB: 8},
		{name: "another PEM block", address: web.URL + "/pem", want: "CRL", maxMiB: 8},
		{name: "a web page", address: web.URL, want: "CRL", maxMiB: 8},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := fetchAndAssertSlotFreed(t, restrictedDialer{AllowedRanges: loopbackRanges}, time.Minute, c.address)
		runtime.ReadMemStats(&after)
		mib := (after.TotalAlloc - before.TotalAlloc) >> 20
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: fetch() = %v, want %q", c.name, err, c.want)
		}

		if err != nil && strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: the error repeats the server's text: %v", c.name, err)
		}

		if mib > c.maxMiB {
			t.Errorf("%s: fetch() allocated %d MiB, want at most %d", c.name, mib, c.maxMiB)
		}
	}
}

func TestServerHangs(t *testing.T) {
	for _, scheme := range []string{"ldap", "http"} {
		address := scheme + strings.TrimPrefix(startServer(t, sendOnce(nil)), "ldap")
		err := fetchAndAssertSlotFreed(t, restrictedDialer{AllowedRanges: loopbackRanges}, 50*time.Millisecond, address)
		if err == nil || !strings.Contains(err.Error(), "in 50ms") {
			t.Errorf("fetch(%s) = %v, want a timeout", address, err)
		}
	}
}

// A fetch may take longer than fetchTimeout, as long as progress.Step bytes arrive within each
// timeout. The server sends a quarter of that between pauses.
func TestFetchIsTimedByItsProgress(t *testing.T) {
	content := make([]byte, 10*progress.Step) // not a CRL, which is only noticed once all of it has arrived
	searchDone := der.Sequence(
		der.Int(1),
		der.Element(0x65, der.Element(0x0a, []byte{0}), der.OctetString(nil), der.OctetString(nil)),
	)
	responses := map[string][]byte{
		"http": fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(content), content),
		"ldap": append(entryMessage(der.OctetString(content)), searchDone...),
	}
	var collector crlCollector
	collector.add(fetchedCRL{}, content)

	for scheme, response := range responses {
		for pause, want := range map[time.Duration]string{
			fetchTimeout / 10: collector.firstErr.Error(),
			fetchTimeout / 2:  "less than 64 KiB",
		} {
			synctest.Test(t, func(t *testing.T) {
				network := memnet.New()
				listener := trusttest.Must(network.Listen("127.0.0.1:0"))
				defer listener.Close()

				go func() {
					conn := trusttest.Must(listener.Accept())
					defer conn.Close()

					_, _ = conn.Read(make([]byte, 1024))
					for piece := range slices.Chunk(response, progress.Step/4) {
						_, _ = conn.Write(piece)
						time.Sleep(pause)
					}
				}()

				f := newFetcher(restrictedDialer{}, fetchTimeout)
				f.dial = network.DialContext
				f.client = &http.Client{Transport: &http.Transport{DialContext: network.DialContext}}
				path := map[string]string{"http": "/crl", "ldap": "/cn=crl1,c=cn"}[scheme]
				address := trusttest.Must(crladdress.Parse(scheme + "://" + listener.Addr().String() + path))
				if _, err := f.fetch(t.Context(), address); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("fetching over %s with 16 KiB every %s = %v, want %q", scheme, pause, err, want)
				}

				time.Sleep(time.Hour) // for the rest of the response
			})
		}
	}
}

// A node fetches from loopback only if its cluster runs on loopback or crls.allow permits it.
func TestLoopbackIsRestricted(t *testing.T) {
	newConfig := func(address string, allow ...string) *config.Config {
		return &config.Config{
			CRLs:    config.CRLs{Allow: allow},
			Cluster: config.Cluster{Members: []config.Member{{Address: address}}},
		}
	}

	for _, c := range []struct {
		cfg     *config.Config
		allowed bool
	}{
		{newConfig("127.0.0.1:7101"), true},
		{newConfig("10.31.0.1:7101"), false},
		{newConfig("node.example:7101", "127.0.0.1/32"), true},
	} {
		address := startServer(t, sendOnce([]byte("hello")))
		err := fetchAndAssertSlotFreed(t, newRestrictedDialer(c.cfg), time.Minute, address)
		if errors.Is(err, errNotPublic) == c.allowed {
			t.Errorf("fetch from loopback by a node at %s = %v, want allowed: %v",
				c.cfg.Cluster.Members[0].Address, err, c.allowed)
		}
	}
}

// A CRL is fetched again after the interval, later if it is large, and sooner as its next update
// approaches. After failures the delay doubles up to a limit, with jitter.
func TestRefreshAndRetryDelays(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		size           int
		now            trust.Time // the CRL is valid from 1000 to 3000
		interval, want time.Duration
	}{
		{size: 1000, now: 1000, interval: time.Minute, want: time.Minute},
		{size: 10 << 20, now: 1000, interval: time.Minute, want: 640 * time.Second},
		{size: 1000, now: 1200, interval: day, want: 800 * time.Second},
		{size: 1000, now: 2600, interval: day, want: 200 * time.Second},
		{size: 1000, now: 2999, interval: day, want: time.Second},
	} {
		crl := &certs.CRL{Raw: make([]byte, c.size), ThisUpdate: 1000, NextUpdate: 3000}
		if got := refreshDelay(crl, c.now, c.interval); got != c.want {
			t.Errorf("refreshDelay(%d bytes, %d, %s) = %s, want %s", c.size, c.now, c.interval, got, c.want)
		}
	}

	for failures, upperBound := range map[int]time.Duration{
		1:    initialRetryDelay,
		2:    2 * initialRetryDelay,
		1000: maxRetryDelay,
	} {
		var a fetchState
		for range failures - 1 {
			a.recordFailure(day)
		}

		if got := a.recordFailure(day); got > upperBound || got <= upperBound*3/4 {
			t.Errorf("the wait after %d failures = %s, want the last quarter of %s", failures, got, upperBound)
		}
	}
}

// FuzzBounded checks that only messages within the limits reach the decoder, and unchanged.
func FuzzBounded(f *testing.F) {
	f.Add(entryMessage(der.OctetString([]byte("crl"))))
	f.Add([]byte{0x30, 0x84, 0, 0, 0, 3, 2, 1, 1})
	f.Fuzz(func(t *testing.T, sent []byte) {
		c := newBoundedConn(t.Context(), readerConn{Reader: bytes.NewReader(sent)}, make(chan struct{}, 1))
		got, _ := io.ReadAll(c)
		if !bytes.HasPrefix(sent, got) {
			t.Errorf("Read() returned %q, want a prefix of %q", got, sent)
		}

		if !new(boundedConn).isCheapToDecode(got, 1) {
			t.Errorf("Read() returned %q, which is too expensive to decode", got)
		}
	})
}

type readerConn struct {
	net.Conn
	io.Reader
}

func (c readerConn) Read(p []byte) (int, error) { return c.Reader.Read(p) }
