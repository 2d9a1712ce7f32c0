package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
)

// TestRequestsTakeLocalTimes covers the routes of authorities that parse a time themselves. The
// requests are incomplete, so it checks only whether the refusal is about the time.
func TestRequestsTakeLocalTimes(t *testing.T) {
	w := apitest.SharedWorld(t)
	f := w.NewServer(t)
	for _, c := range []struct{ path, body, refusal string }{
		{"/v1/status-previews", `{"events":[{"effective":"TIME"}]}`, "RFC 3339"},
		{"/v1/issuer-heartbeats", `{"time":"TIME"}`, "RFC 3339"},
		{"/v1/status-drafts?kind=affirmation&status=valid&expires=TIME", `{}`, "invalid expiry date"},
	} {
		for text, wantRefusal := range map[string]bool{"2031-11-22t16:00:00.123+08:00": false, "tomorrow": true} {
			got := f.Send(apitest.Request{
				Method:      http.MethodPost,
				Path:        strings.Replace(c.path, "TIME", text, 1),
				ContentType: route.JSONMediaType,
				Token:       w.OperatedIssuerToken,
				Body:        strings.Replace(c.body, "TIME", text, 1),
			}).Body.String()
			if strings.Contains(got, c.refusal) != wantRefusal {
				t.Errorf("%s with %s = %s, want a refusal of the time = %v", c.path, text, got, wantRefusal)
			}
		}
	}
}
