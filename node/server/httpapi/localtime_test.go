package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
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

func TestReadJSONTakesLocalTimes(t *testing.T) {
	body := strings.NewReader(`{"finished":"1970-01-01T08:00:07.5+08:00"}`)
	c := route.Call{W: httptest.NewRecorder(), R: httptest.NewRequest(http.MethodPost, "/", body)}

	var got api.LossAcknowledgement
	if err := c.ReadJSON(nil, route.MaxSmallBodyBytes, &got); err != nil || got.Finished != 7 {
		t.Errorf("ReadJSON() = %+v, %v, want the seventh second", got, err)
	}
}
