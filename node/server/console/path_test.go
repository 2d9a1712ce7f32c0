//go:build e2e

package console_test

import (
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/openidtest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestUnderAPath opens every page through nginx with the shipped configuration, at /hutong/.
func TestUnderAPath(t *testing.T) {
	browsertest.RequireBrowser(t)
	provider := openidtest.Start(t)
	port := trusttest.Must(freeports.Allocate(1))[0]
	base := fmt.Sprintf("https://%s:%d/hutong", browsertest.RemoteHost, port)
	oidc := &config.OIDC{
		Issuer:           provider.URL,
		ClientID:         openidtest.ClientID,
		ClientSecretFile: writeTempFile(t, openidtest.ClientSecret),
		CAFile: writeTempFile(t, string(pem.EncodeToMemory(&pem.Block{
			Type:  "CERTIFICATE",
			Bytes: provider.Certificate().Raw,
		}))),
		RedirectURL: base + "/v1/session/oidc/callback",
		Roles:       []access.RoleBinding{{Group: "ops", Role: access.RoleOperator}},
	}
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{
		Province:    "310000",
		Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
		Configure: func(c *config.Config) {
			c.API.OIDC = oidc
			c.API.TrustedProxies = []string{"127.0.0.1/32"}
		},
	}}})

	n := f.Nodes()[0]
	police := f.Provinces["310000"].Authorities[0]
	nginx := servers.StartForTest(
		t,
		servers.NginxSite{
			ConfigFile: "../../../deploy/nginx/hutong.conf",
			Nodes:      []string{n.APIAddress()},
			Path:       "/hutong",
			Port:       port,
		}.Start,
	)
	code, _ := police.Issue()

	p := browsertest.Open(t, base)
	assertPathsAndOpen := func(page string) {
		t.Helper()
		p.WaitFor(
			`performance.getEntriesByType("resource").every((r) => !r.name.startsWith("https") || r.name.startsWith(` +
				fmt.Sprintf("%q", base) + `))`,
		)
		p.Navigate(base + "/console/" + page)
	}

	p.WaitForText(".node.ok", "节点")
	p.Upload("input[type=file]", writeFile(t, t.TempDir(), "code.png", trusttest.Must(qrcode.RenderPNG(code))))
	p.WaitForText(".verdict.ok", "有效")

	assertPathsAndOpen("api.html#post-verify")
	p.WaitForText("details[open]", "application/ofd")

	provider.SetClaims(openidtest.Claims{"name": "王芳", "groups": []string{"ops"}})
	assertPathsAndOpen("signin.html")
	p.Press("统一身份认证")
	p.WaitForText("dd", "王芳")
	assertPathsAndOpen("operate.html")
	p.WaitForText(".todo", "hutong backup save")
	p.WaitFor(fmt.Sprintf(`(await import("./lib/api.js")).nodeAddress === %q`, base))
	assertPathsAndOpen("signin.html")
	p.Press("退出登录")
	p.SignIn(police.Token)
	assertPathsAndOpen("issue.html")
	p.WaitFor(`document.querySelector("#q")`)
	assertPathsAndOpen("services.html#objections")
	p.WaitForText("#main", "异议")

	assertPathsAndOpen("check.html")
	log := string(trusttest.Must(os.ReadFile(nginx.AccessLogFile)))
	if !strings.Contains(log, "/hutong/console/signin.html 200") || strings.Count(log, "/oidc/callback 303") != 1 {
		t.Errorf("nginx has logged\n%s\nwant a sign-in through it", log)
	}
}
