//go:build e2e

package console_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

func TestMain(m *testing.M) { browsertest.Main(m) }

func TestShell(t *testing.T) {
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "440000"}}})
	p := browsertest.Open(t, "http://"+f.Nodes()[0].APIAddress()) // the root leads to the console
	p.WaitForText(".node.ok", "节点")
	p.Press("大字版")
	p.Press("English")
	p.WaitForText(".large .bar", "Normal text")
	p.AssertScreenAccessibleAndErrorFree("shell-large-en")
}

func TestBeijingTimeInAnotherZone(t *testing.T) {
	browsertest.SkipUnlessSupported(t, "another time zone", browsertest.Chromium)
	server := httptest.NewServer(console.New())
	t.Cleanup(server.Close)
	zone := emulation.SetTimezoneOverrideParams{TimezoneID: "America/New_York"}
	p := browsertest.Open(t, server.URL+"/console/forbidden.html",
		browsertest.Command(emulation.SetTimezoneOverride, zone))

	var got string
	p.Eval(`(async () => {
		const { formatDayAndTime, parseBeijingTime } = await import("/console/lib/text.js");
		const time = parseBeijingTime("2025-01-01 00:30");
		return time + " " + formatDayAndTime(time);
	})()`, &got)

	if want := "2024-12-31T16:30:00Z 2025年1月1日 00:30（北京时间）"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestAuditFindsFaults puts one fault of each kind into a page.
func TestAuditFindsFaults(t *testing.T) {
	server := httptest.NewServer(console.New())
	t.Cleanup(server.Close)
	p := browsertest.Open(t, server.URL+"/console/forbidden.html")
	p.AssertScreenAccessibleAndErrorFree("forbidden")
	p.Eval(`import("/console/lib/dom.js").then(({ h }) => new Promise((resolve) => {
		addEventListener("securitypolicyviolation", () => resolve());
		const pale = h("p", "pale");
		pale.style.color = "#777"; // 4.48 on white
		document.body.append(pale, h("p", "w".repeat(500)), h("input"), h("p", { onclick() {} }, "click"),
			h("p", "NaN"),
			h("button", { tabindex: -1 }, "skipped"), h("p", { style: "color: red" }));
	}))`, nil)
	got := strings.Join(p.Problems(), "\n")
	for _, want := range []string{
		"contrast 4.48", "overflow", "no label", "mouse only", "missing value", "no keyboard", "policy",
	} {
		if !strings.Contains(got, want) && (want != "no keyboard" || !browsertest.IsRunningIn(browsertest.Firefox)) {
			t.Errorf("Problems() = %q, want %q among them", got, want)
		}
	}
}
