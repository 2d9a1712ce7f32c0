//go:build e2e && !verifier

package console_test

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

func TestPatrolWithoutVerifier(t *testing.T) {
	browsertest.Require(t)
	t.Setenv(console.BuilderPortEnvVar, "")
	f := browsertest.Start(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "310000"}}})
	p := browsertest.Open(t, browsertest.URL(f.Nodes()[0], ""))
	p.WaitText(".log", "设置与帮助")
	if strings.Contains(p.Text("body"), "离线核验") {
		t.Error("the check page offers the offline page")
	}

	p.Navigate(browsertest.URL(f.Nodes()[0], "patrol.html"))
	p.WaitText("#result", "不含离线核验程序")
	if text := p.Text("body"); strings.Contains(text, generateCommand) || !strings.Contains(text, "请使用核验页") {
		t.Errorf("the offline page says %q, want advice for a clerk and no commands", text)
	}

	p.Audit("patrol-no-verifier")
}
