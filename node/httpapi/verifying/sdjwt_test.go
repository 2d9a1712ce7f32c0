package verifying_test

import (
	"crypto/rand"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/httpapi/apitest"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestVerifySDJWT checks that long SD-JWTs are accepted and that query parameters affect the verdict.
func TestVerifySDJWT(t *testing.T) {
	w := apitest.Open(t)
	f := w.Front(t)
	stranger := apitest.Must[*sm2sig.PrivateKey](t)(sm2sig.Generate(rand.Reader))
	portrait := strictjson.Value{Kind: strictjson.String, Text: strings.Repeat("A", 30<<10)}
	token := string(apitest.Must[[]byte](t)(sdjwt.Issue(rand.Reader, sdjwt.Contents{
		Province: sample.Code, Anchor: w.Own.ID, Type: "11100000000013127D001", Authority: w.Own.Code, Handle: [16]byte{1},
		Issued: trust.TimeOf(time.Now()), Holder: sdjwt.HolderSM2(stranger.Public()),
		Hidden: []strictjson.Member{{Name: "portrait", Value: portrait}, {Name: "back", Value: portrait}},
	}, stranger)))
	if len(token) <= route.MaxSmallBody {
		t.Fatalf("the token has %d bytes, want more than %d", len(token), route.MaxSmallBody)
	}
	for _, c := range []struct {
		name, path, kind, body string
		result                 verdict.Result
		want                   verdict.Code
	}{
		{"by a stranger's key", apitest.VerifyPath, formats.SDJWTType, token, verdict.Invalid, verdict.IssuerImpersonated},
		{"cut off", apitest.VerifyPath, formats.SDJWTType, token[:len(token)-8], verdict.NotRead, verdict.Malformed},
		{"not one", apitest.VerifyPath, formats.SDJWTType, "~~", verdict.NotRead, verdict.Malformed},
		{"as text", apitest.VerifyPath, apitest.TextType, token, verdict.Invalid, verdict.IssuerImpersonated},
		{"too large", apitest.VerifyPath, formats.SDJWTType, strings.Repeat("~", sdjwt.MaxSize+1), verdict.NotRead, verdict.TooLarge},
	} {
		var v verdict.Verdict
		apitest.Read(t, f.Send(apitest.Request{Method: http.MethodPost, Path: c.path, Kind: c.kind, Body: c.body}), &v)
		if v.Result != c.result || !v.Has(c.want) {
			t.Errorf("%s: %s %v, want %s for %s", c.name, v.Result, v.Reasons, c.result, c.want)
		}
	}

	good, _ := apitest.Issue(t, w.Own)
	var v verdict.Verdict
	apitest.Read(t, f.Send(apitest.Request{Method: http.MethodPost, Path: apitest.VerifyPath + "?nonce=n-1&audience=hall", Kind: apitest.TextType, Body: good}), &v)
	if !v.Has(verdict.HolderProofAbsent) {
		t.Errorf("a code with a nonce asked for: %v, want %s", v.Reasons, verdict.HolderProofAbsent)
	}
	apitest.Read(t, f.Send(apitest.Request{Method: http.MethodPost, Path: apitest.VerifyPath, Kind: route.JSONType, Body: apitest.Question(t, verdict.Request{Credential: good, Nonce: "n-1"})}), &v)
	if !v.Has(verdict.HolderProofAbsent) {
		t.Errorf("a code with a nonce asked for in JSON: %v, want %s", v.Reasons, verdict.HolderProofAbsent)
	}
}
