//go:build e2e

package console_test

import (
	"fmt"
	"io"
	"net/http"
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

func operateOpen(t *testing.T, clusters ...nodetest.ClusterPlan) (*browsertest.Page, []*nodetest.Node) {
	nodes := browsertest.Start(t, nodetest.Plan{Clusters: clusters}).Nodes()
	p := browsertest.Open(t, browsertest.URL(nodes[0], "operate.html"), browsertest.PreloadScript(operateEdits))
	p.SignIn(browsertest.AddToken(t, nodes[0], "engineer", "", nodes[1:clusters[0].NodeCount]...))
	p.WaitText(".todo", "做一次备份")
	return p, nodes
}

// operateShows refreshes the page until it shows text, then audits it.
func operateShows(p *browsertest.Page, state, text string) {
	p.Wait(fmt.Sprintf(`(await %s, document.querySelector("#main").innerText.includes(%q))`, operateRefresh, text))
	p.Audit(state)
}

func TestOperateCluster(t *testing.T) {
	p, nodes := operateOpen(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 3})
	stop := func(i int) {
		if err := nodes[i].Stop(); err != nil {
			t.Fatal(err)
		}
	}

	p.WaitText(".ops", "数字是现在") // all nodes reported
	p.Press("管理节点和备份")
	operateShows(p, "members-add", "hutong province node add")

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

	operateShows(p, "members-backup", "MiB")

	stop(2)
	p.Wait(
		`(await ` + operateRefresh +
			`, document.querySelector("tr.no [data-key^=移除]") && document.body.innerText.includes("领导节点"))`,
	)
	remove := func(row string, loseRecords bool) {
		var id string
		p.Eval(
			`{ const b = document.querySelector("`+row+` [data-key^=移除]"); b.focus(); b.dataset.key.slice(3) }`,
			&id,
		)
		p.SendKeys(kb.Enter)
		p.Fill("#member", id)
		if loseRecords {
			p.Wait(`document.querySelector("#lose-records").checked = true`)
		}

		p.Press("移除 " + id)
	}

	remove("tr:not(.no)", true)
	operateShows(p, "members-no-quorum", "不过半数")
	remove("tr.no", false)
	p.Wait(`document.body.innerText.includes("别处没有的用证记录")`)
	remove("tr.no", true)
	operateShows(p, "members-removed", "2 个投票节点中 2 个正常")

	p.Eval(`location.hash = ""`, nil)
	stop(1)
	operateShows(p, "operate-no-leader", "核验正常，但不能更新证照状态")
	stop(0)
	operateShows(p, "operate-unreachable", "读不到节点的现状")
}

func TestOperateStates(t *testing.T) {
	p, _ := operateOpen(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 1},
		nodetest.ClusterPlan{
			Province:    "520000",
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
		})
	edit := func(path, script string) {
		p.Eval(fmt.Sprintf(`void (edits[".." + %q] = (b) => { %s })`, path, script), nil)
	}

	province := func(fields string) { edit("/v1/federation", `Object.assign(b.provinces[1], {`+fields+`})`) }

	p.Wait(`(await fetch("/v1/verify", { method: "POST", body: "HT1:X" })).ok`)
	p.Wait(`(await ` + operateRefresh + `, document.querySelector(".plots").innerText.includes("毫秒"))`)
	p.Press("管理节点和备份")
	p.Press("下载备份")
	operateShows(p, "members-single", "MiB")
	edit("/v1/cluster/reports", `b.nodes[0].backup.sendingBytes = 5 << 20`)
	edit(
		"/v1/cluster/members",
		`b.nodes.push({ id: "new", address: "", reachable: true, applied: 0, health: "unhealthy" })`,
	)
	p.Eval(operateRefresh, nil)
	p.WaitText(".pairs", "5.00 MiB")
	edit("/v1/cluster/reports", "")
	restore := p.Intercept("*/promote", 409, `{"code":"behind"}`)
	p.Press("给投票权")
	operateShows(p, "members-behind", "还没有赶上")
	restore()
	edit("/v1/cluster/members", "")

	p.Eval(`location.hash = ""`, nil)
	edit("/v1/cluster/reports", `b.nodes[0].diskBytes = 0; b.nodes[0].deadlines = []`)
	operateShows(p, "operate-well", "一切正常，没有要处理的事")
	edit(
		"/v1/cluster/reports",
		`b.nodes[0].diskBytes *= 6; for (const d of b.nodes[0].deadlines) d.until = new Date(Date.now() + 36 * 3600e3)`,
	)
	province(`standing: "stale", ageSeconds: 2820`)
	operateShows(p, "operate", "今天有 2 件事要处理")
	p.WaitText(".todo", "签署新的信任清单")
	restore = p.Intercept("*/readyz*", 503, "[-] clock: behind\nnot ready\n")
	operateShows(p, "operate-stopped", "本节点现在不能核验")
	restore()
	edit(
		"/v1/node",
		`Object.assign(b.provinces[0], { status: "suspended", statusSince: "2026-03-01T04:00:00Z", statusReason: "<b>审计</b>" })`,
	)
	operateShows(p, "operate-suspended", "本省已被暂停（2026年3月1日")
	p.WaitText(".state", "<b>审计</b>")
	edit("/v1/node", "")

	p.Wait(`document.querySelector("a.tile") && !document.querySelector("div.tile")`) // only members have tiles
	p.Eval(`document.querySelector("a.tile").focus()`, nil)
	p.SendKeys(kb.ArrowRight + kb.Enter)
	p.WaitText("tbody", "年")
	for standing, want := range map[string]string{
		"fresh":        "数据及时",
		"stale":        "滞后 47 分钟",
		"expired":      "数据过期",
		"unavailable":  "从未收到",
		"suspended":    "已暂停",
		"withdrawn":    "已退出",
		"equivocating": "声明矛盾",
		"diverged":     "日志分叉",
	} {
		province(`ageSeconds: 2820, standing: "` + standing + `"`)
		operateShows(p, "province-"+standing, want)
	}

	province(`overdueCount: 1, overdue: [{ authority: "x", name: "贵州省公安厅", interval: 60, sources: ["drugs"] }]`)
	operateShows(p, "province-overdue", "贵州省公安厅（数据源 drugs）")
	edit(
		"/v1/trust-lists/520000/anchors?search=",
		`b.anchors[1].refusal = { id: "police", code: "over-claim", detail: "<b>markup</b>" }`,
	)
	province(`catchUp: { have: 1000, of: 4000 }, refusedCount: 1`)
	operateShows(p, "province-fetching", "<b>markup</b>")
	p.WaitText(".pairs", "1,000 / 4,000")
	p.Press("English")
	p.WaitText("h1", "fresh")
}

func TestOperateCRLs(t *testing.T) {
	p, _ := operateOpen(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 1})
	p.Eval(
		`edits["../v1/crls"] = (body) => body.partitions.push({ health: "stale", thisUpdate: "2026-01-01T00:00:00Z", nextUpdate: "2026-01-02T00:00:00Z",
		addresses: [{ address: "ldap://ca.example/cn=crl1,c=cn", error: "the server has no such entry" }] }); 0`,
		nil,
	)
	operateShows(p, "operate-crl-task", "1 份获取不到")
	p.Press("查看各地址")
	operateShows(p, "crls", "no such entry")
	p.Eval(`edits["../v1/crls/fetch"] = (body) => (window.fetchedBy = body.leader); 0`, nil)
	p.Press("立即获取")
	p.Wait(`window.fetchedBy === "node-1"`)
}

func TestOperateMirrors(t *testing.T) {
	p, nodes := operateOpen(t, nodetest.ClusterPlan{Province: "440000", NodeCount: 1})
	_, err := nodes[0].AddToken(access.Principal{Role: access.RoleMirror, Name: "shenzhen", Region: "440300"})
	if err != nil {
		t.Fatal(err)
	}

	operateShows(p, "operate-mirror-new", "从未报告")
	p.Eval(
		`edits["../v1/node"] = (body) => body.mirrors.push({ name: "foshan", region: "440600", health: "current", lagSeconds: 0 },
		{ name: "zhuhai", region: "440400", health: "behind", lagSeconds: 420 },
		{ name: "shantou", region: "440500", health: "silent", lastContact: "2026-01-01T00:00:00Z" }); 0`,
		nil,
	)
	operateShows(p, "operate-mirrors", "2 个镜像节点需要检查")
	p.WaitText(".ops", "4 个中 1 个数据及时")
}
