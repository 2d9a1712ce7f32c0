//go:build e2e

package console_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	citizen       = "示例甲"
	citizenNumber = "990000199001010017"
)

const (
	consentGranted, consentDeclined = true, false
	withDispute, withoutDispute     = true, false
)

// keepDownloads stores the last saved file in window.saved.
const keepDownloads = `URL.createObjectURL = (blob) => { window.saved = blob; return "" }; HTMLAnchorElement.prototype.click = () => {}`

// A visit is that of a citizen from 广东 to a counter in 上海.
type visit struct {
	*testing.T
	counterNode, homeNode       *nodetest.Node
	store                       *nodetest.Store
	clerk, officer, workstation *browsertest.Page
	identifier, copyPath        string
	original                    []byte
}

// A clerk requests a copy, checks an identity and files an objection, which the issuer then decides.
func TestServices(t *testing.T) {
	f := browsertest.StartFederation(t, nodetest.Plan{
		EnableQueries: true,
		Clusters:      []nodetest.ClusterPlan{{Province: "310000"}, {Province: "440000", StoreDialect: "gbt36906"}},
	})
	v := &visit{
		T:           t,
		counterNode: f.Clusters[0].Nodes[0],
		homeNode:    f.Clusters[1].Nodes[0],
		store:       f.Stores["440000"],
		copyPath:    filepath.Join(t.TempDir(), "copy.pdf"),
	}
	var err error
	v.identifier, v.original, err = v.store.Issue(citizen, citizenNumber)
	v.assertNoError(err)
	servicesURL := browsertest.ConsoleURL(v.counterNode, "services.html")
	v.clerk = browsertest.Open(t, servicesURL, browsertest.PreloadScript(keepDownloads))
	v.clerk.SignIn(f.Requesters["310000"].Token)
	v.officer = browsertest.Open(t, browsertest.ConsoleURL(v.homeNode, "services.html#objections"))
	v.officer.SignIn(v.store.Authority.Token)
	v.waitForScreen(v.officer, "暂无异议", "no-objections")
	v.workstation = browsertest.Open(t, browsertest.ConsoleURL(v.counterNode, ""))
	v.waitForVerdict(verdict.Valid, withoutDispute)

	v.requestCopy()
	v.checkIdentity(citizen, citizenNumber, "与号码相符", "same")
	v.checkIdentity("示例乙", citizenNumber, "不一致", "different")
	v.checkIdentity(citizen, "990000199001010025", "没有记录", "not-found")
	v.clerk.Fill("#name", "示例丙")
	v.clerk.WaitFor(`!document.querySelector(".answer").textContent`)
	v.fileAndAcceptObjection()
	v.correctDisputedLicence()
	v.assertNoError(v.homeNode.Stop())
	v.checkIdentity(citizen, citizenNumber, "请稍后再试", "home-down")
	v.clerk.Press("English")
	v.waitForScreen(v.clerk, "Issuing province", "english")
}

func (v *visit) assertNoError(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

func (v *visit) waitForScreen(p *browsertest.Page, text, state string) {
	v.Helper()
	p.WaitForText("#main", text)
	p.AssertScreenAccessibleAndErrorFree("services-" + state)
}

func chooseRadio(p *browsertest.Page, id string) {
	p.WaitFor(fmt.Sprintf(`(document.getElementById(%[1]q)?.click(), document.getElementById(%[1]q)?.checked)`, id))
}

// waitForVerdict waits until the counter's node judges the original with the given result.
func (v *visit) waitForVerdict(result verdict.Result, disputed bool) {
	v.Helper()
	v.workstation.WaitFor(fmt.Sprintf(
		`await fetch("/v1/verify", { method: "POST", headers: { "Content-Type": "application/ofd" },
		body: Uint8Array.from("%x".match(/../g), (b) => parseInt(b, 16)) })
		.then((r) => r.json()).then((v) => v.result === %q && "disputedSince" in v === %t)`,
		v.original,
		result,
		disputed,
	))
}

func (v *visit) requestCopy() {
	p := v.clerk
	p.Fill("#identifier", v.identifier)
	p.Fill("#purpose", "办理居住证")
	chooseRadio(p, "law")
	p.Press("提交申请")
	v.waitForScreen(p, "办理未成功", "no-right")
	chooseRadio(p, "phone")
	requestAndAnswer := func(granted bool) {
		p.Press("提交申请")
		v.waitForScreen(p, "等待持证人确认", "waiting")
		pending := trusttest.Must(v.homeNode.Client.Consents(v.Context(), v.store.HoldersToken, "")).Consents
		v.assertNoError(v.homeNode.Client.DecideConsent(
			v.Context(),
			v.store.HoldersToken,
			pending[0].ID,
			api.ConsentDecision{Granted: granted},
		))
	}

	requestAndAnswer(consentDeclined)
	v.waitForScreen(p, "持证人未同意", "declined")
	requestAndAnswer(consentGranted)
	v.waitForScreen(p, "已收到加注件", "copy")
	p.Press("保存 PDF")
	var file string
	p.Eval(
		`saved.arrayBuffer().then((b) => btoa(Array.from(new Uint8Array(b), (c) => String.fromCharCode(c)).join("")))`,
		&file)
	v.assertNoError(os.WriteFile(v.copyPath, trusttest.Must(base64.StdEncoding.DecodeString(file)), 0o600))
	p.Press("提交申请")
	v.waitForScreen(p, "办理未成功", "code-used")
}

func (v *visit) checkIdentity(name, number, want, state string) {
	p := v.clerk
	p.Press("身份核验")
	p.Fill("#name", name)
	p.Fill("#number", number)
	p.Fill("#purpose", "办理居住证")
	p.Eval(`document.querySelector("#province").value = "440000"`, nil)
	p.Press("比对")
	v.waitForScreen(p, want, "identity-"+state)
}

func (v *visit) fileAndAcceptObjection() {
	v.clerk.Press("异议")
	v.clerk.Press("提出异议")
	v.clerk.Fill("#identifier", v.identifier)
	chooseRadio(v.clerk, "certificateHolderName")
	v.clerk.Fill("#ground", "姓名与实体证件不符"+issueMarkup)
	v.waitForScreen(v.clerk, "有误的事项", "filing")
	v.clerk.Press("提交给签发机关")
	v.waitForScreen(v.clerk, "待受理", "filed")

	v.officer.Press("跨省服务")
	v.officer.WaitForText("h1", "调取加注件")
	v.officer.Press("异议")
	v.waitForScreen(v.officer, "待本机关处理", "objections")
	v.officer.Press("持证人名称")
	chooseRadio(v.officer, "accepted")
	v.officer.Press("提交处理结果")
	v.waitForScreen(v.officer, "维持原证照", "accepted")
	v.officer.WaitFor(`!document.querySelector(".notice")`)

	v.waitForVerdict(verdict.Valid, withDispute)
	v.workstation.Upload("#files", v.copyPath)
	v.workstation.WaitForText(".verdict.ok", "起有异议")
	v.workstation.Press("查看证照")
	v.waitForScreen(v.workstation, "办理居住证", "disputed-copy")
}

func (v *visit) correctDisputedLicence() {
	successor, _, err := v.store.Issue("示例乙", citizenNumber)
	v.assertNoError(err)
	p := v.officer
	p.Press("证照状态")
	scanIntoSearch(p, v.identifier)
	p.WaitFor(`document.querySelector("#q").value.length > 60`)
	p.Press("查找")
	p.WaitForText("#main", "起有异议")
	v.waitForScreen(p, "调取加注件：已答复", "credential")
	p.Press("变更")
	p.Fill("#successor", successor)
	tickPledge(p)
	v.waitForScreen(p, "由新证照取代", "supersede")
	p.Press("向全国发布：变更")
	v.waitForVerdict(verdict.Invalid, withDispute)

	p.Navigate(browsertest.ConsoleURL(v.homeNode, "services.html#objections"))
	p.Press("持证人名称")
	chooseRadio(p, "corrected")
	p.Fill("#successor", successor)
	p.Press("提交处理结果")
	v.waitForVerdict(verdict.Invalid, withoutDispute)
	v.clerk.Press("刷新")
	v.waitForScreen(v.clerk, successor, "corrected")
}
