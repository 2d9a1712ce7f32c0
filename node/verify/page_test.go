package verify_test

import (
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// TestPage checks what needs no listed seal. The script page.txtar and the console's tests draw real pages.
func TestPage(t *testing.T) {
	w := apitest.Open(t)
	f := w.Front(t)
	code, _ := apitest.Issue(t, w.Own)
	unlisted := string(ofdtest.NewAuthority(t, "").Specimen(t, "持证主体", "示例甲").Zip(t))
	post := func(path, body string) apitest.Request {
		return apitest.Request{Method: http.MethodPost, Path: apitest.VerifyPath + path, Kind: formats.UnknownType, Body: body}
	}
	for body, want := range map[string]bool{code: true, unlisted: false, "no credential": false} {
		var shown disclosure.Showing
		response := f.Send(post("/pages/1", body))
		apitest.Read(t, response, &shown)
		if v := shown.Verdict; v.Disclosed() != want || want && v.Credential.Face == nil || shown.SVG != "" || shown.Pages != 0 {
			t.Errorf("%.4q: disclosed = %v with %d pages, want %v and none", body, v.Disclosed(), shown.Pages, want)
		}
		if got := response.Header().Get("Cache-Control"); got != "no-store" {
			t.Errorf("%.4q: Cache-Control = %q, want no-store", body, got)
		}
	}
	if got := f.Send(post("?disclose=true", code)).Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("disclose: Cache-Control = %q, want no-store", got)
	}
	for _, number := range []string{"0", "-1", "65536", "x"} {
		apitest.WantProblem(t, f.Send(post("/pages/"+number, code)).Result(), http.StatusBadRequest, "malformed")
	}
}
