package verify_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestVerifyText checks that parameters in the query and in JSON affect the verdict, and that a
// long text gets a verdict too.
func TestVerifyText(t *testing.T) {
	w := apitest.SharedWorld(t)
	f := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	claims := w.SigningIssuer.Claims()
	claims.Fields = []credential.Claim{{Name: "姓名", Value: "张三"}}
	named := w.SigningIssuer.Encode(claims)
	for _, c := range []struct {
		name, query, kind, body string
		result                  verdict.Result
		want                    verdict.Finding
	}{
		{
			"a time in the query",
			"?validAt=2020-01-01T00:00:00Z",
			apitest.TextType,
			good,
			verdict.Invalid,
			verdict.NotYetValid,
		},
		{
			"a time in JSON",
			"",
			route.JSONMediaType,
			apitest.VerifyRequestBody(t, verdict.Request{Credential: good, ValidAt: 1_577_836_800}),
			verdict.Invalid,
			verdict.NotYetValid,
		},
		{
			"another holder in JSON",
			"",
			route.JSONMediaType,
			apitest.VerifyRequestBody(t, verdict.Request{Credential: named, HolderName: new("李四")}),
			verdict.Indeterminate,
			verdict.RequirementNotMet,
		},
		{
			"another type in the query",
			"?type=other",
			apitest.TextType,
			good,
			verdict.Indeterminate,
			verdict.RequirementNotMet,
		},
		{
			"too large",
			"",
			apitest.TextType,
			good + strings.Repeat("A", route.MaxSmallBodyBytes),
			verdict.NotRead,
			verdict.TooLarge,
		},
	} {
		var v verdict.Verdict
		apitest.ReadJSON(t, f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath + c.query,
			ContentType: c.kind,
			Body:        c.body,
		}), &v)
		if v.Result != c.result || !v.HasFinding(c.want) {
			t.Errorf("%s: %s %v, want %s for %s", c.name, v.Result, v.Reasons, c.result, c.want)
		}
	}
}

// Every verification route reports a credential that does not have the required type. The Go client
// sends the requirements for a photo without putting the holder in the URL.
func TestRequirementsOnEveryRoute(t *testing.T) {
	w := apitest.SharedWorld(t)
	f := w.NewServer(t)
	*f.VerifyHandler.Parts().ReceiptKeys = []*sm2sig.PrivateKey{w.HeadKey()}
	good, _ := apitest.Issue(t, w.SigningIssuer)
	for _, path := range []string{"/v1/verify/batch", "/v1/verify/pages/1", "/v1/verify/receipt"} {
		var got struct{ Verdict verdict.Verdict }
		body := f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        path + "?type=other",
			ContentType: apitest.TextType,
			Body:        good,
		}).Body.Bytes()
		err := json.Unmarshal(body, &got)
		if err != nil {
			t.Fatalf("%s: %v in %s", path, err, body)
		}

		if got.Verdict.Result != verdict.Indeterminate {
			t.Errorf("%s: Verdict.Result = %v, want %v", path, got.Verdict.Result, verdict.Indeterminate)
		}

		if !got.Verdict.HasFinding(verdict.RequirementNotMet) {
			t.Errorf("%s: Reasons = %v, want %s", path, got.Verdict.Reasons, verdict.RequirementNotMet)
		}
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.ServeHTTP(w, r)
		if r.URL.RawQuery != "" {
			t.Errorf("the client sent the query %q, want none", r.URL.RawQuery)
		}
	}))

	defer server.Close()

	c := trusttest.Must(client.New(server.URL, client.Config{}))
	defer c.Close()

	v, err := c.Verify(t.Context(), verdict.Request{
		Credential: string(trusttest.Must(qrcode.RenderPNG(good))),
		HolderName: new("李四"),
		Type:       "other",
	})
	if err != nil || !v.HasFinding(verdict.RequirementNotMet) {
		t.Errorf("Verify of a photo = %v, %v, want requirement-not-met", v, err)
	}
}

// TestLocalTime sends a time with an offset and a fraction in every way that a verification takes.
func TestLocalTime(t *testing.T) {
	const (
		local = "2020-01-01T08:00:00.123+08:00"
		want  = `"validAt":"2020-01-01T00:00:00Z"`
	)

	w := apitest.SharedWorld(t)
	f := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	object := `{"credential":"` + good + `","validAt":"` + local + `"}`
	formKind, formBody := encodeForm(t,
		formPart{name: "credential", value: good}, formPart{name: "validAt", value: local})

	for name, r := range map[string]apitest.Request{
		"JSON":             {Path: apitest.VerifyPath, ContentType: route.JSONMediaType, Body: object},
		"form":             {Path: apitest.VerifyPath, ContentType: formKind, Body: formBody},
		"query":            {Path: apitest.VerifyPath + "?validAt=" + url.QueryEscape(local), Body: good},
		"unescaped query":  {Path: apitest.VerifyPath + "?validAt=" + local, Body: good},
		"query of pages":   {Path: apitest.VerifyPath + "/pages/1?validAt=" + local, Body: good},
		"query of a batch": {Path: batchPath + "?validAt=" + local, Body: good},
		"line of a batch":  {Path: batchPath, Body: object},
	} {
		r.Method = http.MethodPost
		if got := f.Send(r).Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s: response = %s, want %s", name, got, want)
		}
	}
}

func TestABlankHolderIsRefused(t *testing.T) {
	w := apitest.SharedWorld(t)
	f := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	picture := string(trusttest.Must(qrcode.RenderPNG(good)))
	server := httptest.NewServer(f)
	defer server.Close()

	c := trusttest.Must(client.New(server.URL, client.Config{}))
	defer c.Close()

	for _, blank := range []string{"", " \t", "\u3000", "\u200b"} {
		for _, in := range []verdict.Request{{HolderName: &blank}, {HolderName: new("张三"), HolderNumber: &blank}} {
			for _, path := range []string{"", "/batch", "/pages/1", "/receipt"} {
				path = apitest.VerifyPath + path + "?" + api.VerifyURLQuery(in)
				got := f.Send(apitest.Request{
					Method:      http.MethodPost,
					Path:        path,
					ContentType: apitest.TextType,
					Body:        good,
				})
				if got.Code != http.StatusBadRequest || !strings.Contains(got.Body.String(), "is blank") {
					t.Errorf("%s = %d %s, want 400 for a blank value", path, got.Code, got.Body)
				}
			}

			for encoding, text := range map[string]string{"JSON": good, "a form": picture} {
				in.Credential = text
				_, err := c.Verify(t.Context(), in)
				if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Status != http.StatusBadRequest {
					t.Errorf("Verify with %q in %s = %v, want 400", blank, encoding, err)
				}
			}
		}
	}
}
