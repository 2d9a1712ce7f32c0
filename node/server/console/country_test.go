//go:build e2e

package console_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestCountry takes one country through the states that a coordinator must recognize. Each step
// builds on those before it.
func TestCountry(t *testing.T) {
	c := startCountry(t)
	for _, step := range []struct {
		name string
		test func(*testing.T, *browsertest.Page)
	}{
		{"all 34 members are shown as in sync", c.testHealthyCountry},
		{"each credential type shows how many members issue it", c.testTypes},
		{"a failed request replaces only its own section with an error", c.testFailingRoute},
		{"a draft national list is shown until its second signature", c.testPendingDraft},
		{"a member that stops signing heads is listed first", c.testStaleMember},
		{"a forged ministry causes a warning that names the last honest head", c.testCompromised},
		{"markup in names is shown as text", c.testMarkup},
		{"the history lists dangerous changes before routine ones", c.testHistory},
		{"members that do not receive a province say which one", c.testMissingData},
		{"a fork of the national list is the first task", c.testFork},
	} {
		t.Run(step.name, func(t *testing.T) {
			step.test(
				t,
				browsertest.Open(
					t,
					browsertest.ConsoleURL(c.node, "country.html"),
					browsertest.PreloadScript(operateEdits+countryScript),
				),
			)
		})
	}
}

// As on the operator's page, two members are enough for tiles.
func TestSmallCountryHasTiles(t *testing.T) {
	f := browsertest.StartFederation(t, nodetest.Plan{
		Clusters:      []nodetest.ClusterPlan{{Province: shanghai}},
		FakeProvinces: []trust.Province{guangdong},
	})
	p := browsertest.Open(t, browsertest.ConsoleURL(f.Nodes()[0], "country.html"))
	p.WaitFor(`document.querySelectorAll("a.tile").length === 2`)
	p.WaitForText(".members", "广东省")
	p.AssertScreenAccessibleAndErrorFree("country-small")
}

// countryScript notes when the members are first drawn.
const countryScript = `
	new MutationObserver(() => document.querySelector(".members") && (window.drawnAt ??= performance.now()))
		.observe(document, { childList: true, subtree: true });`

func (c *country) testHealthyCountry(t *testing.T, p *browsertest.Page) {
	refreshUntilText(p, ".state", "34 个成员中，34 个已同步")
	p.WaitFor(
		`document.querySelectorAll(".members tbody tr").length === 34 && !document.querySelector(".members .no, .members .open")`)
	p.WaitFor(`document.querySelector(".state .status-icon.ok")`)
	p.WaitFor(`document.querySelectorAll("a.tile").length === 34`)
	refreshUntilText(p, ".state", "最早的一份报告")
	refreshUntilText(p, `.members [data-h="数据接收"]`, "全部")
	refreshUntilText(p, ".nothing", "未发现")
	var ms float64
	p.Eval("drawnAt", &ms)
	t.Logf("with an empty cache, the 34 members are drawn %.0f ms after the navigation starts", ms)
	p.AssertScreenAccessibleAndErrorFree("country-well")

	p.Press("广东省")
	p.WaitForText("tbody", "广东省公安局")
	refreshUntilText(p, ".history", "广东省公安局")
	p.AssertScreenAccessibleAndErrorFree("country-member")

	// The page polls, and a response without its body counts as 300 bytes.
	if browsertest.IsRunningIn(browsertest.Chromium) {
		p.Eval(`void import("./country/main.js").then((page) => page.refresh())`, nil)
		p.WaitFor(`performance.getEntriesByType("resource").some(
			(r) => r.name.includes("changes?province") && r.transferSize === 300)`)
	}
}

func (c *country) testTypes(t *testing.T, p *browsertest.Page) {
	p.Press("证照类型")
	p.WaitForText("h1", "2 类已列入")
	var rows []string
	p.Eval(
		`[...document.querySelector(".matrix").tBodies[0].rows].map((r) => r.cells[0].innerText + " " + r.cells[1].innerText + " " + r.querySelectorAll(".yes").length)`,
		&rows)
	if len(rows) != 10 {
		t.Fatalf("rows = %q, want ten", rows)
	}

	if got, want := rows[0], "出生医学证明 12 / 34 12"; got != want {
		t.Errorf("first row = %v, want %v", got, want)
	}

	if got, want := rows[6], "驾驶证 34 / 34 34"; got != want {
		t.Errorf("seventh row = %v, want %v", got, want)
	}

	if !strings.Contains(rows[1], "尚未收录该类证照的代码") {
		t.Errorf("second row = %q, want a kind without a code", rows[1])
	}

	p.AssertScreenAccessibleAndErrorFree("country-types")
	p.Fill("#type", "food")
	p.WaitFor(`!audit.find(".matrix", "机动车驾驶证") && audit.find(".matrix tr", "食品经营许可证").innerText.includes("0 / 34")`)
}

// A route that fails leaves its error in its own place, and nothing of what it said before.
func (c *country) testFailingRoute(t *testing.T, p *browsertest.Page) {
	p.WaitForText(".members", "广东省")
	restore := p.Intercept("*/v1/country/changes", 503, `{"detail":"the disk is slow"}`)
	refreshUntilText(p, ".notice", "the disk is slow")
	p.WaitForText(".members", "广东省")
	restore()
	restore = p.Intercept("*/v1/country", 503, `{"detail":"the node starts"}`)
	refreshUntilText(p, ".notice", "the node starts")
	refreshUntilText(p, ".nothing", "未发现")
	p.WaitFor(`!document.querySelector(".state, .members, .tile")`)
	p.AssertScreenAccessibleAndErrorFree("country-failing")
	restore()
	refreshUntilText(p, ".members", "广东省")
}

func (c *country) testPendingDraft(t *testing.T, p *browsertest.Page) {
	next := c.NextNational(func(l *national.List) {
		// Its heads now go stale within seconds, which the next step needs.
		memberEntry(l, guizhou).Clocks = &national.Clocks{HeadInterval: 1, MaxHeadAge: 5, Grace: 86400}
	})

	signWithKey := func(key int) {
		_, err := c.node.Client.PostNationalDraft(t.Context(), trusttest.Must(next.Sign(c.NationalKeys[key])))
		if err != nil {
			t.Fatal(err)
		}
	}

	signWithKey(0)
	refreshUntilText(p, ".draft", "第 3 号清单已有 1 个签名，尚需 1 个")
	p.WaitForText(".draft", next.Digest.String())
	p.WaitForText(".draft ul", string(guizhou))
	p.AssertScreenAccessibleAndErrorFree("country-waiting")
	signWithKey(1)
	refreshUntilText(p, ".pairs", "第 3 号")
	p.WaitFor(`(await ` + countryRefresh + `, !document.querySelector(".draft"))`)
}

// Guizhou signs no more heads, and misses the newest national list.
func (c *country) testStaleMember(t *testing.T, p *browsertest.Page) {
	c.publishNational(t, guizhou)
	refreshUntilText(p, ".state", "34 个成员中，33 个已同步")
	refreshUntilText(p, ".todo", "贵州省")
	p.WaitForText(".members tbody tr:first-child", "贵州省")
	p.WaitForText(".members tbody tr:first-child", "第 2 号（非最新）")
	p.AssertScreenAccessibleAndErrorFree("country-frozen")

	c.NextNational(func(l *national.List) { memberEntry(l, guizhou).Clocks = nil })
	c.publishNational(t)
	refreshUntilText(p, ".state", "34 个成员中，34 个已同步")
}

// An attacker lists a ministry in Guangdong. The page warns, and names the head to which the
// coordinator then goes back.
func (c *country) testCompromised(t *testing.T, p *browsertest.Page) {
	stolen := c.Provinces[guangdong]

	// A node remembers no head that only repeats the list and the log of the one before.
	honest := stolen.Heads[slices.IndexFunc(stolen.Heads, func(h *head.Document) bool {
		return h.TrustList.Number == uint64(len(stolen.Lists))
	})]

	c.addAuthority(stolen, "thief", "公安部", "test-driving")
	c.publishTrustList(t, stolen)
	refreshUntilText(p, ".warnings", "公安部")
	p.AssertScreenAccessibleAndErrorFree("country-warning")
	p.Press("查看变更")
	p.Press("如确认系密钥被盗用所致")
	p.WaitForText(".warnings .code", honest.Digest.String())
	p.AssertScreenAccessibleAndErrorFree("country-changes")

	c.NextNational(func(l *national.List) {
		e := memberEntry(l, guangdong)
		e.History = []national.Period{{Status: e.Status, Since: e.Since}}
		e.Status = national.Suspended
		e.Since = c.Now()
		e.Compromised = &national.Compromise{
			Head:      national.HeadRef{Epoch: honest.Epoch, Sequence: honest.Sequence, Digest: honest.Digest},
			TrustList: honest.TrustList.Digest,
			Log:       honest.Log,
		}
	})

	c.publishNational(t, guangdong)
	openScreen(p, "")
	refreshUntilText(p, ".state", "33 个成员中，33 个已同步")
	p.WaitForText(".members tbody tr:first-child", "广东省")
	p.AssertScreenAccessibleAndErrorFree("country-compromised")
	openScreen(p, "member="+string(guangdong))
	p.WaitForText(".sheet", "异常情况及证据")
	p.AssertScreenAccessibleAndErrorFree("country-compromised-member")
	p.Press("English")
	p.WaitForText(".sheet", "Evidence against this member")
	p.Press("Overview")
	p.WaitForText(".members tbody tr:first-child", "compromised")
	p.AssertScreenAccessibleAndErrorFree("country-compromised-en")
}

func (c *country) testMarkup(t *testing.T, p *browsertest.Page) {
	c.NextNational(func(l *national.List) { memberEntry(l, qinghai).NameZH = countryMarkup })
	c.publishNational(t, guangdong)
	c.addAuthority(c.Provinces[qinghai], "markup", countryMarkup+"<i>", "<u>type</u>")
	if err := c.Publish(t.Context(), c.Provinces[qinghai].DraftList()); err != nil {
		t.Fatal(err)
	}

	for _, screen := range []struct{ fragment, selector, text string }{
		{"", ".members", countryMarkup},
		{"changes", ".history", countryMarkup + "<i>"},
		{"types", ".matrix", "<u>type</u>"},
		{"member=" + string(qinghai), "tbody", countryMarkup + "<i>"},
	} {
		openScreen(p, screen.fragment)
		refreshUntilText(p, screen.selector, screen.text)
		if got := p.Text("main img, main i, main u"); got != "" {
			t.Errorf("#%s has turned a name into elements with the text %q", screen.fragment, got)
		}

		if got := p.Problems(); len(got) > 0 {
			t.Errorf("#%s: Problems() = %q, want none", screen.fragment, got)
		}
	}

	p.AssertScreenAccessibleAndErrorFree("country-markup")
}

// Sichuan has listed hundreds of authorities at once. Its next list adds one, changes the last of
// them and changes a key of the province.
func (c *country) testHistory(t *testing.T, p *browsertest.Page) {
	province := c.Provinces[sichuan]
	c.addAuthority(province, "education", "四川省教育厅", "test-birth")
	next := province.DraftList()
	next.EncryptionKey = trusttest.NewKey().Public()
	last := slices.IndexFunc(next.Anchors, func(a list.Anchor) bool { return a.ID == "market-300" })
	next.Anchors[last].StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	if err := c.Publish(t.Context(), next); err != nil {
		t.Fatal(err)
	}

	openScreen(p, "changes")
	refreshUntilText(p, ".history tr.no", "第300区")
	p.WaitForText(".omitted", "常规变更")

	const newest = ".history > li:first-child "
	openScreen(p, "member="+string(sichuan))
	p.WaitForText(newest+"tr.no:nth-child(1)", "加密密钥")
	p.WaitForText(newest+"tr.no:nth-child(2)", "第300区")
	p.WaitForText(newest+"tr:nth-child(3):not(.no)", "出生医学证明")
	p.WaitFor(`!audit.find(".history", "SM3") && !audit.find(".history", "第299区") && !audit.find(".omitted", "")`)
	p.AssertScreenAccessibleAndErrorFree("country-history")

	p.Press("English")
	p.WaitForText(newest+"tr:nth-child(3)", "Birth certificate")
	p.Press("Digests, keys, peers")
	p.WaitForText(newest+"details", "SM3")
	p.AssertScreenAccessibleAndErrorFree("country-history-en")

	p.Press("Other authorities")
	p.WaitFor(`document.querySelector(".history").innerText.match(/第\d+区/g).length === 301`)
}

// The other members refuse Shanghai's heads, which now go stale within seconds.
func (c *country) testMissingData(t *testing.T, p *browsertest.Page) {
	c.NextNational(func(l *national.List) {
		memberEntry(l, shanghai).Clocks = &national.Clocks{HeadInterval: 1, MaxHeadAge: 8, Grace: 86400}
	})
	c.publishNational(t, guangdong)
	c.RefuseHeads(trust.Refuse(trust.Malformed, "the test refuses every head"))
	defer c.RefuseHeads(nil)

	refreshUntilText(p, ".todo", "收不到部分成员的数据")
	p.WaitForText(`.members [data-h="数据接收"]`, "缺上海")
	p.WaitForText(".tile", "接收不全")
	p.AssertScreenAccessibleAndErrorFree("country-missing")

	p.Press("English")
	p.WaitForText(`.members [data-h="Receives"]`, "lacks Shanghai")
	p.AssertScreenAccessibleAndErrorFree("country-missing-en")

	p.Press("data gaps")
	p.WaitForText(".pairs", "lacks Shanghai (reported by the member")
	p.AssertScreenAccessibleAndErrorFree("country-missing-member-en")
}

func (c *country) testFork(t *testing.T, p *browsertest.Page) {
	rival := c.ConflictingNational(func(l *national.List) { l.Operator = "somebody else" })
	if _, err := c.node.Client.PublishNationalList(t.Context(), rival.Raw); err != nil {
		t.Log(err)
	}

	refreshUntilText(p, ".pairs", "第 7 号，尚未解决")
	p.WaitFor(`document.querySelector(".state .status-icon.no")`)
	p.WaitForText(".todo li:first-child", "分叉")
	p.AssertScreenAccessibleAndErrorFree("country-fork")
}
