package verify_test

import (
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// TestPage checks what needs no listed seal. The script page.txtar and the console's tests draw
// real pages.
func TestPage(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	code, _ := apitest.Issue(t, w.SigningIssuer)
	unlisted := string(ofdtest.NewAuthority(t, "").Specimen(t, "持证主体", "示例甲").Zip(t))
	post := func(path, body string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath + path,
			ContentType: formats.UnknownType,
			Body:        body,
		}
	}

	for body, want := range map[string]bool{code: true, unlisted: false, "no credential": false} {
		var shown disclosure.Rendering
		response := f.Send(post("/pages/1", body))
		apitest.ReadJSON(t, response, &shown)
		v := shown.Verdict
		if v.HasDisclosure() != want || (want && v.Credential.Fields == nil) || shown.Pages != nil ||
			shown.PageCount != 0 {
			t.Errorf("%.4q: disclosed = %v with %d pages, want %v and none",
				body, v.HasDisclosure(), shown.PageCount, want)
		}

		if got := response.Header().Get("Cache-Control"); got != "no-store" {
			t.Errorf("%.4q: Cache-Control = %q, want no-store", body, got)
		}
	}

	if got := f.Send(post("?disclose=true", code)).Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("disclose: Cache-Control = %q, want no-store", got)
	}

	for _, number := range []string{"0", "-1", "65536", "x", "1?receipt=1", "1?receipt="} {
		apitest.WantProblem(t, f.Send(post("/pages/"+number, code)).Result(), http.StatusBadRequest, "malformed")
	}
}

func TestPagesComeWithAReceiptIfTheNodeCanSign(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	code, _ := apitest.Issue(t, w.SigningIssuer)
	for _, r := range []struct {
		query string
		keys  []*sm2sig.PrivateKey
		want  bool
	}{
		{"?receipt=true&acceptStale=true", []*sm2sig.PrivateKey{w.HeadKey()}, true},
		{"?receipt=false", []*sm2sig.PrivateKey{w.HeadKey()}, false},
		{"?receipt=true", nil, false},
	} {
		*f.VerifyHandler.Parts().Keys = r.keys
		var shown disclosure.Rendering
		apitest.ReadJSON(t, f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath + "/pages/1" + r.query,
			ContentType: apitest.TextType,
			Body:        code,
		}), &shown)
		if shown.Verdict.Result != verdict.Valid || (shown.Receipt != nil) != r.want {
			t.Fatalf("%s with %d keys: %s with the receipt %v, want valid, and a receipt: %v",
				r.query, len(r.keys), shown.Verdict.Result, shown.Receipt, r.want)
		}

		if r.want {
			d, err := receipt.Read(shown.Receipt.PNG, nil)
			if err != nil || d.Result != verdict.Valid || d.Credential != shown.Verdict.Credential.Digest {
				t.Errorf("the receipt is %+v, %v, want that of the verdict", d, err)
			}
		}
	}
}
