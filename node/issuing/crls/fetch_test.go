package crls

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/memnet"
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
		{newConfig("localhost:7101"), true},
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

// These limits keep a small response from taking much memory or time to decode.
func TestBoundedConnRefuses(t *testing.T) {
	for name, sent := range map[string][]byte{
		"an element that is longer than its message": {0x30, 2, 4, 9},
		"half of an element's header":                {0x30, 1, 4},
		"a tag of several bytes":                     {0x30, 3, 0x9f, 1, 0},
		"a length of five bytes":                     {0x30, 0x85, 0, 0, 0, 0, 0},
		"a message that is not a sequence":           {4, 0},
	} {
		c := newBoundedConn(t.Context(), readerConn{Reader: bytes.NewReader(sent)}, make(chan struct{}, 1))
		if got, err := io.ReadAll(c); len(got) > 0 || !errors.Is(err, errMalformedLDAP) {
			t.Errorf("%s: Read() = %x, %v, want %v", name, got, err, errMalformedLDAP)
		}
	}
}

func TestOnlyOneLargeResponseIsDecodedAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		semaphore := make(chan struct{}, 1)
		startReading := func(valueBytes int) (*boundedConn, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			value := der.Element(0x80, make([]byte, valueBytes))
			message := der.Sequence(der.Element(0x01, []byte{0}), value)
			c := newBoundedConn(ctx, readerConn{Reader: bytes.NewReader(message)}, semaphore)
			_, err := c.Read(make([]byte, 1))
			return c, err
		}

		first := trusttest.Must(startReading(largeResponseBytes))
		if _, err := startReading(100); err != nil {
			t.Errorf("reading a small response meanwhile = %v, want nil", err)
		}

		if _, err := startReading(largeResponseBytes); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("reading a large response meanwhile = %v, want a timeout", err)
		}

		trusttest.Must(0, first.finish())
		if _, err := startReading(largeResponseBytes); err != nil {
			t.Errorf("reading a large response afterwards = %v, want nil", err)
		}
	})
}
