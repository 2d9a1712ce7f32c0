package verify_test

import (
	"bytes"
	"encoding/base64"
	"image"
	"image/png"
	"io"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestVerifyImage checks that an image of a code gets the same verdict as its text.
func TestVerifyImage(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	codePNG := string(apitest.Must[[]byte](t)(qrcode.RenderPNG(good)))
	for _, c := range []struct {
		name, kind, body string
		result           verdict.Result
		want             verdict.Finding // empty matches any code
	}{
		{"a code", photo.PNG, codePNG, verdict.Valid, verdict.PartJudged},
		{"a code under a kind that differs in case", "Image/PNG", codePNG, verdict.Valid, ""},
		{"text that is called a picture", photo.PNG, good, verdict.Valid, ""},
		{"PNG that is called JPEG", photo.JPEG, codePNG, verdict.Valid, ""},
		{"a picture of another kind", "image/gif", "GIF89a", verdict.NotRead, verdict.UnsupportedImage},
		{"a PDF", "application/pdf", "%PDF-1.7\n", verdict.NotRead, verdict.Malformed},
		{
			"a picture in base64",
			apitest.TextType,
			base64.StdEncoding.EncodeToString([]byte(codePNG)),
			verdict.Valid,
			"",
		},
		{
			"a picture in base64 in JSON",
			route.JSONMediaType,
			apitest.VerifyRequestBody(t, verdict.Request{
				Credential: base64.StdEncoding.EncodeToString([]byte(codePNG)),
			}),
			verdict.Valid,
			"",
		},
		{
			"the answer of a sharing interface",
			route.JSONMediaType,
			`{"head":{"status":"0"},"data":{"contentType":"base64","content":"` +
				base64.StdEncoding.EncodeToString([]byte(codePNG)) + `"}}`,
			verdict.Valid,
			"",
		},
		{"cut off", photo.PNG, codePNG[:len(codePNG)/2], verdict.NotRead, verdict.Malformed},
		{"only its beginning", photo.PNG, codePNG[:8], verdict.NotRead, verdict.Malformed},
		{
			"too large",
			photo.JPEG,
			"\xff\xd8\xff" + strings.Repeat("x", photo.MaxBytes),
			verdict.NotRead,
			verdict.TooLarge,
		},
		{"no code", photo.PNG, blankPNG(t), verdict.NotRead, verdict.NoQRCode},
	} {
		var v verdict.Verdict
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: c.kind,
			Body:        c.body,
		}), &v)
		if v.Result != c.result || (c.want != "" && !v.HasFinding(c.want)) {
			t.Errorf("%s: %s %v, want %s %s", c.name, v.Result, v.Reasons, c.result, c.want)
		}
	}
}

// blankPNG returns an empty image.
func blankPNG(t *testing.T) string {
	t.Helper()
	var b bytes.Buffer
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, 64, 64))); err != nil {
		t.Fatal(err)
	}

	return b.String()
}

// formPart is one part of a form.
type formPart struct{ name, file, value, encoding string }

func encodeForm(t *testing.T, parts ...formPart) (kind, body string) {
	t.Helper()
	var b bytes.Buffer
	w := multipart.NewWriter(&b)
	for _, p := range parts {
		disposition := `form-data; name="` + p.name + `"`
		if p.file != "" {
			disposition += `; filename="` + p.file + `"`
		}

		header := textproto.MIMEHeader{"Content-Disposition": {disposition}}
		if p.encoding != "" {
			header.Set("Content-Transfer-Encoding", p.encoding)
		}

		_, err := apitest.Must[io.Writer](t)(w.CreatePart(header)).Write([]byte(p.value))
		if err != nil {
			t.Fatal(err)
		}
	}

	if err := w.Close(); err != nil {
		t.Fatal(err)
	}

	return w.FormDataContentType(), b.String()
}

// TestVerifyForm checks that a form may contain a credential of any format and parameters, and
// nothing else.
func TestVerifyForm(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	codePNG := string(apitest.Must[[]byte](t)(qrcode.RenderPNG(good)))
	credential := formPart{name: "credential", value: good}
	for _, c := range []struct {
		name        string
		parts       []formPart
		want        verdict.Result
		wantFinding verdict.Finding
	}{
		{"text", []formPart{credential}, verdict.Valid, ""},
		{"text with a line's end", []formPart{{name: "credential", value: good + "\r\n"}}, verdict.Valid, ""},
		{"a picture", []formPart{{name: "credential", file: "code.png", value: codePNG}}, verdict.Valid, ""},
		{
			"a file without a signature",
			[]formPart{{name: "credential", file: "a.ofd", value: string(ofdtest.Document().Zip(t))}},
			verdict.NotRead,
			verdict.Unsigned,
		},
		{
			"a large credential",
			[]formPart{{name: "credential", value: strings.Repeat("P", api.MaxFileBytes+1)}},
			verdict.NotRead,
			verdict.TooLarge,
		},
		{
			"before it was issued",
			[]formPart{{name: "validAt", value: "2020-01-01T00:00:00Z"}, credential},
			verdict.Invalid,
			verdict.NotYetValid,
		},
	} {
		kind, body := encodeForm(t, c.parts...)
		var v verdict.Verdict
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: kind,
			Body:        body,
		}), &v)
		if v.Result != c.want || (c.wantFinding != "" && !v.HasFinding(c.wantFinding)) {
			t.Errorf("%s: %s %v, want %s %s", c.name, v.Result, v.Reasons, c.want, c.wantFinding)
		}
	}

	many := make([]formPart, verify.MaxFormParts)
	for i := range many {
		many[i] = formPart{name: "clerk"}
	}

	for _, c := range []struct {
		name  string
		parts []formPart
		code  string
	}{
		{"no credential", []formPart{{name: "clerk", value: "n"}}, "malformed"},
		{"two credentials", []formPart{credential, credential}, "malformed"},
		{
			"a parameter twice",
			[]formPart{credential, {name: "clerk", value: "n"}, {name: "clerk", value: "n"}},
			"malformed",
		},
		{"an unknown part", []formPart{credential, {name: "nonsense", value: "n"}}, "malformed"},
		{"a part without a name", []formPart{credential, {value: "n"}}, "malformed"},
		{
			"a long parameter",
			[]formPart{credential, {name: "clerk", value: strings.Repeat("n", verify.MaxFormValue+1)}},
			"too-large",
		},
		{"too many parts", append(many, credential), "malformed"},
		{"base64", []formPart{{name: "credential", value: good, encoding: "base64"}}, "malformed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			kind, body := encodeForm(t, c.parts...)
			status := http.StatusBadRequest
			if c.code == "too-large" {
				status = http.StatusRequestEntityTooLarge
			}

			request := apitest.Request{Method: http.MethodPost, Path: apitest.VerifyPath, ContentType: kind, Body: body}
			apitest.AssertProblem(t, server.Send(request).Result(), status, c.code)
		})
	}

	kind, body := encodeForm(t, credential)
	for _, r := range []apitest.Request{
		{Method: http.MethodPost, Path: apitest.VerifyPath, ContentType: kind, Body: body[:len(body)-8]},
		{Method: http.MethodPost, Path: apitest.VerifyPath, ContentType: verify.FormType, Body: body},
		{Method: http.MethodPost, Path: apitest.VerifyPath + "?clerk=n", ContentType: kind, Body: body},
	} {
		apitest.AssertProblem(t, server.Send(r).Result(), http.StatusBadRequest, "malformed")
	}
}

func TestMisnamedFileInForm(t *testing.T) {
	server := apitest.SharedWorld(t).NewServer(t)
	content := strings.Repeat("P", verify.MaxFormValue+1)
	kind, body := encodeForm(t, formPart{name: "file", file: "x.ofd", value: content})
	request := apitest.Request{Method: http.MethodPost, Path: apitest.VerifyPath, ContentType: kind, Body: body}
	got := server.Send(request)

	problem := apitest.AssertProblem(t, got.Result(), http.StatusBadRequest, "malformed")
	if !strings.Contains(problem.Detail, "must be named credential") {
		t.Errorf("detail = %q, want the name of the part", problem.Detail)
	}
}
