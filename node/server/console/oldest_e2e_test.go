//go:build e2e

package console_test

import (
	"io/fs"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestTooOld takes away a function that came with Chromium 86. The page's modules then fail, as
// they do in Chromium 85.
func TestTooOld(t *testing.T) {
	server := httptest.NewServer(console.New())
	t.Cleanup(server.Close)
	p := browsertest.Open(t, "about:blank", browsertest.PreloadScript(`delete Element.prototype.replaceChildren;
		for (const type of ["error", "unhandledrejection"])
			addEventListener(type, (event) => event.preventDefault());`))
	for _, page := range trusttest.Must(fs.Glob(os.DirFS("static"), "*.html")) {
		if page == "forbidden.html" { // has no script
			continue
		}

		p.Navigate(server.URL + console.Path + page)
		p.WaitForText("h1", "浏览器版本过低")
		if text := p.Text("body"); !strings.Contains(text, "too old") || strings.Contains(text, "节点") {
			t.Errorf("%s shows %q, want both languages and nothing about the node", page, text)
		}
	}

	p.AssertScreenAccessibleAndErrorFree("too-old")
}
