//go:build e2e

package console_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
)

// A pageLoad is what the browser measured while it loaded the check page.
type pageLoad struct {
	// bytes of all files below /console/, without headers: browsers count those differently
	Transferred, Decoded float64
	// from the start of navigation until the page is painted and takes scans
	Milliseconds float64
}

// loadCheckPage loads the page with an empty cache.
func loadCheckPage(p *browsertest.Page, url string) (load pageLoad) {
	p.Run(browsertest.Command(network.ClearBrowserCache, cdp.Empty{}))
	p.Navigate(url)
	p.WaitFor(`performance.getEntriesByName("first-contentful-paint").length`)
	p.Eval(`{
		const files = performance.getEntries().filter((e) => e.name.includes("/console/"));
		const sum = (key) => files.reduce((n, e) => n + e[key], 0);
		const at = (name) => performance.getEntriesByName(name)[0].startTime;
		({ Transferred: sum("encodedBodySize"), Decoded: sum("decodedBodySize"),
			Milliseconds: Math.max(at("ready"), at("first-contentful-paint")) });
	}`, &load)
	return load
}

// scanTimer sets window.latency to the milliseconds from the last key event until the frame with a
// valid result has been drawn.
const scanTimer = `{
	let last;
	addEventListener("keydown", (event) => { last = event.timeStamp; if (event.key !== "Enter")
		window.latency = 0; }, true);
	new MutationObserver(() => {
		if (document.querySelector(".verdict.ok"))
			requestAnimationFrame(() => setTimeout(() => (window.latency = performance.now() - last)));
	}).observe(document.querySelector("#result"), { childList: true });
}`

func reportTimes(b *testing.B, milliseconds []float64) {
	slices.Sort(milliseconds)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(milliseconds[len(milliseconds)/2], "median-ms")
	b.ReportMetric(milliseconds[len(milliseconds)-1], "max-ms")
}

// BenchmarkCheck measures the check page against a real node on loopback. The goals are 200 ms
// until the page takes scans, and 100 ms from the last key until the result is drawn.
//
//	go test -tags e2e ./node/server/console -run '^$' -bench Check -benchtime 11x
func BenchmarkCheck(b *testing.B) {
	c := startCounter(b)
	url := browsertest.ConsoleURL(c.node, "")
	b.Run("load", func(b *testing.B) {
		p := browsertest.Open(b, url)
		var times []float64
		var load pageLoad
		for b.Loop() {
			load = loadCheckPage(p, url)
			times = append(times, load.Milliseconds)
		}

		reportTimes(b, times)
		b.ReportMetric(load.Transferred, "transferred-B")
		b.ReportMetric(load.Decoded, "decoded-B")
	})

	for _, scanner := range []struct{ name, suffix string }{{"scan", kb.Enter}, {"scan-without-enter", ""}} {
		b.Run(scanner.name, func(b *testing.B) {
			p := browsertest.Open(b, url)
			p.Eval(scanTimer, nil)
			var times []float64
			for b.Loop() {
				scanWithKeyboard(p, c.valid, strings.ToUpper)
				p.SendKeys(scanner.suffix)
				p.WaitFor("latency")
				var ms float64
				p.Eval("latency", &ms)
				times = append(times, ms)
			}

			reportTimes(b, times)
			b.ReportMetric(float64(len(c.valid)), "characters")
		})
	}
}
