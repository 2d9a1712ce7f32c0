package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/apitest"
)

// Only a browser is redirected to the console. A forbidden address gets HTML from the console and
// JSON from the API. All requests come from 192.0.2.1.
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
		f := apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
			c.Console = console.New()
			c.AddressFilter = apitest.NewAddressFilter(t, []string{row.allow}, noRateLimit, noBurst)
		})

		w := f.Send(apitest.Request{
			Method: http.MethodGet,
			Path:   row.path,
			Header: http.Header{"Accept": {row.accept}},
		})
		if media := w.Header().Get("Content-Type"); w.Code != row.status || !strings.Contains(media, row.media) {
			t.Errorf("%v: got %d %s", row, w.Code, media)
		}
	}
}
