package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/console"
)

func TestConsoleIsForBrowsers(t *testing.T) {
	for _, row := range []struct {
		allow, path, accept string
		status              int
		media               string
	}{
		{"0.0.0.0/0", "/", "text/html", http.StatusFound, "html"},
		{"0.0.0.0/0", "/", "*/*", http.StatusNotFound, "json"},
		{"0.0.0.0/0", "/console/", "*/*", http.StatusOK, "html"},
		{"203.0.113.7/32", "/console/", "text/html", http.StatusForbidden, "html"},
		{"203.0.113.7/32", "/v1/node", "text/html", http.StatusForbidden, "json"},
	} {
		f := open(t).frontWith(t, func(c *Config) { c.Console, c.Gate = console.New(), gate(t, []string{row.allow}, 0, 0) })
		w := f.send(request{method: http.MethodGet, path: row.path, header: http.Header{"Accept": {row.accept}}})
		if media := w.Header().Get("Content-Type"); w.Code != row.status || !strings.Contains(media, row.media) {
			t.Errorf("%v: got %d %s", row, w.Code, media)
		}
	}
}
