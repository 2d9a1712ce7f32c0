//go:build integration

package crls

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/encoding/der"
)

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
