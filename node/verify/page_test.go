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

// A request for a page discloses the fields of a valid code, but renders nothing for a code, a file
// with an unlisted seal, or other text. Disclosures must not be cached. The script page.txtar and
// the console's tests draw real pages.
func TestPage(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	code, _ := apitest.Issue(t, w.SigningIssuer)
	unlisted := string(ofdtest.NewAuthority(t, "").Specimen(t, "持证主体", "示例甲").Zip(t))
	newPost := func(path, body string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath + path,
			ContentType: formats.UnknownType,
			Body:        body,
		}
	}

	for body, wantDisclosure := range map[string]bool{code: true, unlisted: false, "no credential": false} {
		var shown disclosure.Rendering
		response := server.Send(newPost("/pages/1", body))
		apitest.ReadJSON(t, response, &shown)
		v := shown.Verdict
		if got := v.HasDisclosure(); got != wantDisclosure {
			t.Fatalf("%.4q: HasDisclosure() = %v, want %v", body, got, wantDisclosure)
		}

		if wantDisclosure && v.Credential.Fields == nil {
			t.Errorf("%.4q: the fields are missing", body)
		}

		if shown.Pages != nil {
			t.Errorf("%.4q: got %d pages, want nil", body, len(shown.Pages))
		}

		if shown.PageCount != 0 {
			t.Errorf("%.4q: shown.PageCount = %v, want 0", body, shown.PageCount)
		}

		if got := response.Header().Get("Cache-Control"); got != "no-store" {
			t.Errorf("%.4q: Cache-Control = %q, want no-store", body, got)
		}
	}

	if got := server.Send(newPost("?disclose=true", code)).Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("disclose: Cache-Control = %q, want no-store", got)
	}

	for _, number := range []string{"0", "-1", "65536", "x", "1?receipt=1", "1?receipt="} {
		response := server.Send(newPost("/pages/"+number, code))
		apitest.AssertProblem(t, response.Result(), http.StatusBadRequest, "malformed")
	}
}

func TestPagesComeWithAReceiptIfTheNodeCanSign(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	code, _ := apitest.Issue(t, w.SigningIssuer)
	for _, r := range []struct {
		query       string
		keys        []*sm2sig.PrivateKey
		wantReceipt bool
	}{
		{query: "?receipt=true&acceptStale=true", keys: []*sm2sig.PrivateKey{w.HeadKey()}, wantReceipt: true},
		{query: "?receipt=false", keys: []*sm2sig.PrivateKey{w.HeadKey()}, wantReceipt: false},
		{query: "?receipt=true", keys: nil, wantReceipt: false},
	} {
		*server.VerifyHandler.Parts().ReceiptKeys = r.keys
		var shown disclosure.Rendering
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath + "/pages/1" + r.query,
			ContentType: apitest.TextType,
			Body:        code,
		}), &shown)
		if shown.Verdict.Result != verdict.Valid || (shown.Receipt != nil) != r.wantReceipt {
			t.Fatalf("%s with %d keys: %s with the receipt %v, want valid, and a receipt: %v",
				r.query, len(r.keys), shown.Verdict.Result, shown.Receipt, r.wantReceipt)
		}

		if r.wantReceipt {
			d, err := receipt.Read(shown.Receipt.PNG, nil)
			if err != nil {
				t.Fatalf("receipt: %v", err)
			}

			if d.Result != verdict.Valid {
				t.Errorf("receipt: Result = %v, want %v", d.Result, verdict.Valid)
			}

			if d.Credential != shown.Verdict.Credential.Digest {
				t.Errorf("receipt: Credential = %v, want %v", d.Credential, shown.Verdict.Credential.Digest)
			}
		}
	}
}
