//go:build e2e

package console_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// countSent counts the requests that can send a code home.
const countSent = `window.sent = 0; const own = fetch; window.fetch = (path, init) => (sent += init?.body instanceof FormData, own(path, init))`

// endSession signs out without telling the page.
const endSession = `fetch("../v1/session").then((r) => r.json())
	.then(({ user }) =>
		fetch("../v1/session/end", { method: "POST", headers: { "Hutong-Session": user.id } })).then((r) => r.status)`

// waitForFormOnScreen requires that the sign-in form needs no scrolling on a laptop.
func waitForFormOnScreen(p *browsertest.Page) {
	p.Resize(browsertest.Laptop)
	p.WaitFor(`scrollY === 0 && document.querySelector(".sign-in form").getBoundingClientRect().bottom <= innerHeight`)
	p.Resize(browsertest.Desktop)
}

// releasePhotos makes a home release the photo with its app's code. It puts a proxy before the
// resolver, which exchanges the photo for the replacement once that is set.
func releasePhotos(t *testing.T, replacement *atomic.Pointer[string]) func(*config.Config) {
	field := regexp.MustCompile(`"holderPhoto":"[^"]*"`)
	replace := func(r *http.Response) error {
		defer r.Body.Close()

		body, err := io.ReadAll(r.Body)
		if photo := replacement.Load(); photo != nil {
			body = field.ReplaceAllLiteral(body, []byte(`"holderPhoto":"`+*photo+`"`))
		}

		r.Header.Del("Content-Length")
		r.Body = io.NopCloser(bytes.NewReader(body))
		return err
	}

	return func(c *config.Config) {
		c.Services.Codes = []config.CodeDisclosurePolicy{{Pattern: "app", Fields: []string{"holderPhoto"}}}

		i := slices.IndexFunc(c.Stores, func(s config.Store) bool { return len(s.Patterns) > 0 })
		proxy := httputil.NewSingleHostReverseProxy(trusttest.Must(url.Parse(c.Stores[i].Address)))
		proxy.ModifyResponse = replace
		server := httptest.NewServer(proxy)
		t.Cleanup(server.Close)
		c.Stores[i].Address = server.URL
	}
}

// A live code goes to its home province only after the clerk has signed in, and the page keeps no trace.
func TestAProvincesOwnCode(t *testing.T) {
	const (
		photoShown = `document.querySelector(".shown img")?.naturalWidth === 240`
		noPhoto    = `!document.querySelector(".shown img")`
	)

	var replacement atomic.Pointer[string]
	f := browsertest.StartFederation(t, nodetest.Plan{
		EnableQueries: true,
		Clusters: []nodetest.ClusterPlan{
			{Province: "310000"},
			{Province: "330000", LiveCodes: true},
			{Province: "440000", StoreDialect: "gbt36906", LiveCodes: true, Configure: releasePhotos(t, &replacement)},
		},
	})
	v := &visit{T: t, counterNode: f.Clusters[0].Nodes[0], store: f.Stores["440000"]}
	v.assertNoError(f.WaitForLists(t.Context(), v.counterNode))
	id, _, err := v.store.Issue(citizen, citizenNumber)
	v.assertNoError(err)
	p := browsertest.Open(t, browsertest.ConsoleURL(v.counterNode, ""), browsertest.PreloadScript(countSent))
	waitForResultAndSentCount := func(text, state string, sent int) {
		t.Helper()
		p.WaitForText("#result", text)
		p.WaitFor(fmt.Sprint("sent === ", sent))
		p.AssertScreenAccessibleAndErrorFree("code-" + state)
	}

	code := trusttest.Must(v.store.NewLiveCode(nodetest.CodePatterns("440000")[0], id))
	pasteText(p, code)
	waitForResultAndSentCount("用办事单位的账号登录", "signed-out", 0)
	if text := p.Text("#result"); strings.Contains(text, "联网") || strings.Contains(text, "实体") {
		t.Errorf("the result is %q, want no advice to go online or to ask for paper", text)
	}

	waitForFormOnScreen(p)
	p.Press("English")
	p.WaitForText("#result", "The result will appear here")
	pasteText(p, code)
	waitForResultAndSentCount("Sign in with your office", "signed-out-en", 0)
	waitForFormOnScreen(p)
	p.Press("中文")
	p.WaitForText("#result", "结果会显示在这里")

	// The next person's scan lands in the token's field, so the sign-in must not bring up the first
	// person's result.
	token := f.Requesters["310000"].Token
	pasteText(p, code)
	p.Fill("#signin-token", code)
	p.SignIn(token)
	p.WaitForText("#result", "结果会显示在这里")
	p.WaitFor(`sent === 0`)
	p.Eval(endSession, nil)

	// The same if the scan is appended to a token, and so only looks like a wrong one.
	pasteText(p, code)
	p.Fill("#signin-token", token)
	p.SendKeys("12345" + kb.Enter)
	p.WaitForText("#result", "令牌有误")
	p.SignIn(token)
	p.WaitForText("#result", "结果会显示在这里")
	p.WaitFor(`sent === 0`)
	p.Eval(endSession, nil)

	pasteText(p, code)
	p.SignIn(token)
	waitForResultAndSentCount("所示证照目前有效", "valid", 1)
	if text := p.Text("#result"); !strings.Contains(text, "示**") || strings.Contains(text, citizen) {
		t.Errorf("the result is %q, want the masked name", text)
	}

	p.WaitFor(photoShown)
	p.Press("打印回执")
	waitForResultAndSentCount("答复编号", "receipt", 1)
	p.WaitFor(noPhoto)
	p.SendKeys(kb.Escape)
	p.WaitFor(photoShown)
	p.SendKeys(kb.Escape)
	p.WaitFor(noPhoto)
	p.WaitFor(`!JSON.stringify([{ ...localStorage }, { ...sessionStorage }]).includes("iVBOR")`) // a PNG in base64

	pasteText(p, code)
	waitForResultAndSentCount("此码已经用过", "used", 2)

	pasteText(p, trusttest.Must(v.store.NewLiveCode(nodetest.CodePatterns("440000")[1], id)))
	waitForResultAndSentCount("未发往任何省份", "ambiguous", 2)
	p.Eval(endSession, nil)
	p.Press("广东")
	waitForResultAndSentCount("用办事单位的账号登录", "session-ended", 3)
	p.SignIn(token)
	waitForResultAndSentCount("所示证照目前有效", "chosen", 4)
	p.WaitFor(fmt.Sprintf(
		`!(JSON.stringify([{ ...localStorage }, { ...sessionStorage }]) + document.body.innerHTML).includes(%q)`, code))
	p.WaitFor(noPhoto) // this pattern releases none

	// Neither a photo of 3 MB nor an unreadable one changes the result.
	for i, photo := range []string{strings.Repeat("/9j/", 1<<20), "?"} {
		replacement.Store(&photo)
		p.SendKeys(kb.Escape)
		pasteText(p, trusttest.Must(v.store.NewLiveCode(nodetest.CodePatterns("440000")[0], id)))
		waitForResultAndSentCount("请用身份证件核对本人", "photo-omitted", 5+i)
		p.WaitForText("#result", "所示证照目前有效")
		p.WaitFor(noPhoto)
	}
}
