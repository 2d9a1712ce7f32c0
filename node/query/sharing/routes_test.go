package sharing_test

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestMain(m *testing.M) { apitest.Main(m) }

const sharingToken = "T0"

func withSharing(c *apitest.Config) {
	h := sharing.New(sharing.Config{
		Authenticate: func(token string) (sharing.Client, bool) { return sharing.Client{}, token == sharingToken },
	})
	c.ExtraRoutes = func(server *apitest.TestServer) []route.Route { return sharing.Routes(h, server.VerifyHandler) }
}

// Both sharing interfaces report the result and the reasons of /v1/verify, with a result code of
// their own. The table has two digits for each file: the code of GB/T 36906, and that of CertShare.
// The files are a valid code (0 in both), an HTML page and an unsealed OFD file.
func TestVerifyFileGivesTheSameVerdict(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServerWith(t, withSharing)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	for file, results := range map[string]string{
		good:     "00",
		"<html>": "24",
		string(ofdtest.Document().WithFile("large.bin", apitest.IncompressibleBytes(100<<10)).Zip(t)): "24",
	} {
		var v verdict.Verdict
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: formats.OFDType,
			Body:        file,
		}), &v)
		want := []string{string(v.Result)}
		for _, r := range v.Reasons {
			want = append(want, string(r.Code))
		}

		body := fmt.Sprintf(`{"data":{"certificate":%q,"content":%[1]q,"contentType":"base64"}}`,
			base64.StdEncoding.EncodeToString([]byte(file)))
		for i, path := range []string{"/license/national/verifyfile", "/CertShare/verifyFile"} {
			request := apitest.Request{Method: http.MethodPost, Path: path, Token: sharingToken, Body: body}
			got := server.Send(request).Body.String()
			if !strings.Contains(got, fmt.Sprintf(`%v","result":"%c"`, want, results[i])) {
				t.Errorf("%s: %s, want %v and result %c", path, got, want, results[i])
			}
		}
	}
}

// The message gives the name in a self-signed certificate as unconfirmed, and removes punctuation
// with which the name could pose as a result.
func TestVerifyFileNamesAnUnlistedSigner(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServerWith(t, withSharing)
	key := trusttest.NewKey()
	name := certs.Template{CommonName: "某局”；[valid]", NotBefore: 1, NotAfter: 2}
	code := trusttest.Must(qrcode.Encode(
		qrcode.Claims{Province: "530000", Anchor: "a", Type: "t", Authority: "x", Handle: [16]byte{1}, IssuedAt: 1},
		key,
		[][]byte{trusttest.Must(certs.CreateSelfSigned(rand.Reader, name, key))},
	))
	body := fmt.Sprintf(`{"data":{"certificate":%q,"content":%[1]q,"contentType":"base64"}}`,
		base64.StdEncoding.EncodeToString([]byte(code)))
	for _, path := range []string{"/license/national/verifyfile", "/CertShare/verifyFile"} {
		request := apitest.Request{Method: http.MethodPost, Path: path, Token: sharingToken, Body: body}
		got := server.Send(request).Body.String()
		for _, want := range []string{
			"自称签章单位为“某局valid”，未经证实；其证书未能追溯到国家根证书",
			"请按原有办法核实",
			`[indeterminate issuer-not-enrolled]","result":"4"`,
		} {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %s, want %s", path, got, want)
			}
		}
	}
}

// A newline is appended to a sealed PDF. However the file is sent, the response reports the change
// and the number of sealed bytes.
func TestChangedPDF(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServerWith(t, withSharing)
	by := ofdtest.Value{Signer: ofdtest.Identity{Certificate: w.SigningIssuer.Certificate, Key: w.SigningIssuer.Key}}
	sealed := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: by}).Data
	file := string(sealed) + "\n"
	encoded := base64.StdEncoding.EncodeToString([]byte(file))
	length := fmt.Sprintf(`"sealedBytes":%d`, len(sealed))
	for _, c := range []struct{ path, kind, body, want string }{
		{apitest.VerifyPath, formats.PDFType, file, length},
		{apitest.VerifyPath, "application/json", fmt.Sprintf(`{"credential":%q}`, encoded), length},
		{
			"/license/national/verifyfile",
			"",
			fmt.Sprintf(`{"data":{"certificate":%q}}`, encoded),
			fmt.Sprintf("前 %d 字节 [", len(sealed)),
		},
	} {
		r := apitest.Request{Method: http.MethodPost, Path: c.path, ContentType: c.kind, Body: c.body}
		if c.kind == "" {
			r.Token = sharingToken
		}

		got := server.Send(r).Body.String()
		if !strings.Contains(got, c.want) || !strings.Contains(got, "changed-after-sealing") {
			t.Errorf("%s as %s = %s, want changed-after-sealing and %s", c.path, c.kind, got, c.want)
		}
	}
}

// Each file contains a valid code, but could show a person something else. If its verdict is valid,
// the verdict also says that only a part was judged.
func TestFileOfTwoFormatsIsNeverPlainlyValid(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServerWith(t, withSharing)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	picture := string(apitest.Must[[]byte](t)(qrcode.RenderPNG(good)))
	const page = `{"head":"<h1>forged</h1><!--","data":%q}`
	for file, readAs := range map[string]string{ // the media types under which a part is judged
		fmt.Sprintf(page, good):                      "application/json",
		fmt.Sprintf(`["%%PDF-1.7 forged",%q]`, good): "",
		picture: "text/plain image/png application/ofd application/octet-stream",
	} {
		for kind := range strings.FieldsSeq("text/plain text/html image/png message/rfc822 application/json application/ofd application/pdf application/zip application/octet-stream") {
			var v verdict.Verdict
			answer := server.Send(apitest.Request{
				Method:      http.MethodPost,
				Path:        apitest.VerifyPath,
				ContentType: kind,
				Body:        file,
			})
			if answer.Code != http.StatusBadRequest {
				apitest.ReadJSON(t, answer, &v)
			}

			want := strings.Contains(readAs, kind)
			if (v.Result == verdict.Valid) != want || v.HasFinding(verdict.PartJudged) != want {
				t.Errorf("%.12q as %s = %s %v, want a valid part: %v", file, kind, v.Result, v.Reasons, want)
			}
		}

		body := fmt.Sprintf(`{"data":{"certificate":%q}}`, base64.StdEncoding.EncodeToString([]byte(file)))
		got := server.Send(apitest.Request{
			Method: http.MethodPost,
			Path:   "/license/national/verifyfile",
			Token:  sharingToken,
			Body:   body,
		}).Body.String()
		if !strings.Contains(got, `[not-read `) && !strings.Contains(got, `[valid part-judged]","result":"4"`) {
			t.Errorf("verifyfile of %.12q = %s, want that it is not read or undecided", file, got)
		}
	}
}

// The sharing interface reports refusals with HTTP 200 and a status of its own. No request has a
// token, and the fourth exceeds the rate limit. An oversized request counts as malformed.
func TestSharingRefusesInItsDialect(t *testing.T) {
	const unauthorized, malformed, rateLimited = "1", "4", "16"
	const perSecond, burst = 0.001, 3

	server := apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
		withSharing(c)
		c.AddressFilter = apitest.NewAddressFilter(t, []string{"0.0.0.0/0", "::/0"}, perSecond, burst)
	})

	for _, c := range []struct {
		operation    string
		paddingBytes int
		wantStatus   string
	}{
		{operation: "query", paddingBytes: 64 << 10, wantStatus: malformed},
		{operation: "verifyfile", paddingBytes: 12<<20 - 2, wantStatus: unauthorized},
		{operation: "verifyfile", paddingBytes: 12 << 20, wantStatus: malformed},
		{operation: "query", paddingBytes: 0, wantStatus: rateLimited},
	} {
		w := server.Send(apitest.Request{
			Method: http.MethodPost,
			Path:   "/license/national/" + c.operation,
			Body:   "{}" + strings.Repeat(" ", c.paddingBytes),
		})
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"status":"`+c.wantStatus+`"`) {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
}

func TestHugePDFIsRefusedUnread(t *testing.T) {
	server := apitest.SharedWorld(t).NewServerWith(t, withSharing)
	for _, c := range []struct{ path, kind, want string }{
		{apitest.VerifyPath, formats.PDFType, `"code":"too-large"`},
		{apitest.VerifyPath, "multipart/form-data; boundary=b", `"code":"too-large"`},
		{"/license/national/verifyfile", route.JSONMediaType, "请求过大"},
		{"/CertShare/verifyFile", route.JSONMediaType, "请求过大"},
	} {
		body := strings.NewReader("%PDF-1.7\n")
		out := httptest.NewRecorder()
		in := httptest.NewRequest(http.MethodPost, c.path, body)
		in.ContentLength = 100 << 20
		in.Header.Set("Content-Type", c.kind)
		server.ServeHTTP(out, in)
		if !strings.Contains(out.Body.String(), c.want) || body.Len() == 0 {
			t.Errorf("%s as %s = %s with %d bytes unread, want %s before any is read",
				c.path, c.kind, out.Body, body.Len(), c.want)
		}
	}
}
