package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/server/route"
)

func TestProblemLanguage(t *testing.T) {
	for header, want := range map[string]string{
		"zh-CN,en;q=0.8": "没有主节点",
		"":               "no leader",
		"en,zh;q=0.5":    "no leader",
		"tr":             "no leader",
	} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("Accept-Language", header)
		route.WriteProblem(w, r, route.Unavailable("no-leader", "no leader").Problem)
		if body := w.Body.String(); !strings.Contains(body, want) || !strings.Contains(body, `"code":"no-leader"`) {
			t.Errorf("Accept-Language %q: %s, want %q and the code", header, body, want)
		}
	}
}
