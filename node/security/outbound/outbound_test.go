package outbound

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/tlcp"
)

// The client limits the size of headers, follows no redirect, and refuses plain HTTP if TLCP is
// configured. The fake server answers only if the client does not ask for compression.
func TestClientRestrictions(t *testing.T) {
	for name, test := range map[string]struct {
		tlcp     *tlcp.Config
		response string
		want     int // 0 means an error
	}{
		"a small header": {nil, "200 OK\r\nX: " + strings.Repeat("x", maxHeaderBytes/2), http.StatusOK},
		"a large header": {nil, "200 OK\r\nX: " + strings.Repeat("x", 2*maxHeaderBytes), 0},
		"a redirect":     {nil, "302 Found\r\nLocation: http://other.example/", http.StatusFound},
		"http with TLCP": {new(tlcp.Config), "200 OK", 0},
	} {
		dial := func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				defer far.Close()
				r, err := http.ReadRequest(bufio.NewReader(far))
				if err == nil && r.Header.Get("Accept-Encoding") == "" {
					_, _ = io.WriteString(far, "HTTP/1.1 "+test.response+"\r\nContent-Length: 0\r\n\r\n")
				}
			}()

			return near, nil
		}

		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://server.example/", nil)
		response, err := NewClient(Config{Dial: dial, TLCP: test.tlcp}).Do(request)
		got := 0
		if err == nil {
			got = response.StatusCode
			err = response.Body.Close()
		}

		if got != test.want {
			t.Errorf("%s: status %d, %v, want %d", name, got, err, test.want)
		}
	}
}
