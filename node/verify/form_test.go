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
	w := apitest.Open(t)
	f := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	drawn := string(apitest.Must[[]byte](t)(qrcode.RenderPNG(good)))
	for _, c := range []struct {
		name, kind, body string
		result           verdict.Result
		want             verdict.Finding // empty matches any code
	}{
		{"a code", photo.PNG, drawn, verdict.Valid, verdict.PartJudged},
		{"a code under a kind that differs in case", "Image/PNG", drawn, verdict.Valid, ""},
		{"text that is called a picture", photo.PNG, good, verdict.Valid, ""},
		{"PNG that is called JPEG", photo.JPEG, drawn, verdict.Valid, ""},
		{"a picture of another kind", "image/gif", "GIF89a", verdict.NotRead, verdict.UnsupportedImage},
		{"a PDF", "application/pdf", "%PDF-1.7\n", verdict.NotRead, verdict.Malformed},
		{"a picture in base64", apitest.TextType, base64.StdEncoding.EncodeToString([]byte(drawn)), verdict.Valid, ""},
		{
			"a picture in base64 in JSON",
			route.JSONMediaType,
			apitest.VerifyBody(t, verdict.Request{Credential: base64.StdEncoding.EncodeToString([]byte(drawn))}),
			verdict.Valid,
			"",
		},
		{
			"the answer of a sharing interface",
			route.JSONMediaType,
			`{"head":{"status":"0"},"data":{"contentType":"base64","content":"` +
				base64.StdEncoding.EncodeToString([]byte(drawn)) + `"}}`,
			verdict.Valid,
			"",
		},
		{"cut off", photo.PNG, drawn[:len(drawn)/2], verdict.NotRead, verdict.Malformed},
		{"only its beginning", photo.PNG, drawn[:8], verdict.NotRead, verdict.Malformed},
		{
			"too large",
			photo.JPEG,
			"\xff\xd8\xff" + strings.Repeat("x", photo.MaxBytes),
			verdict.NotRead,
			verdict.TooLarge,
		},
		{"no code", photo.PNG, blank(t), verdict.NotRead, verdict.NoQRCode},
	} {
		var v verdict.Verdict
		apitest.ReadJSON(t, f.Send(apitest.Request{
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

// blank returns an empty image.
func blank(t *testing.T) string {
	t.Helper()
	var b bytes.Buffer
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, 64, 64))); err != nil {
		t.Fatal(err)
	}

	return b.String()
}

// part is one part of a form.
type part struct{ name, file, value, encoding string }

func form(t *testing.T, parts ...part) (kind, body string) {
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
	w := apitest.Open(t)
	f := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	drawn := string(apitest.Must[[]byte](t)(qrcode.RenderPNG(good)))
	credential := part{name: "credential", value: good}
	for _, c := range []struct {
		name  string
		parts []part
		want  verdict.Result
		has   verdict.Finding
	}{
		{"text", []part{credential}, verdict.Valid, ""},
		{"text with a line's end", []part{{name: "credential", value: good + "\r\n"}}, verdict.Valid, ""},
		{"a picture", []part{{name: "credential", file: "code.png", value: drawn}}, verdict.Valid, ""},
		{
			"a file without a signature",
			[]part{{name: "credential", file: "a.ofd", value: string(ofdtest.Document().Zip(t))}},
			verdict.NotRead,
			verdict.Unsigned,
		},
		{
			"a large credential",
			[]part{{name: "credential", value: strings.Repeat("P", api.MaxFileBytes+1)}},
			verdict.NotRead,
			verdict.TooLarge,
		},
		{
			"before it was issued",
			[]part{{name: "validAt", value: "2020-01-01T00:00:00Z"}, credential},
			verdict.Invalid,
			verdict.NotYetValid,
		},
	} {
		kind, body := form(t, c.parts...)
		var v verdict.Verdict
		apitest.ReadJSON(t, f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: kind,
			Body:        body,
		}), &v)
		if v.Result != c.want || (c.has != "" && !v.HasFinding(c.has)) {
			t.Errorf("%s: %s %v, want %s %s", c.name, v.Result, v.Reasons, c.want, c.has)
		}
	}

	many := make([]part, verify.MaxFormParts)
	for i := range many {
		many[i] = part{name: "clerk"}
	}

	for _, c := range []struct {
		name  string
		parts []part
		code  string
	}{
		{"no credential", []part{{name: "clerk", value: "n"}}, "malformed"},
		{"two credentials", []part{credential, credential}, "malformed"},
		{
			"a parameter twice",
			[]part{credential, {name: "clerk", value: "n"}, {name: "clerk", value: "n"}},
			"malformed",
		},
		{"an unknown part", []part{credential, {name: "nonsense", value: "n"}}, "malformed"},
		{"a part without a name", []part{credential, {value: "n"}}, "malformed"},
		{
			"a long parameter",
			[]part{credential, {name: "clerk", value: strings.Repeat("n", verify.MaxFormValue+1)}},
			"too-large",
		},
		{"too many parts", append(many, credential), "malformed"},
		{"base64", []part{{name: "credential", value: good, encoding: "base64"}}, "malformed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			kind, body := form(t, c.parts...)
			status := http.StatusBadRequest
			if c.code == "too-large" {
				status = http.StatusRequestEntityTooLarge
			}

			apitest.WantProblem(
				t,
				f.Send(apitest.Request{
					Method:      http.MethodPost,
					Path:        apitest.VerifyPath,
					ContentType: kind,
					Body:        body,
				}).Result(),
				status,
				c.code,
			)
		})
	}

	kind, body := form(t, credential)
	for _, r := range []apitest.Request{
		{Method: http.MethodPost, Path: apitest.VerifyPath, ContentType: kind, Body: body[:len(body)-8]},
		{Method: http.MethodPost, Path: apitest.VerifyPath, ContentType: verify.FormType, Body: body},
		{Method: http.MethodPost, Path: apitest.VerifyPath + "?clerk=n", ContentType: kind, Body: body},
	} {
		apitest.WantProblem(t, f.Send(r).Result(), http.StatusBadRequest, "malformed")
	}
}

func TestMisnamedFileInForm(t *testing.T) {
	f := apitest.Open(t).NewServer(t)
	kind, body := form(t, part{name: "file", file: "x.ofd", value: strings.Repeat("P", verify.MaxFormValue+1)})
	got := f.Send(apitest.Request{Method: http.MethodPost, Path: apitest.VerifyPath, ContentType: kind, Body: body})

	problem := apitest.WantProblem(t, got.Result(), http.StatusBadRequest, "malformed")
	if !strings.Contains(problem.Detail, "must be named credential") {
		t.Errorf("detail = %q, want the name of the part", problem.Detail)
	}
}
