//go:build integration

package upstream

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/query"
)

// A store sends raw, faulty HTTP responses that contain the word "secret". The log must name the
// kind of failure without quoting the store.
func TestLogHasTheCauseButNotTheStoresText(t *testing.T) {
	for response, want := range map[string]string{
		"secret\r\n\r\n":                      "does not use the protocol",
		"HTTP/1.0 404 secret\r\n\r\n":         "http=404",
		"HTTP/1.0 200 OK\r\n\r\n<html>secret": "bad-store-answer",
		"HTTP/1.0 200 OK\r\n\r\n" + `{"head":{"status":"17","message":"secret"},"data":{}}`: "status=17",
	} {
		s := newClientForStore(t, "gbt36906", func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()

			_, _ = io.WriteString(conn, response)
		})

		var log strings.Builder
		s.Log = slog.New(slog.NewTextHandler(&log, nil))
		s.Ask(t.Context(), newQuery(query.OpStatus))
		if got := log.String(); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%q is logged as %q, want %q", response, got, want)
		}
	}
}
