//go:build e2e

package console_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	holderName     = "张某某"
	nameWithMarkup = "<img src=x><b>住房保障局</b>"
)

// A counter is a real node, and codes that get each kind of verdict from it.
type counter struct {
	*nodetest.Federation
	node                                          *nodetest.Node
	valid, revoked, indeterminate, warned, forged string
}

func startCounter(t testing.TB) *counter {
	types := []string{"licence"}
	f := browsertest.StartFederation(t, nodetest.Plan{
		Clusters: []nodetest.ClusterPlan{{
			Province:    "310000",
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: types}},
		}},
	})
	c := &counter{Federation: f, node: f.Nodes()[0]}
	province := f.Provinces["310000"]
	f.NextNational(func(l *national.List) {
		l.Provinces[0].NameZH = "上海市"
		l.Provinces[0].NameEN = "Shanghai"
	})

	if err := f.PublishNational(t.Context()); err != nil {
		t.Fatal(err)
	}

	police := province.Authorities[0]
	housing := province.AddAuthority(trusttest.AuthorityConfig{ID: "housing", Types: types})
	draft := province.DraftList()
	for i := range draft.Anchors {
		switch a := &draft.Anchors[i]; a.ID {
		case police.ID:
			a.Name = "上海市公安局"
			a.Formats = append(a.Formats, "PDF")
		case housing.ID:
			a.Name = nameWithMarkup
			a.StatusCoverage.Kind = list.CoverageNone
			a.StatusCoverage.Since = 0
		}
	}

	if err := f.Publish(t.Context(), draft); err != nil {
		t.Fatal(err)
	}

	claims := func(a *trusttest.Authority) qrcode.Claims {
		claims := a.Claims()
		claims.Fields = []credential.Claim{
			{Name: "证照名称", Value: "机动车驾驶证"},
			{Name: "持证主体", Value: holderName},
			{Name: "准驾车型", Value: "C1"},
		}
		return claims
	}

	withStatus := func(status statuslog.Status) string {
		claims := claims(police)
		trusttest.Must(c.node.Client.PushBatch(
			t.Context(),
			police.Token,
			police.NextBatch(trusttest.Event(claims.Handle, status)),
		))
		return police.Encode(claims)
	}

	for !strings.Contains(c.valid, "  ") { // the page must not join spaces
		c.valid = police.Encode(claims(police))
	}

	c.revoked = withStatus(statuslog.StatusRevoked)
	c.indeterminate = withStatus(statuslog.StatusOther)
	c.warned = housing.Encode(claims(housing))
	c.forged = trusttest.Must(qrcode.Encode(claims(police), trusttest.NewKey(), nil))
	if err := f.WaitForLists(t.Context(), c.node); err != nil {
		t.Fatal(err)
	}

	return c
}

// fakeTimersScript makes timers fire only when the test calls elapse(ms). Between hold() and release()
// it delays the node's real responses to verifications, and the uploads of files.
const fakeTimersScript = `{
	let now = 0, ids = 0, gate;
	const timers = new Map(), realFetch = fetch;
	window.setTimeout = (run, ms) => (timers.set(++ids, { run, at: now + ms }), ids);
	window.clearTimeout = (id) => timers.delete(id);
	window.elapse = (ms) => {
		now += ms;
		for (const [id, timer] of timers) if (timer.at <= now) timers.delete(id), timer.run();
	};
	window.hold = () => void (gate = new Promise((resolve) => (window.release = resolve)));
	window.pass = () => (gate = null);
	window.fetch = async (path, init) =>
		(await Promise.all([realFetch(path, init), path.startsWith("../v1/verify") && gate]))[0];
	const realSend = XMLHttpRequest.prototype.send;
	XMLHttpRequest.prototype.send = function (body) { Promise.resolve(gate).then(() => realSend.call(this, body)); };
	const realURL = URL.createObjectURL;
	URL.createObjectURL = (blob) => realURL((window.lastBlob = blob));
	HTMLAnchorElement.prototype.click = () => {}; // saves no downloads
}`

// noonScript returns a script that sets the page's clock to noon in Beijing, so that its count of
// today's checks stays within one day.
func noonScript() string {
	shift := time.Until(time.Now().Truncate(24 * time.Hour).Add(4 * time.Hour))
	return fmt.Sprintf(`{ const real = Date.now; Date.now = () => real() + %d; }`, shift.Milliseconds())
}

func pasteText(p *browsertest.Page, text string) {
	p.Eval(fmt.Sprintf(`{
		const clipboardData = new DataTransfer();
		clipboardData.setData("text", %q);
		document.activeElement.dispatchEvent(Object.assign(new Event("paste", { bubbles: true }), { clipboardData }));
	}`, text), nil)
}

// scanWithKeyboard presses the keys of a US keyboard that produce text. key maps each character to what
// the operating system reports.
func scanWithKeyboard(p *browsertest.Page, text string, key func(string) string) {
	codes := map[rune]string{
		' ': "Space", '$': "Digit4", '%': "Digit5", '*': "Digit8", '+': "Equal", '-': "Minus", '.': "Period",
		'/': "Slash", ':': "Semicolon",
	}
	for _, c := range text {
		code := codes[c]
		letter := c >= 'A'
		if letter {
			code = "Key" + string(c)
		} else if code == "" {
			code = "Digit" + string(c)
		}

		event := input.DispatchKeyEventParams{Type: kb.KeyRawDown, Code: code, Key: key(string(c))}
		if letter || strings.ContainsRune("$%*+:", c) {
			event.Modifiers = int64(kb.ModifierShift)
		}

		p.Run(browsertest.Command(input.DispatchKeyEvent, event))
	}
}

func writeFile(t testing.TB, dir, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}

	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}

	return path
}
