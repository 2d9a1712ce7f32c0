//go:build e2e

package console_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

func postTo(n *nodetest.Node, path, kind, body string) []byte {
	response := trusttest.Must(http.Post(n.Client.BaseURL()+path, kind, strings.NewReader(body)))
	defer response.Body.Close()
	return trusttest.Must(io.ReadAll(response.Body))
}

// TestReceiptsOnTheCheckPage checks in 浙江 what 上海 signed about a licence that has since been
// revoked.
func TestReceiptsOnTheCheckPage(t *testing.T) {
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}}},
		{Province: "330000"},
	}})
	signer := f.Clusters[0].Nodes[0]
	here := f.Clusters[1].Nodes[0]
	police := f.Provinces["310000"].Authorities[0]
	code, handle := police.Issue()
	p := browsertest.Open(t, browsertest.ConsoleURL(signer, ""))
	p.WaitForText("#result", "结果会显示在这里")
	pasteText(p, code)
	p.WaitForText(".verdict.ok", "打印回执")
	p.SendKeys(kb.F8)
	p.WaitForText(".receipt", "核验页")
	p.WaitFor(`document.querySelector(".receipt img").naturalWidth`)
	var paper []byte
	if !browsertest.IsRunningIn(browsertest.Firefox) { // its driver takes no picture of one element
		paper = browsertest.RunChromedp(p, chromedp.ScreenshotScale(chromedp.CSS(".receipt"), 3))
	}

	var signed api.SignedVerdict
	if err := json.Unmarshal(postTo(signer, "/v1/verify/receipt", "text/plain", code), &signed); err != nil {
		t.Fatal(err)
	}

	trusttest.Must(signer.Client.PushBatchAndWait(
		t.Context(),
		police.Token,
		police.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
	))

	genuine := []byte(signed.Envelope)
	dir := t.TempDir()
	if paper == nil {
		paper = trusttest.Must(receipt.RenderPNG(genuine))
	}

	for _, kind := range []string{"application/json", "text/plain"} {
		got := string(postTo(here, "/v1/verify", kind, signed.Envelope))
		if !strings.HasPrefix(got, `{"result":"not-read","reasons":[{"code":"is-a-receipt"`) {
			t.Errorf("verifying a receipt as %s = %.200s, want not-read", kind, got)
		}
	}

	p.Navigate(browsertest.ConsoleURL(here, ""))
	p.WaitForText("#result", "结果会显示在这里")
	waitForOutcome := func(outcome receipt.Outcome, text, state string) {
		t.Helper()
		p.WaitForText(".past."+string(outcome), text)
		p.WaitFor(`!document.querySelector("#result .ok, #result .verdict")`)
		p.AssertScreenAccessibleAndErrorFree("receipt-check-" + state)
		p.SendKeys(kb.Escape)
		p.WaitForText("#result", "结果会显示在这里")
	}

	p.Upload("#files", writeFile(t, dir, "receipt.json", genuine))
	waitForOutcome(receipt.Confirmed, "给出的结果是“有效”", "file")
	p.Upload("#photo", writeFile(t, dir, "paper.png", paper))
	waitForOutcome(receipt.Confirmed, "不说明证照现在是否有效", "photo")
	scanWithKeyboard(p, receipt.QRText(genuine), strings.ToLower)
	waitForOutcome(receipt.Confirmed, "回执属实", "scan")
	pasteText(p, receipt.QRText(genuine)[:300])
	waitForOutcome(receipt.NotRead, "请再扫一次", "half")

	envelope := trusttest.Must(dsse.Parse(genuine, len(genuine)))
	envelope.Payload = bytes.Replace(envelope.Payload, []byte(`"validAt":"2`), []byte(`"validAt":"3`), 1)
	pasteText(p, receipt.QRText(trusttest.Must(envelope.Marshal())))
	waitForOutcome(receipt.Refused, "不属实", "altered")

	next := f.NextNational(func(l *national.List) {
		l.Provinces[0].RetiredHeadKeys = []national.RetiredKey{{
			Key:   l.Provinces[0].HeadKeys[0].Key,
			Until: l.Provinces[0].Since,
		}}
		l.Provinces[0].HeadKeys = []national.Key{
			trusttest.Must(national.NewKey(trusttest.NewKey(), national.RoleHead, "310000")),
		}
	})

	got := postTo(here, "/v1/national-list", "application/json", string(next.Raw))
	if bytes.Contains(got, []byte(`"title"`)) {
		t.Fatalf("publishing the national list: %s", got)
	}

	pasteText(p, receipt.QRText(genuine))
	waitForOutcome(receipt.Indeterminate, "不能排除冒用", "retired")
}
