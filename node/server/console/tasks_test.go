//go:build e2e

package console_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

var authorityCount = flag.Int("authorities", 600, "the size of the larger province in TestOperateTransfer")

// openTasks opens the operator's page of a province with one authority, whose first certificate
// expires in 40 days, and whose licence of an unlisted type has been turned away.
func openTasks(t *testing.T) (*browsertest.Page, *nodetest.Federation) {
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "310000"}}})
	publishAuthorities(t, f, 1)
	n := f.Nodes()[0]
	authority := f.Provinces["310000"].Authorities[0]
	claims := authority.Claims()
	claims.Type = "unlisted"
	trusttest.Must(n.Client.Verify(t.Context(), verdict.Request{Credential: authority.Encode(claims)}))

	p := browsertest.Open(t, browsertest.ConsoleURL(n, "operate.html"), browsertest.PreloadScript(operateEdits))
	p.SignIn(browsertest.AddToken(t, n, "engineer", browsertest.AsOperator))
	return p, f
}

// publishAuthorities grows the province to count authorities. Every tenth certificate expires soon.
func publishAuthorities(t *testing.T, f *nodetest.Federation, count int) {
	province := f.Provinces["310000"]
	for i := len(province.Authorities); i < count; i++ {
		a := province.AddAuthority(trusttest.AuthorityConfig{ID: fmt.Sprint("bureau-", i), Types: []string{"licence"}})
		anchor := &province.NewAnchors[len(province.NewAnchors)-1]
		anchor.Name = fmt.Sprintf("上海市示例第%d局", i+1)
		if i%10 == 0 {
			template := certs.Template{CommonName: a.ID, NotAfter: f.Now() + trust.Time(40+i%19)*trusttest.Day}
			template.CRLAddresses = []string{"http://ca.example/1.crl"} // the list does not name it
			a.Certificate = province.CA.Certify(template, a.Key.Public())
			anchor.Certificate = a.Certificate.Raw
		}
	}

	trusttest.Must(0, f.Publish(t.Context(), province.DraftList()))
}

// The province has one authority, bureau-0. Its seal certificate expires in 40 days, its CRL is not
// checked, and one of its licences was refused for an unlisted type. The operator's page must show all
// three, and the officer's page the authority's tasks. Without the route for tasks, the state is unknown.
func TestOperateTasks(t *testing.T) {
	p, f := openTasks(t)
	n := f.Nodes()[0]
	code := f.Provinces["310000"].Authorities[0].Code
	officerToken := browsertest.AddToken(t, n, "li", code)
	refreshUntilShown(p, "tasks", "1 个机关的证照因登记不全而核验受阻")
	p.WaitForText(`[data-kind="seals"][data-level="notice"]`, "hutong province enrol")
	p.WaitFor(`!document.querySelector(".state .status-icon.ok")`)

	p.Eval(`document.querySelector('[data-kind="seals"] a').click()`, nil)
	refreshUntilShown(p, "tasks-expiring", "bureau-0")
	p.Eval(`URL.createObjectURL = (blob) => ((window.exported = blob), "#"); 0`, nil)
	p.Press("导出 CSV")
	var csv string
	p.Eval(`exported.text()`, &csv)
	if !strings.Contains(csv, code) {
		t.Errorf("the export does not contain %s:\n%s", code, csv)
	}

	p.Eval(`location.hash = "refusals"`, nil)
	refreshUntilShown(p, "tasks-refusals", "待处理")
	p.Press("上海市示例第1局")
	refreshUntilShown(p, "authority", "数据源与心跳")
	p.WaitForText(".notice", "未检查是否已被 CA 吊销：bureau-0")
	p.WaitForText(`[data-kind="crl-not-checked"]`, "hutong province set crls")
	p.Press("English")
	p.WaitForText("h2", "Accounts")
	p.AssertScreenAccessibleAndErrorFree("authority-en")
	p.Eval(`location.hash = ""`, nil)
	refreshUntilShown(p, "tasks-en", "without a successor: 1")

	p.Intercept("*/v1/tasks", 404, `{"code":"not-found"}`)
	refreshUntilShown(p, "tasks-unknown", "could not respond")
	p.WaitForText("h1", "unknown")

	officer := browsertest.Open(t, browsertest.ConsoleURL(n, "issue.html"))
	officer.SignIn(officerToken)
	officer.WaitForText(".todo", "bureau-0")
	officer.WaitForText("table", "待处理")
	officer.AssertScreenAccessibleAndErrorFree("home-tasks")
}

// A refresh of the operator's page may grow by at most half when the province grows from 100 authorities
// to authorityCount. Every tenth has a certificate that expires soon.
func TestOperateTransfer(t *testing.T) {
	p, f := openTasks(t)
	measureRefresh := func(count int) (size int) {
		publishAuthorities(t, f, count)
		refreshUntilShown(p, fmt.Sprint("tasks-", count), fmt.Sprintf("%d 张印章证书即将到期", count/10))

		// The map counts each address once, even if the periodic refresh runs at the same time.
		p.Eval(`(async () => {
			const sizes = new Map();
			const unmeasuredFetch = fetch;
			window.fetch = async (path, init) => {
				const response = await unmeasuredFetch(path, init);
				sizes.set(path, (await response.clone().blob()).size);
				return response;
			};
			await `+operateRefresh+`;
			window.fetch = unmeasuredFetch;
			return [...sizes.values()].reduce((sum, size) => sum + size);
		})()`, &size)
		t.Logf("a refresh with %d authorities transfers %d bytes", count, size)
		return size
	}

	smallSize := measureRefresh(100)
	if largeSize := measureRefresh(*authorityCount); largeSize > smallSize*3/2 {
		t.Errorf("a refresh transfers %d bytes, want at most 1.5 times %d", largeSize, smallSize)
	}

	p.Press("English")
	p.WaitForText(".todo", "without a successor")
	p.AssertScreenAccessibleAndErrorFree("tasks-large-en")
	p.Eval(`location.hash = "expiring"`, nil)
	refreshUntilShown(p, "tasks-expiring-large", "bureau-0")
}

// Two authorities report gaps. The name of one would be a formula in a spreadsheet.
func TestOperateGaps(t *testing.T) {
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "310000"}}})
	publishAuthorities(t, f, 1)
	province := f.Provinces["310000"]
	province.AddAuthority(trusttest.AuthorityConfig{ID: "formula", Types: []string{"licence"}})
	province.NewAnchors[len(province.NewAnchors)-1].Name = "=示例第2局"
	trusttest.Must(0, f.Publish(t.Context(), province.DraftList()))

	n := f.Nodes()[0]
	var officerToken string
	for i, summary := range []api.SourceSummary{
		{OtherTypes: 39_000, Problems: map[string]int{"bad-time": 65}, Store: "0123456789abcdef", Strays: 412},
		{Types: map[string]int{nodetest.LicenceType: 20_193}, Problems: map[string]int{"bad-time": 1700, "twice": 9}},
	} {
		summary.Source = "main"
		officerToken = browsertest.AddToken(t, n, fmt.Sprint("officer-", i), province.Authorities[i].Code)
		trusttest.Must(0, n.Client.PushSummary(t.Context(), officerToken, summary))
	}

	p := browsertest.Open(t, browsertest.ConsoleURL(n, "operate.html"), browsertest.PreloadScript(operateEdits))
	p.SignIn(browsertest.AddToken(t, n, "engineer", browsertest.AsOperator))
	refreshUntilShown(p, "gaps-overview", "现行有效证照 61,379 份；至少 22,379 份将无法通过核验；未检查印章")
	p.WaitForText(`[data-kind="rows"]`, "最常见的是：该行的日期缺失或无法识别")
	p.Eval(`document.querySelector('[data-kind="types"] a').click()`, nil)
	refreshUntilShown(p, "gaps", "涉及的机关：2 个")
	p.WaitForText("tbody tr:first-child", "=示例第2局")

	p.Press("English")
	p.WaitForText(`[data-cause="stray"]`, "this node's operator")
	p.AssertScreenAccessibleAndErrorFree("gaps-en")
	p.Eval(`URL.createObjectURL = (blob) => ((window.exported = blob), "#"); 0`, nil)
	p.Press("Export CSV")
	p.WaitFor(`!!window.exported`)
	var csv string
	p.Eval(`exported.text()`, &csv)
	for _, want := range []string{"at least 22,379 would be turned away", `"'=示例第2局","21902","21902","20193","1700"`} {
		if !strings.Contains(csv, want) {
			t.Errorf("the export does not contain %s:\n%s", want, csv)
		}
	}

	p.Press("=示例第2局")
	refreshUntilShown(p, "gaps-authority-en", nodetest.LicenceType+" (20,193)")

	officer := browsertest.Open(t, browsertest.ConsoleURL(n, "issue.html"))
	officer.SignIn(officerToken)
	officer.WaitForText(".gap-totals", "21,902")
	officer.AssertScreenAccessibleAndErrorFree("home-gaps")
}

// A connector has listed a licence, and then lost its row. Both events have a marker for their time.
func TestHistoryWordsTheConnectorsEvents(t *testing.T) {
	authorities := []trusttest.AuthorityConfig{{ID: "police", Types: []string{nodetest.LicenceType}, Operated: true}}
	cluster := nodetest.ClusterPlan{Province: "310000", Authorities: authorities, HasSubjectKey: true}
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{cluster}})
	n := f.Nodes()[0]
	police := f.Provinces["310000"].Authorities[0]
	id := trusttest.Must(identifier.NewLicence(nodetest.LicenceType, police.Code, "1", 1)).Text()
	for _, event := range []api.Event{
		{Status: "valid", SourceStatusCode: "sync"},
		{Status: "other", SourceStatusCode: "sync:missing"},
	} {
		event.Identifier = id
		event.Effective = new(statuslog.MinEffectiveTime)
		events := api.Events{Authority: police.Code, Events: []api.Event{event}}
		trusttest.Must(n.Client.PushEvents(t.Context(), police.Token, events))
	}

	p := browsertest.Open(t, browsertest.ConsoleURL(n, "issue.html"))
	p.SignIn(browsertest.AddToken(t, n, "li", police.Code))
	p.WaitFor(`!!document.querySelector("#q")`)
	p.Press("查找") // makes the field editable
	p.Fill("#q", id)
	p.Press("查找")
	p.WaitForText(".story", "连接器：数据表中没有该证照的行")
	if got := p.Text(".story"); !strings.Contains(got, "登记证照") || strings.Contains(got, "1970") {
		t.Errorf("the history = %q, want a listing and no date in 1970", got)
	}

	p.AssertScreenAccessibleAndErrorFree("history-marks")
}

func TestOperateExpiringList(t *testing.T) {
	p, f := openTasks(t)
	draft := f.Provinces["310000"].DraftList()
	draft.NextUpdate = draft.Issued + 6 // the last third of its lifetime begins in four seconds
	trusttest.Must(0, f.Publish(t.Context(), draft))
	refreshUntilShown(p, "tasks-list", "信任清单需要续签")
	p.WaitForText(`[data-kind="trust-list"][data-level="urgent"] .code`, "hutong province publish")
	p.WaitFor(`!!document.querySelector(".state .status-icon.no")`)
}

func TestObjectionIsATaskUntilDecided(t *testing.T) {
	cluster := nodetest.ClusterPlan{Province: "440000", StoreDialect: "gbt36906"}
	f := browsertest.StartFederation(t, nodetest.Plan{EnableQueries: true, Clusters: []nodetest.ClusterPlan{cluster}})
	n := f.Nodes()[0]
	store := f.Stores["440000"]
	id, _, err := store.Issue("示例甲", "990000199001010017")
	if err != nil {
		t.Fatal(err)
	}

	holder := client.ObjectionClient{Client: n.Client, Token: store.HoldersToken}
	complaint := api.Complaint{Identifier: id, Item: "姓名", Ground: "有误"}
	objection := trusttest.Must(holder.File(t.Context(), client.NewIdempotencyKey(), complaint))

	officer := client.ObjectionClient{Client: n.Client, Token: browsertest.AddToken(t, n, "li", store.Authority.Code)}
	p := browsertest.Open(t, browsertest.ConsoleURL(n, "issue.html"))
	p.SignIn(officer.Token)
	p.WaitForText(`[data-kind="objections"][data-level="warning"]`, "1 件异议")
	p.AssertScreenAccessibleAndErrorFree("home-objection")

	decision := api.Decision{State: api.ObjectionRefused, Note: "重复"}
	trusttest.Must(officer.Decide(t.Context(), objection.ID.String(), decision))
	p.WaitFor(`!document.querySelector('[data-kind="objections"]')`)
}
