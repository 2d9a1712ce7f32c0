// Package browsertest drives the web console in a real browser against real nodes. Government
// offices run old browsers, so the same tests run in today's Chromium, Chromium 87 and Firefox,
// chosen by the flag -browser.
//
// Page.AssertScreenAccessibleAndErrorFree checks a screen for script errors, contrast, width and
// use by keyboard; with -pictures DIR it also saves a screenshot. Callers have the build tag e2e or
// integration.
package browsertest

import (
	"context"
	"flag"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

var (
	screenshotDir = flag.String("pictures", "", "save a screenshot of each audited state in this `directory`")
	waitTimeout   = flag.Duration("wait-timeout", 45*time.Second, "limit of each wait for the browser")
)

// RemoteHost is a name that the browser resolves to 127.0.0.1 but treats as another machine, so
// plain HTTP is not a secure context.
const RemoteHost = "node.test"

var stopBrowser = func() {}

// scratchDir returns a directory that lasts until Main returns.
var scratchDir = sync.OnceValue(func() string { return trusttest.Must(os.MkdirTemp("", "browsertest")) })

// Main runs the tests, stops the browser and exits. TestMain must call it.
func Main(m *testing.M) {
	code := m.Run()
	StopBrowser()
	os.Exit(code)
}

// StopBrowser stops the browser for good. A package with only one browser test calls it instead of Main.
func StopBrowser() {
	stopBrowser()
	_ = os.RemoveAll(scratchDir())
}

// RequireBrowser calls tier.RequireTool for the chosen browser.
func RequireBrowser(t testing.TB) {
	t.Helper()
	switch Browser(*browserFlag) {
	case Chromium:
		tier.RequireTool(t, "chromium")
	case Chromium87:
		tier.RequireTool(t, "/usr/lib/python3/dist-packages/PyQt5/QtWebEngineWidgets.abi3.so")
	case Firefox:
		tier.RequireTool(t, "firefox-esr")
	}
}

// StartFederation calls RequireBrowser, starts a federation in this process, and waits until every node has every
// trust list. It sets plan.Sockets. The nodes stop when the test ends.
func StartFederation(t testing.TB, plan nodetest.Plan) *nodetest.Federation {
	t.Helper()
	RequireBrowser(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	plan.UseSockets = true
	return nodetest.StartReady(t, ctx, plan)
}

// ConsoleURL returns the plain HTTP address of a console page at n. The empty name stands for the check page.
func ConsoleURL(n *nodetest.Node, page string) string {
	return "http://" + n.APIAddress() + "/console/" + page
}
