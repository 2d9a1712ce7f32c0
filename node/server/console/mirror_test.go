//go:build e2e

package console_test

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// On a mirror the check page gives verdicts, says how old the data is, and offers nothing that
// needs a node.
func TestCheckPageOnAMirror(t *testing.T) {
	c := startCounter(t)
	m := trusttest.Must(c.StartMirror("mirror", nil, c.node.URL()))
	defer m.Stop()

	if err := c.WaitForLists(t.Context(), m); err != nil {
		t.Fatal(err)
	}

	if err := nodetest.WaitForReady(t.Context(), m); err != nil {
		t.Fatal(err)
	}

	p := browsertest.Open(t, browsertest.ConsoleURL(m, ""))
	p.WaitForText(".bar .node.ok", "上海市镜像节点 数据")
	pasteText(p, c.valid)
	p.WaitForText(".verdict.ok", "上海市公安局")
	var shown string
	p.Eval(`document.body.innerText`, &shown)
	for _, offer := range []string{"打印回执", "登录", "按姓名和号码查找"} {
		if strings.Contains(shown, offer) {
			t.Errorf("the page offers %s", offer)
		}
	}

	restore := p.Intercept("*/v1/verify*", 200,
		`{"result":"indeterminate","reasons":[],"candidates":[{"served":true}]}`)
	pasteText(p, "a province's own code")
	p.WaitForText(".do", "请使用本省节点的核验页") // and not to sign in, which nobody can do here
	p.AssertScreenAccessibleAndErrorFree("code-on-a-mirror")
	restore()
	if err := c.node.Stop(); err != nil {
		t.Fatal(err)
	}

	p.WaitFor(`(await (await import("./lib/shell.js")).watchNode(), document.querySelector(".bar .node.open"))`)
	p.WaitForText(".bar .node", "与上游断开 数据")
	pasteText(p, c.revoked)
	p.WaitFor(`document.querySelector(".verdict.no")`)
}
