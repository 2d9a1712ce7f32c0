package verify_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestVerifyText checks that parameters in the query and in JSON affect the verdict, and that a long text gets a verdict too.
func TestVerifyText(t *testing.T) {
	w := apitest.Open(t)
	f := w.Front(t)
	good, _ := apitest.Issue(t, w.Own)
	for _, c := range []struct {
		name, query, kind, body string
		result                  verdict.Result
		want                    verdict.Code
	}{
		{"a time in the query", "?validAt=2020-01-01T00:00:00Z", apitest.TextType, good, verdict.Invalid, verdict.NotYetValid},
		{"a time in JSON", "", route.JSONType, apitest.Question(t, verdict.Request{Credential: good, ValidAt: 1_577_836_800}), verdict.Invalid, verdict.NotYetValid},
		{"too large", "", apitest.TextType, good + strings.Repeat("A", route.MaxSmallBody), verdict.NotRead, verdict.TooLarge},
	} {
		var v verdict.Verdict
		apitest.Read(t, f.Send(apitest.Request{Method: http.MethodPost, Path: apitest.VerifyPath + c.query, Kind: c.kind, Body: c.body}), &v)
		if v.Result != c.result || !v.Has(c.want) {
			t.Errorf("%s: %s %v, want %s for %s", c.name, v.Result, v.Reasons, c.result, c.want)
		}
	}
}
