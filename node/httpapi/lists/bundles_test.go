package lists_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/apitest"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestStatusListsInBundles checks that an export has the newest stored status list and that an import verifies it like a fetched one.
func TestStatusListsInBundles(t *testing.T) {
	p, err := sample.Open(t.Context(), sample.Config{Dir: filepath.Join(t.TempDir(), "data"), Issuers: 2})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	const address = "https://status.example/1"
	if err := p.Publish(t.Context(), func(l *list.List) { l.Anchors[1].StatusLists = []list.StatusList{{URI: address}} }); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "access.yaml")
	secret, err := access.AddOperatorToken(file, "carrier")
	if err != nil {
		t.Fatal(err)
	}
	tokens, err := access.OpenTokens(file)
	if err != nil {
		t.Fatal(err)
	}
	f := (&apitest.World{Province: p, Tokens: tokens}).FrontWith(t, func(c *apitest.Config) { c.Lists.Bundles = p.Registry })

	now := trust.TimeOf(time.Now())
	line := func(issued trust.Time, signer *trusttest.Authority) string {
		l := &tokenstatus.List{Address: address, Issued: issued, TTL: time.Hour, Bits: 1, Packed: []byte{0}}
		token, err := l.CWT(tokenstatus.SM2Signer(signer.Key))
		if err != nil {
			t.Fatal(err)
		}
		raw, err := (&bundle.Line{StatusList: &bundle.StatusList{Province: sample.Code, Token: token}}).Marshal()
		if err != nil {
			t.Fatal(err)
		}
		return string(raw)
	}
	newest := line(now, p.Issuers[0])
	for _, step := range []struct {
		name, line string
		taken      bool
		code       string
	}{
		{"signed by somebody else", line(now, p.Issuers[1]), false, string(trust.BadSignature)},
		{"of a minute ago", line(now-60, p.Issuers[0]), true, ""},
		{"of now", newest, true, ""},
		{"of now, again", newest, false, ""},
		{"of a minute ago, again", line(now-60, p.Issuers[0]), false, ""},
	} {
		answer := f.Send(apitest.Request{Method: http.MethodPost, Path: "/v1/federation/import", Kind: "application/json", Token: secret, Body: step.line})
		if step.code != "" {
			apitest.WantProblem(t, answer.Result(), http.StatusForbidden, step.code)
			continue
		}
		var got api.Imported
		apitest.Read(t, answer, &got)
		if got.Adopted != step.taken || !strings.Contains(got.Item, address) {
			t.Errorf("a status list %s: %+v, want taken: %v", step.name, got, step.taken)
		}
	}
	export := f.Send(apitest.Request{Path: "/v1/federation/export", Token: secret}).Body.String()
	if lines := strings.Split(strings.TrimSpace(export), "\n"); lines[len(lines)-2] != newest {
		t.Errorf("the export ends with %.300q, want the newest status list before its end", lines[len(lines)-2:])
	}
}
