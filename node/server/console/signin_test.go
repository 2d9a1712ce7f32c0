//go:build e2e

package console_test

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/openidtest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func writeTempFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}

	return path
}

func withRemoteHost(address string) string {
	return strings.Replace(address, "127.0.0.1", browsertest.RemoteHost, 1)
}

func TestSignInWithToken(t *testing.T) {
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "440000"}}}
	n := browsertest.StartFederation(t, plan).Nodes()[0]
	token := browsertest.AddToken(t, n, "<b>值班</b>", browsertest.AsOperator)
	other := browsertest.AddToken(t, n, "other", browsertest.AsOperator)
	page := browsertest.ConsoleURL(n, "signin.html")

	p := browsertest.Open(t, withRemoteHost(page))
	p.WaitForText(".notice", "本页未加密，不能登录")
	p.WaitFor(`!document.querySelector("input")`)
	p.AssertScreenAccessibleAndErrorFree("signin-insecure")

	p.Navigate(strings.Replace(page, "127.0.0.1", "localhost", 1))
	p.WaitFor(`document.activeElement.id === "signin-token"`)
	p.AssertScreenAccessibleAndErrorFree("signin")
	p.Fill("#signin-token", "ht_wrong")
	p.SendKeys(kb.Enter)
	p.WaitForText(".notice", "令牌有误或已停用")
	p.AssertScreenAccessibleAndErrorFree("signin-refused")
	p.Upload("#signin-file", writeTempFile(t, token+"\n"+other))
	p.WaitForText(".notice", "只能包含一个")
	p.Upload("#signin-file", writeTempFile(t, "\ufeff"+token+"\r\n"))
	p.WaitForText("dd", "<b>值班</b>")
	p.WaitForText("nav", "运行")
	p.WaitFor(
		`!/h[ts]_/.test(JSON.stringify([document.cookie, localStorage, sessionStorage, performance.getEntries(), document.body.outerHTML]))`)
	p.AssertScreenAccessibleAndErrorFree("signin-account")

	// Two requests meet an ended session. One form appears, and both succeed afterwards.
	p.EndSession()
	p.Eval(`import("/console/lib/session.js").then(({ fetchWithSession }) => {
		main.append(Object.assign(document.createElement("input"), { id: "draft", value: "typed" }));
		draft.focus();
		Promise.all([1, 2].map(() => fetchWithSession("/v1/cluster/members")))
			.then((all) => window.statuses = all.map((r) => r.status).join());
	})`, nil)
	p.WaitForText("h1", "登录已失效")
	p.Fill("#signin-token", other)
	p.SendKeys(kb.Enter)
	p.WaitForText(".notice", "只有 <b>值班</b> 可以继续")
	p.WaitFor(
		`main.hidden && document.querySelector(".account").hidden && !window.statuses && document.forms.length === 1`)
	p.AssertScreenAccessibleAndErrorFree("signin-ended")
	p.SignIn(token)
	p.WaitFor(`window.statuses === "200,200" && document.activeElement.value === "typed"`)

	p.Press("退出登录")
	p.WaitFor(`document.querySelector("#signin-token")`)

	// An idle page locks by itself. Long timers are shortened here; package session tests the 15
	// minutes.
	p.Eval(`{ const later = setTimeout; window.setTimeout = (f, ms) => later(f, ms > 800000 ? 200 : ms); null }`, nil)
	p.SignIn(token)
	p.EndSession()
	p.WaitForText("h1", "登录已失效")
}

// TestSignInAgainstAnotherOrigin attacks from another port of the same host, where SameSite does
// not help.
func TestSignInAgainstAnotherOrigin(t *testing.T) {
	browsertest.SkipUnlessSupported(t, "block a frame without an error in the attacker's page",
		browsertest.Chromium, browsertest.Chromium87)
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "440000"}}}
	n := browsertest.StartFederation(t, plan).Nodes()[0]
	page := browsertest.ConsoleURL(n, "signin.html")
	attacker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(
			w,
			`<html><object type="text/html" data="%s"><p>not framed</p></object>
			<form method="post" action="http://%s/v1/cluster/join-tokens"><button>attack</button></form>`,
			page,
			n.APIAddress(),
		)
	}))

	t.Cleanup(attacker.Close)
	p := browsertest.Open(t, page)
	p.SignIn(browsertest.AddToken(t, n, "duty", browsertest.AsOperator))
	p.Navigate(attacker.URL)
	p.WaitForText("p", "not framed")
	p.Press("attack")
	p.WaitForText("body", "unauthorized")
}

// TestSignInWithOIDC puts an HTTPS proxy before two nodes and sends requests to each in turn.
func TestSignInWithOIDC(t *testing.T) {
	browsertest.RequireBrowser(t)
	provider := openidtest.Start(t)
	proxy := httptest.NewUnstartedServer(nil)
	t.Cleanup(proxy.Close)
	base := "https://" + withRemoteHost(proxy.Listener.Addr().String())
	oidc := &config.OIDC{
		Issuer:           provider.URL,
		ClientID:         openidtest.ClientID,
		ClientSecretFile: writeTempFile(t, openidtest.ClientSecret+"\n"),
		CAFile: writeTempFile(t, string(pem.EncodeToMemory(&pem.Block{
			Type:  "CERTIFICATE",
			Bytes: provider.Certificate().Raw,
		}))),
		RedirectURL: base + "/v1/session/oidc/callback",
		Roles:       []access.RoleBinding{{Group: "ops", Role: access.RoleOperator}},
	}
	nodes := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{
		Province:  "440000",
		NodeCount: 2,
		Configure: func(c *config.Config) {
			c.API.OIDC = oidc
			c.API.TrustedProxies = []string{"127.0.0.1/32"}
		},
	}}}).Nodes()

	var turn atomic.Int64
	proxy.Config.Handler = &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: nodes[turn.Add(1)%2].APIAddress()})
		r.SetXForwarded()
		r.Out.Host = r.In.Host
	}}

	proxy.StartTLS()

	p := browsertest.Open(t, base+"/console/signin.html")
	p.Press("统一身份认证")
	p.WaitForText(".notice", "没有提供该账号所属的组")
	provider.SetClaims(openidtest.Claims{"groups": []string{"canteen"}})
	p.Press("统一身份认证")
	p.WaitForText(".notice", "没有本平台的权限")
	p.AssertScreenAccessibleAndErrorFree("signin-oidc-no-role")
	provider.SetClaims(openidtest.Claims{"name": "王芳", "groups": []string{"ops"}})
	p.Press("统一身份认证")
	p.WaitForText("dd", "王芳")

	p.EndSession()
	p.Eval(
		`void import("/console/lib/session.js").then((s) => s.fetchWithSession("/v1/cluster/members")).then((r) => window.repeated = r.ok)`,
		nil)
	p.Press("统一身份认证")
	p.WaitFor(`window.repeated`)
}

func TestSignInWithCode(t *testing.T) {
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "440000"}}}
	n := browsertest.StartFederation(t, plan).Nodes()[0]
	file := filepath.Join(t.TempDir(), "li.pem")
	certificate := trusttest.Must(login.CreateCertificate(file, "li", 1, nodetest.Protector))
	if err := n.EnrolCertificate(access.Principal{Name: "值班", Role: access.RoleOperator}, certificate); err != nil {
		t.Fatal(err)
	}

	p := browsertest.Open(t, browsertest.ConsoleURL(n, "signin.html"))
	code := trusttest.Must(client.ConsoleSignInCode(
		client.WithSigner(t.Context(), trusttest.Must(login.LoadSigner(file, "440000", nodetest.Protector))),
		n.Client,
	))
	p.SignIn(code)
	p.WaitForText("dd", "值班")
	p.Press("退出登录")
	p.WaitFor(`document.querySelector("#signin-token")`)
	p.Fill("#signin-token", code)
	p.SendKeys(kb.Enter)
	p.WaitForText(".notice", "登录码已失效")
}
