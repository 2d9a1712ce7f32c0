package httpapi

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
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
	f := (&world{Province: p, tokens: tokens}).frontWith(t, func(c *Config) { c.Bundles, c.PublicLists = p.Registry, nil })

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
		answer := f.send(request{method: http.MethodPost, path: "/v1/federation/import", kind: "application/json", token: secret, body: step.line})
		if step.code != "" {
			wantProblem(t, answer.Result(), http.StatusForbidden, step.code)
			continue
		}
		var got api.Imported
		read(t, answer, &got)
		if got.Adopted != step.taken || !strings.Contains(got.Item, address) {
			t.Errorf("a status list %s: %+v, want taken: %v", step.name, got, step.taken)
		}
	}
	export := f.send(request{path: "/v1/federation/export", token: secret}).Body.String()
	if lines := strings.Split(strings.TrimSpace(export), "\n"); lines[len(lines)-2] != newest {
		t.Errorf("the export ends with %.300q, want the newest status list before its end", lines[len(lines)-2:])
	}
}
