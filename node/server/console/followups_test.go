//go:build e2e

package console_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// localType is a type that only the trust list of 上海 knows.
const localType = "11990000000000001G001"

// TestFollowUps follows a clerk in 上海 from results and hits to copies and objections. 广东 lets
// her search; 浙江 lets her only copy.
func TestFollowUps(t *testing.T) {
	allowSearchAndCopy := func(c *config.Config) {
		c.Services.Rights = []config.QueryPermission{
			{Province: "*", Authority: "*", Operations: []string{"search"}, Law: "test"},
		}
		c.Services.Codes = []config.CodeDisclosurePolicy{{Pattern: "app", HolderCode: []string{"copy"}}}
	}

	f := browsertest.StartFederation(t, nodetest.Plan{
		EnableQueries: true,
		Clusters: []nodetest.ClusterPlan{
			{
				Province:    "310000",
				Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence", localType}}},
			},
			// CertShare searches without the name
			{Province: "440000", StoreDialect: "certshare", LiveCodes: true, Configure: allowSearchAndCopy},
			{
				Province:     "330000",
				StoreDialect: "gbt36906",
				Configure:    func(c *config.Config) { c.Services.Rights[0].Operations = []string{"copy"} },
			},
		},
	})
	v := &visit{T: t, counterNode: f.Clusters[0].Nodes[0], homeNode: f.Clusters[1].Nodes[0], store: f.Stores["440000"]}
	v.assertNoError(f.WaitForLists(t.Context(), v.counterNode))
	var err error
	v.identifier, v.original, err = v.store.Issue(citizen, citizenNumber)
	v.assertNoError(err)
	counterURL := browsertest.ConsoleURL(v.counterNode, "")
	v.workstation = browsertest.Open(t, counterURL, browsertest.PreloadScript(keepDownloads))
	v.waitForVerdict(verdict.Valid, withoutDispute)
	codeWithoutID, _ := f.Provinces["310000"].Authorities[0].Issue()

	token := f.Requesters["310000"].Token
	v.copyFromFile(token, codeWithoutID)        // the copy arrives only after a sign-in and the holder's consent
	v.objectFromFile(token)                     // the objection is filed under the file's identifier
	v.abandonBeforeSignIn(token, codeWithoutID) // a later sign-in sends nothing for a person who has left
	v.copyFromLiveCode()                        // showing the code counts as consent
	v.copyByLaw(f.Stores["330000"])             // the copy arrives without asking the holder
	v.searchByNameAndNumber()                   // a hit leads to a copy and to the objection form
}

func (v *visit) waitForFollowUp(text, state string) {
	v.Helper()
	v.workstation.WaitForText("#main", text)
	v.workstation.AssertScreenAccessibleAndErrorFree("follow-up-" + state)
	var kept string
	v.workstation.Eval(
		`location.href + JSON.stringify([history.state, { ...localStorage }, { ...sessionStorage }]) + document.cookie`,
		&kept)
	for _, secret := range []string{v.identifier, citizen, citizenNumber} {
		if strings.Contains(kept, secret) {
			v.Errorf("%s: the browser keeps %q", state, secret)
		}
	}
}

func (v *visit) answerAsHolder(granted bool) {
	v.Helper()
	v.workstation.WaitForText(".follow-up", "等待持证人确认")
	pending := trusttest.Must(v.homeNode.Client.Consents(v.Context(), v.store.HoldersToken, "")).Consents
	if len(pending) != 1 {
		v.Fatalf("requests for consent = %+v, want one", pending)
	}

	if got, want := pending[0].Identifier, v.identifier; got != want {
		v.Fatalf("identifier = %v, want %v", got, want)
	}

	if got, want := pending[0].Purpose, "政务服务事项办理"; got != want {
		v.Fatalf("purpose = %v, want %v", got, want)
	}

	v.assertNoError(v.homeNode.Client.DecideConsent(
		v.Context(),
		v.store.HoldersToken,
		pending[0].ID,
		api.ConsentDecision{Granted: granted},
	))
}

func (v *visit) checkOriginal() {
	v.workstation.Upload("#files", writeFile(v.T, v.TempDir(), "licence.ofd", v.original))
	v.workstation.WaitForText(".verdict.ok", "调取加注件")
}

func (v *visit) copyFromFile(token, codeWithoutID string) {
	p := v.workstation
	var plain, disclosed struct{ Credential map[string]any }
	v.assertNoError(json.Unmarshal(postTo(v.counterNode, "/v1/verify", "application/ofd", string(v.original)), &plain))
	v.assertNoError(json.Unmarshal(
		postTo(v.counterNode, "/v1/verify?disclose=true", "application/ofd", string(v.original)),
		&disclosed,
	))
	if got := plain.Credential["identifier"]; got != nil {
		v.Errorf("identifier without disclose = %v, want none", got)
	}

	if got, want := disclosed.Credential["identifier"], v.identifier; got != want {
		v.Errorf("identifier with disclose = %v, want %v", got, want)
	}

	v.checkOriginal()
	v.waitForFollowUp("提出异议", "offered")
	p.Press("调取加注件")
	v.waitForFollowUp("请登录，之后会自动继续", "sign-in")
	p.SignIn(token)
	v.answerAsHolder(consentDeclined)
	v.waitForFollowUp("持证人未同意", "declined")
	p.Press("再试一次")
	v.waitForFollowUp("等待持证人确认", "waiting")

	pasteText(p, codeWithoutID) // the next person does not end the wait
	p.WaitForText(".verdict.ok", "不带证照标识")
	text := p.Text(".verdict > .buttons")
	if !strings.Contains(text, "按姓名和号码查找") {
		v.Errorf("buttons = %q, want the search", text)
	}

	if got := p.Text(".follow-up"); strings.Contains(got, citizen) {
		v.Errorf("follow-up = %q, want a masked name", got)
	}

	p.WaitForText(".follow-up", "不属于上面的结果")
	v.answerAsHolder(consentGranted)
	v.waitForFollowUp("已收到加注件", "received")
	p.WaitForText(".follow-up", "请立即保存")
	p.Press("保存 PDF")
	p.WaitFor(`!document.querySelector(".follow-up").innerText.includes("请立即保存")`)
	p.WaitFor(
		`await fetch("/v1/verify", { method: "POST", body: saved }).then((r) => r.json()).then((v) => v.result === "valid" && v.credential.copy)`)
}

func (v *visit) objectFromFile(token string) {
	p := v.workstation
	v.checkOriginal()
	p.WaitFor(`!document.querySelector(".follow-up")`)
	p.Press("提出异议")
	chooseRadio(p, "certificateExpiringDate")
	v.waitForFollowUp("有误的事项", "objection")
	p.Fill("#ground", "HT1:6BF")
	p.WaitFor(`!document.querySelector(".verdict") && !document.querySelector(".follow-up form").checkValidity()`)
	p.Fill("#ground", "")
	p.Eval(
		`fetch("/v1/session").then((r) => r.json()).then(({ user }) => fetch("/v1/session/end", { method: "POST", headers: { "Hutong-Session": user.id } }))`,
		nil)
	p.Press("提交给签发机关")
	p.SignIn(token)
	v.waitForFollowUp("异议已提交", "filed")
	got := trusttest.Must(client.ObjectionClient{
		Client: v.homeNode.Client,
		Token:  v.store.Authority.Token,
	}.List(v.Context(), "")).Objections
	if len(got) != 1 {
		v.Fatalf("objections = %+v, want one", got)
	}

	claim := got[0].Claim
	if got, want := claim.Identifier, v.identifier; got != want {
		v.Errorf("identifier = %v, want %v", got, want)
	}

	if got, want := claim.Item, "certificateExpiringDate"; got != want {
		v.Errorf("item = %v, want %v", got, want)
	}
}

// A sign-in in another window wakes every sign-in form. It must not send the request for a person
// who has left.
func (v *visit) abandonBeforeSignIn(token, next string) {
	p := v.workstation
	p.Eval(
		`fetch("/v1/session").then((r) => r.json()).then(({ user }) => fetch("/v1/session/end", { method: "POST", headers: { "Hutong-Session": user.id } }))`,
		nil)
	v.checkOriginal()
	p.Press("提出异议")
	chooseRadio(p, "status")
	p.Press("提交给签发机关")
	p.WaitForText(".follow-up", "请登录")
	p.Eval(`document.querySelector("#code").focus()`, nil)
	pasteText(p, next)
	p.WaitForText(".verdict.ok", "不带证照标识")
	p.Eval(fmt.Sprintf(`(async () => {
		await fetch("/v1/session", { method: "POST", headers: { Authorization: "Bearer %s" } });
		const send = fetch;
		window.asked = [];
		window.fetch = (address, ...more) => (asked.push(String(address)), send(address, ...more));
		new BroadcastChannel("signin").postMessage("done");
	})()`, token), nil)
	p.WaitFor(`asked.some((address) => address.endsWith("/renew"))`)
	v.checkOriginal() // takes longer than the objection would
	var sent bool
	p.Eval(`asked.some((address) => address.endsWith("/objections"))`, &sent)
	if sent {
		v.Error("the objection of a removed follow-up was sent")
	}
}

func (v *visit) copyFromLiveCode() {
	p := v.workstation
	pasteText(p, trusttest.Must(v.store.NewLiveCode(nodetest.CodePatterns("440000")[0], v.identifier)))
	p.WaitForText(".shown", "调取加注件")
	p.Press("调取加注件")
	v.waitForFollowUp("已收到加注件", "live-code") // showing the code was the consent
	p.Press("关闭")

	pasteText(p, trusttest.Must(v.store.NewLiveCode(nodetest.CodePatterns("440000")[1], v.identifier)))
	p.WaitForText("#result", "未发往任何省份") // a bare number, although only one province has its shape
	p.Press("广东")
	v.waitForFollowUp("发码省没有给出证照标识", "live-code-without")
}

func (v *visit) copyByLaw(store *nodetest.Store) {
	_, file, err := store.Issue(citizen, citizenNumber)
	v.assertNoError(err)
	v.workstation.Upload("#files", writeFile(v.T, v.TempDir(), "other.ofd", file))
	v.workstation.WaitForText(".verdict.ok", "浙江")
	v.workstation.Press("调取加注件")
	v.workstation.WaitForText(".follow-up", "已收到加注件")
}

func (v *visit) searchByNameAndNumber() {
	p := v.workstation
	p.Navigate(browsertest.ConsoleURL(v.counterNode, "services.html#search"))
	searchAndWaitFor := func(province, name, want, state string) {
		p.Fill("#name", name)
		p.Fill("#number", citizenNumber)
		p.Eval(fmt.Sprintf(`document.querySelector("#province").value = %q`, province), nil)
		p.Eval(
			`Object.assign(document.querySelector("#type"), { value: "other" }).dispatchEvent(new Event("input", { bubbles: true }))`,
			nil)
		p.Fill("#typeCode", nodetest.LicenceType)
		p.Eval(`document.querySelector("form").requestSubmit()`, nil)
		v.waitForFollowUp(want, "search-"+state)
	}

	searchAndWaitFor("330000", citizen, "本单位没有查找权限", "no-right")
	searchAndWaitFor("440000", "示例乙", "没有找到", "other-name")
	searchAndWaitFor("440000", citizen, "找到 1 份", "hit")
	p.WaitFor(`audit.focus(".hits button", "调取加注件")`)
	p.SendKeys(" ")
	v.answerAsHolder(consentGranted)
	v.waitForFollowUp("已收到加注件", "search-copy")
	p.Press("保存 PDF")
	p.Press("提出异议")
	v.waitForFollowUp("有误的事项", "search-objection")

	p.Eval(`Object.assign(document.querySelector("#province"), { value: "310000" }).dispatchEvent(new Event("change"))`,
		nil)
	p.WaitFor(fmt.Sprintf(`document.querySelector("#type option[value='%s']")`, localType))
}
