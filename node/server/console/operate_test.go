//go:build e2e

package console_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/security/access"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const operateRefresh = `import("/console/operate/main.js").then((m) => m.refresh())`

// operateEdits lets a test edit the node's real responses, for states that take days or a dishonest
// province to reach.
const operateEdits = `window.edits = {};
	const realFetch = fetch;
	window.fetch = async (path, init) => {
		const response = await realFetch(path, init);
		if (!edits[path]) return response;
		const body = await response.json();
		edits[path](body);
		return new Response(JSON.stringify(body));
	};`

func openOperatorPage(t *testing.T, clusters ...nodetest.ClusterPlan) (*browsertest.Page, []*nodetest.Node) {
	nodes := browsertest.StartFederation(t, nodetest.Plan{Clusters: clusters}).Nodes()
	p := browsertest.Open(t, browsertest.ConsoleURL(nodes[0], "operate.html"), browsertest.PreloadScript(operateEdits))
	p.SignIn(browsertest.AddToken(t, nodes[0], "engineer", browsertest.AsOperator, nodes[1:clusters[0].NodeCount]...))
	p.WaitForText(".todo", "hutong backup save")
	return p, nodes
}

// refreshUntilShown refreshes the page until it shows text, then audits it.
func refreshUntilShown(p *browsertest.Page, state, text string) {
	p.WaitFor(fmt.Sprintf(`(await %s, document.querySelector("#main").innerText.includes(%q))`, operateRefresh, text))
	p.AssertScreenAccessibleAndErrorFree(state)
}

// On the operator's page of three nodes, a backup link works once. With one node down, removing a healthy
// one is refused, and removing the stopped one requires accepting the loss of its records. The page then
// reports the loss of the leader, and of its own node.
func TestOperateCluster(t *testing.T) {
	p, nodes := openOperatorPage(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 3})
	stopNode := func(i int) {
		if err := nodes[i].Stop(); err != nil {
			t.Fatal(err)
		}
	}

	p.WaitForText(".checks", "本省 3 个节点") // all nodes reported
	p.Press("节点与备份管理")
	refreshUntilShown(p, "members-add", "hutong province node add")

	var link struct{ Path string }
	p.Eval(`import("/console/operate/data.js").then((m) => m.callAPI("snapshot-links", { method: "POST" }))`, &link)

	// a download manager's probe must not use it up
	trusttest.Must(http.Head("http://" + nodes[0].APIAddress() + link.Path)).Body.Close()
	for i, want := range []int{200, 404, 404} {
		response, err := http.Get("http://" + nodes[2-i].APIAddress() + link.Path)
		if err != nil {
			t.Fatal(err)
		}

		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != want {
			t.Fatalf("use %d of the link: status %d, %v, want %d", i+1, response.StatusCode, err, want)
		}
	}

	refreshUntilShown(p, "members-backup", "MiB")

	stopNode(2)
	p.WaitFor(
		`(await ` + operateRefresh +
			`, document.querySelector("tr.no [data-key^=移除]") && document.body.innerText.includes("主节点"))`,
	)
	const acceptRecordLoss, keepRecords = true, false
	removeMember := func(row string, loseRecords bool) {
		var id string
		p.Eval(
			`{ const b = document.querySelector("`+row+` [data-key^=移除]"); b.focus(); b.dataset.key.slice(3) }`,
			&id,
		)
		p.SendKeys(kb.Enter)
		p.Fill("#member", id)
		if loseRecords {
			p.WaitFor(`document.querySelector("#lose-records").checked = true`)
		}

		p.Press("移除 " + id)
	}

	removeMember("tr:not(.no)", acceptRecordLoss)
	refreshUntilShown(p, "members-no-quorum", "不超过半数")
	removeMember("tr.no", keepRecords)
	p.WaitFor(`document.body.innerText.includes("仅保存在该节点上。")`)
	removeMember("tr.no", acceptRecordLoss)
	refreshUntilShown(p, "members-removed", "2 个投票节点中，2 个正常")

	p.Eval(`location.hash = ""`, nil)
	stopNode(1)
	refreshUntilShown(p, "operate-no-leader", "核验服务正常，但无法变更证照状态")
	p.WaitForText(".checks .notice", "其核验量未计入")
	stopNode(0)
	refreshUntilShown(p, "operate-unreachable", "无法获取节点状态")
}

// The test edits the node's responses in the browser to simulate each state of the cluster and of another
// province. The operator's page must show the given text for each, and markup as plain text.
func TestOperateStates(t *testing.T) {
	p, _ := openOperatorPage(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 1},
		nodetest.ClusterPlan{
			Province:    "520000",
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
		})
	editResponse := func(path, script string) {
		p.Eval(fmt.Sprintf(`void (edits[".." + %q] = (b) => { %s })`, path, script), nil)
	}

	editOtherProvince := func(fields string) {
		editResponse("/v1/federation", `Object.assign(b.provinces[1], {`+fields+`})`)
	}

	editResponse("/v1/tasks", `window.firstTask ??= b.tasks[0]`)
	p.WaitFor(`(await fetch("/v1/verify", { method: "POST", body: "HT1:X" })).ok`)
	p.WaitFor(`(await ` + operateRefresh + `, document.querySelector(".plots").innerText.includes("峰值"))`)
	p.Press("节点与备份管理")
	p.Press("下载备份")
	refreshUntilShown(p, "members-single", "MiB")
	editResponse("/v1/cluster/reports", `b.nodes[0].backup.sendingBytes = 5 << 20`)
	editResponse("/v1/cluster/members",
		`b.nodes.push({ id: "new", address: "", reachable: true, applied: 0, health: "unhealthy" })`)
	p.Eval(operateRefresh, nil)
	p.WaitForText(".pairs", "5.00 MiB")
	editResponse("/v1/cluster/reports", "")
	restore := p.Intercept("*/promote", 409, `{"code":"behind"}`)
	p.Press("授予投票权")
	refreshUntilShown(p, "members-behind", "尚未完成数据同步")
	restore()
	editResponse("/v1/cluster/members", "")

	p.Eval(`location.hash = ""`, nil)
	editResponse("/v1/tasks", `b.tasks = []`)
	refreshUntilShown(p, "operate-well", "核验服务正常，暂无待办事项")
	editResponse("/v1/tasks", `b.tasks = [{ ...firstTask, level: "notice" }]`)
	refreshUntilShown(p, "operate", "有 1 项例行工作")
	restore = p.Intercept("*/readyz*", 503, "[-] clock: behind\nnot ready\n")
	refreshUntilShown(p, "operate-stopped", "本节点目前无法提供核验服务")
	restore()
	editResponse("/v1/node",
		`Object.assign(b.provinces[0], { status: "suspended", statusSince: "2026-03-01T04:00:00Z", statusReason: "<b>审计</b>" })`)
	refreshUntilShown(p, "operate-suspended", "本省已被暂停接入（2026年3月1日")
	p.WaitForText(".state", "<b>审计</b>")
	editResponse("/v1/node", "")

	p.WaitFor(`document.querySelector("a.tile") && !document.querySelector("div.tile")`) // only members have tiles
	p.Eval(`document.querySelector("a.tile").focus()`, nil)
	p.SendKeys(kb.ArrowRight + kb.Enter)
	p.WaitForText("tbody", "年")
	for standing, want := range map[string]string{
		"fresh":        "同步正常",
		"stale":        "过时 47 分钟",
		"expired":      "数据已失效",
		"unavailable":  "尚无数据",
		"suspended":    "已暂停",
		"withdrawn":    "已撤销登记",
		"equivocating": "状态公告矛盾",
		"diverged":     "日志分叉",
	} {
		editOtherProvince(`ageSeconds: 2820, standing: "` + standing + `"`)
		refreshUntilShown(p, "province-"+standing, want)
	}

	editResponse("/v1/trust-lists/520000/anchors?search=",
		`b.anchors[1].refusal = { id: "police", code: "over-claim", detail: "<b>markup</b>" }`)
	editOtherProvince(`catchUp: { have: 1000, of: 4000 }, refusedCount: 1`)
	refreshUntilShown(p, "province-fetching", "<b>markup</b>")
	p.WaitForText(".pairs", "1,000 / 4,000")
	p.Press("English")
	p.WaitForText("h1", "fresh")
}

// The operator's page shows no checks, then one real check, then the total of 30 simulated days. Its CSV
// export has a row for each day.
func TestOperateChecks(t *testing.T) {
	p, _ := openOperatorPage(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 1})
	refreshUntilShown(p, "operate-first-hour", "尚无核验")
	p.WaitFor(`(await fetch("/v1/verify", { method: "POST", body: "not a credential" })).ok`)
	refreshUntilShown(p, "operate-first-check", "未识别到证照 1")
	p.WaitForText(".ranking", "不是证照码")

	p.Eval(`edits["../v1/cluster/reports"] = ({ checks, nodes }) => {
		nodes[0].countingSince = "2020-01-01T00:00:00Z";
		checks.days.forEach((day, i) => Object.assign(day.counts, { valid: 100000 * i, invalid: 3000 * i }));
	}; 0`, nil)
	refreshUntilShown(p, "operate-month", "43,500,000")

	p.Eval(`URL.createObjectURL = (blob) => ((window.exported = blob), "#"); 0`, nil)
	p.Press("导出 CSV")
	var csv string
	p.Eval(`exported.text()`, &csv)
	wantRows := []string{`"2987001","2900000","87000","0","1"`, `"not-a-credential","1"`, `"未能确定"`, "不含镜像节点"}
	for _, want := range wantRows {
		if !strings.Contains(csv, want) {
			t.Errorf("the export does not contain %s:\n%s", want, csv)
		}
	}

	if got := strings.Count(csv, `"日期"`); got != 30 {
		t.Errorf("the export has %d days, want 30", got)
	}
}

// An authority with several certificates is one authority.
func TestOperateAuthorities(t *testing.T) {
	authorities := []trusttest.AuthorityConfig{
		{ID: "police", Types: []string{"licence"}},
		{ID: "health", Types: []string{"licence"}},
	}
	cluster := nodetest.ClusterPlan{Province: "440000", Authorities: authorities}
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{cluster}})
	province := f.Provinces["440000"]
	policeCode := province.Authorities[0].Code
	province.AddAuthority(trusttest.AuthorityConfig{ID: "police-2", Code: policeCode, Types: []string{"licence"}})
	trusttest.Must(0, f.Publish(t.Context(), province.DraftList()))
	p := browsertest.Open(t, browsertest.ConsoleURL(f.Nodes()[0], "operate.html"))
	p.SignIn(browsertest.AddToken(t, f.Nodes()[0], "engineer", browsertest.AsOperator))
	p.WaitForText(".local dd", "3 个") // the test bed's CA is also an authority
	p.Eval(`location.hash = "province=440000"`, nil)
	refreshUntilShown(p, "province-local", "签发机关（3 个）")
	p.WaitForText(".anchors summary", "4 个")
	p.Fill(".find input", province.Authorities[1].Code)
	p.WaitFor(`document.querySelectorAll(".authorities tbody tr").length === 1`)
	p.WaitForText(".authorities", province.Authorities[1].Code)
	p.WaitForText(".authorities", "承诺") // the column does not say that anything has arrived
}

func TestOperateCRLs(t *testing.T) {
	p, _ := openOperatorPage(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 1})
	p.Eval(
		`edits["../v1/crls"] = (body) => body.partitions.push({ health: "stale", thisUpdate: "2026-01-01T00:00:00Z", nextUpdate: "2026-01-02T00:00:00Z",
		addresses: [{ address: "ldap://ca.example/cn=crl1,c=cn", error: "the server has no such entry" }] }); 0`,
		nil,
	)
	p.Press("查看获取情况")
	p.WaitForText("h1", "1 份获取异常")
	refreshUntilShown(p, "crls", "no such entry")
	p.Eval(`edits["../v1/crls/fetch"] = (body) => (window.fetchedBy = body.leader); 0`, nil)
	p.Press("立即获取")
	p.WaitFor(`window.fetchedBy === "node-1"`)
}

func TestOperateMirrors(t *testing.T) {
	p, nodes := openOperatorPage(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 1})
	_, err := nodes[0].AddToken(access.Principal{Role: access.RoleMirror, Name: "shenzhen", Region: "440300"})
	if err != nil {
		t.Fatal(err)
	}

	refreshUntilShown(p, "operate-mirror-new", "从未上报")
	p.Eval(
		`edits["../v1/node"] = (body) => body.mirrors.push({ name: "foshan", region: "440600", health: "current", lagSeconds: 0 },
		{ name: "zhuhai", region: "440400", health: "behind", lagSeconds: 420 },
		{ name: "shantou", region: "440500", health: "silent", lastContact: "2026-01-01T00:00:00Z" }); 0`,
		nil,
	)
	refreshUntilShown(p, "operate-mirrors", "7 分钟\t数据落后")
	p.WaitForText("#main", "共 4 个，其中 1 个同步正常")
	p.WaitForText(".checks", "不含 4 个镜像节点")
}
