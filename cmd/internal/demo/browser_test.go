//go:build e2e

package demo

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) { browsertest.Main(m) }

// startDemo runs the demo until the test ends, and returns its last line.
func startDemo(t *testing.T) (c ConsoleLine) {
	browsertest.RequireBrowser(t)
	lines, out := io.Pipe()
	ctx, stop := context.WithCancel(t.Context())
	o := Options{Binary: tier.HutongBinary(t), Format: FormatJSON, Serve: true, Out: i18n.EN.NewPrinter(out)}
	done := make(chan error, 1)
	go func() {
		done <- Run(ctx, o)
		out.Close()
	}()

	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})

	for s := bufio.NewScanner(lines); s.Scan(); {
		var line struct{ URL, Phone, Documents, Tokens string }
		if json.Unmarshal(s.Bytes(), &line) == nil && line.Phone != "" {
			return ConsoleLine{URL: line.URL, Phone: line.Phone, Documents: line.Documents, Tokens: line.Tokens}
		}
	}

	t.Fatal("the demo ended early")
	return c
}

// A visitor plays the phone's scenes in both languages, and a clerk in a second browser checks the
// samples. At the end, the phone must report a failing server. The "demo-…"
// strings name screenshots, and "A … B" gives a licence's first and last field labels.
func TestFirstMinute(t *testing.T) {
	c := startDemo(t)
	phone := browsertest.Open(t, c.Phone)
	phone.WaitFor(`document.querySelector("#picture")?.naturalWidth`)
	phone.AssertScreenAccessibleAndErrorFree("demo-phone")

	for _, language := range []string{"en", "zh"} {
		v := visitor{Page: phone, t: t, demo: c, language: language}
		v.checkInAtHotel()
		v.applyOnline()
		v.seeWhoChecked()
	}

	phone.Navigate(c.Phone)
	token := strings.TrimSpace(string(must(os.ReadFile(filepath.Join(c.Tokens, "requester.token")))))
	counter := browsertest.Open(t, c.URL+"signin.html")
	counter.SignIn(token)

	// These come first, so that the rest shows the clerk's session and the samples to be unaffected.
	assertRevocationReachesZhejiang(counter, c)
	assertOperatorAndCoordinatorPagesOpen(counter, c)
	assertOnlyDemoPageGetsSession(t, c)

	assertLicenceIsShown(t, counter, c, "demo-licence", "持证人 … 证照标识")
	assertPhoneCodesAreValid(t, phone, counter, c)
	assertSamplesGetPromisedVerdicts(t, counter, c)
	assertCopyNeedsHoldersConsent(t, phone, counter, c)

	counter.Press("English")
	counter.WaitFor(`document.documentElement.lang === "en"`)
	assertLicenceIsShown(t, counter, c, "demo-licence-en", "Holder … Identifier")
	phone.Navigate(newStory(Options{Out: i18n.EN.NewPrinter(io.Discard)}).withLanguage(c.Phone))
	phone.WaitForText(".scenes", "Who checked")
	phone.Press("Sample files")
	phone.WaitFor(`location.search === "" && document.querySelector("#counter").search === "?lang=en"`)
	phone.AssertScreenAccessibleAndErrorFree("demo-phone-english")
	defer phone.Intercept("*/requests", http.StatusBadGateway, "{}")()

	phone.WaitForText("#problem", "The demo is not responding")
	phone.AssertScreenAccessibleAndErrorFree("demo-phone-unanswered")
}

// followLink follows a link of the phone's page, in the same tab.
func followLink(p *browsertest.Page, phone, link string) {
	p.Navigate(phone)
	p.Eval(`document.querySelectorAll("a").forEach((a) => a.removeAttribute("target"))`, nil)
	p.Press(link)
}

// assertRevocationReachesZhejiang revokes one licence in each language, and checks it in 浙江 before and afterwards.
func assertRevocationReachesZhejiang(p *browsertest.Page, c ConsoleLine) {
	for _, language := range []string{"en", "zh"} {
		text := func(zh, en string) string {
			if language == "en" {
				return en
			}

			return zh
		}

		checkInZhejiang := func() {
			p.Press(text("到浙江核验", "Check it in Zhejiang"))
			p.WaitForText(".node", text("浙江", "Zhejiang"))
		}

		followLink(p, c.Phone+"?lang="+language, text("吊销一份证照", "Revoke a licence"))
		p.WaitForText(".viewer", holderName)
		p.AssertScreenAccessibleAndErrorFree("demo-authority-" + language)
		checkInZhejiang()
		p.WaitFor(`document.querySelector(".verdict.ok")`)

		p.Press(text("回到签发机关", "Back to the authority"))
		p.Press(text("吊销、注销或撤销", "Revoke, cancel or rescind"))
		p.WaitFor(`audit.focus("#confirm", "")`)
		p.SendKeys(" ")
		p.Press(text("向全国发布", "Publish nationwide"))
		p.WaitForText("h1", text("全国已吊销", "Revoked nationwide"))
		checkInZhejiang()
		p.WaitForText(".verdict.no", text("吊销", "revoked"))
		p.AssertScreenAccessibleAndErrorFree("demo-refused-" + language)

		if language == "en" { // the next round must not find this revoked licence
			p.Press("Back to the start")
			p.WaitFor(`document.querySelector("#revoke")`)
		}
	}

	p.Press("换一份新证照")
	p.WaitForText("#main", "吊销、注销或撤销")
}

func assertOperatorAndCoordinatorPagesOpen(p *browsertest.Page, c ConsoleLine) {
	followLink(p, c.Phone, "运维人员的页面")
	p.WaitForText("nav [aria-current=page]", "运行")
	p.WaitForText("#main", "广东")

	followLink(p, c.Phone, "协调方的页面")
	p.WaitForText(".tabs", "证照类型")
	p.WaitForText("#main", "浙江")
}

// assertOnlyDemoPageGetsSession checks that only the demo's own page gets a session.
func assertOnlyDemoPageGetsSession(t *testing.T, c ConsoleLine) {
	own := must(url.Parse(c.Phone)).Host
	for _, row := range []struct {
		name, base, host, site string
		status, cookies        int
	}{
		{"the demo's page", c.Phone, own, "same-origin", http.StatusSeeOther, 1},
		{"no secret path", "http://" + own + "/", own, "same-origin", http.StatusNotFound, 0},
		{"another site", c.Phone, own, "cross-site", http.StatusForbidden, 0},
		{"another port", c.Phone, own, "same-site", http.StatusForbidden, 0},
		{"DNS rebinding", c.Phone, "example.com", "same-origin", http.StatusForbidden, 0},
	} {
		request := must(http.NewRequestWithContext(t.Context(), http.MethodGet, row.base+"operator/enter", nil))
		request.Host = row.host
		request.Header.Set("Sec-Fetch-Site", row.site)
		response := must(http.DefaultTransport.RoundTrip(request))
		response.Body.Close()

		cookies := len(response.Cookies())
		if response.StatusCode != row.status || cookies != row.cookies {
			t.Errorf("%s: status %d with %d cookies, want %d with %d",
				row.name, response.StatusCode, cookies, row.status, row.cookies)
		}
	}
}

// assertLicenceIsShown shows the driving licence.
func assertLicenceIsShown(t *testing.T, counter *browsertest.Page, c ConsoleLine, state, wantLabels string) {
	uploadAtCounter(counter, c, filepath.Join(c.Documents, drivingLicenceFile))
	counter.WaitForText(".at-once", vehicleClassField)
	if strings.Contains(counter.Text("#result"), holderName) {
		t.Error("the name is shown before F2")
	}

	counter.AssertScreenAccessibleAndErrorFree(state + "-result")
	counter.SendKeys(kb.F2)
	counter.WaitForText(".viewer .signed", holderName)
	counter.WaitFor(`document.querySelector(".viewer img").naturalWidth > 0 && !document.querySelector(".viewer .notice")`)
	var labels []string
	counter.Eval(`[...document.querySelectorAll(".viewer dt")].map((dt) => dt.textContent)`, &labels)
	if ends := labels[0] + " … " + labels[len(labels)-1]; ends != wantLabels {
		t.Errorf("the fields are %q, want %s", labels, wantLabels)
	}

	counter.AssertScreenAccessibleAndErrorFree(state)
}

// assertPhoneCodesAreValid gives the counter a picture of the phone's code, and waits for the next code.
func assertPhoneCodesAreValid(t *testing.T, phone, counter *browsertest.Page, c ConsoleLine) {
	var first struct{ PNG []byte }
	phone.Eval(
		`fetch("config").then((r) => r.json()).then((c) => fetch("codes/" + c.licences[0].identifier, { method: "POST" })).then((r) => r.json())`,
		&first)
	file := filepath.Join(t.TempDir(), "code.png")
	if err := os.WriteFile(file, first.PNG, 0o600); err != nil {
		t.Fatal(err)
	}

	uploadAtCounter(counter, c, file)
	counter.WaitFor(`document.querySelector(".verdict.ok")`)

	var oldPicture string
	phone.Eval(`document.querySelector("#picture").src`, &oldPicture)
	phone.Eval(`{ const now = Date.now; Date.now = () => now() + 31000; }`, nil)
	phone.WaitFor(fmt.Sprintf(`document.querySelector("#picture").src !== %q`, oldPicture))
}

func uploadAtCounter(counter *browsertest.Page, c ConsoleLine, file string) {
	counter.Navigate(c.URL)
	counter.WaitForText(".account", "hall")
	counter.Upload("#files", file)
}

// assertSamplesGetPromisedVerdicts saves each sample from the phone's page, and compares its verdict with the one that
// the page promises.
func assertSamplesGetPromisedVerdicts(t *testing.T, counter *browsertest.Page, c ConsoleLine) {
	for _, s := range samples {
		file := filepath.Join(t.TempDir(), s.File)
		status, content := httpGet(t, c.Phone+"samples/"+s.File)
		if err := os.WriteFile(file, content, 0o600); err != nil || status != http.StatusOK {
			t.Fatalf("saving %s: status %d, %v", s.File, status, err)
		}

		uploadAtCounter(counter, c, file)
		counter.WaitFor(fmt.Sprintf(`document.querySelector(".verdict.%s")`,
			map[bool]string{true: "ok", false: "no"}[s.Valid]))
	}

	root := "http://" + must(url.Parse(c.Phone)).Host
	for _, hidden := range []string{root + "/", root + "/config", c.Phone + "samples/..%2frequester.token"} {
		if status, _ := httpGet(t, hidden); status != http.StatusNotFound {
			t.Errorf("GET %s = %d, want 404", strings.TrimPrefix(hidden, root), status)
		}
	}
}

func httpGet(t *testing.T, url string) (status int, body []byte) {
	response := must(http.DefaultClient.Do(must(http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil))))
	defer response.Body.Close()
	return response.StatusCode, must(io.ReadAll(response.Body))
}

// assertCopyNeedsHoldersConsent asks for a copy twice, from the result and with nothing typed. The holder refuses
// the first and agrees to the second.
func assertCopyNeedsHoldersConsent(t *testing.T, phone, counter *browsertest.Page, c ConsoleLine) {
	for _, step := range []struct{ button, state, atCounter string }{
		{"拒绝", "refused", "持证人未同意"},
		{"同意", "agreed", "已收到加注件"},
	} {
		uploadAtCounter(counter, c, filepath.Join(c.Documents, drivingLicenceFile))
		counter.WaitFor(`document.querySelector(".verdict.ok")`)
		counter.Press("调取加注件")
		for _, text := range []string{serviceHallName, drivingLicenceTitle, "政务服务事项办理"} {
			phone.WaitForText(".asked", text)
		}

		phone.AssertScreenAccessibleAndErrorFree("demo-phone-asked")
		phone.Press(step.button)
		counter.WaitForText(".follow-up", step.atCounter)
		counter.AssertScreenAccessibleAndErrorFree("demo-copy-" + step.state)
		phone.WaitForText(".decided", "已"+step.button)
		phone.AssertScreenAccessibleAndErrorFree("demo-phone-" + step.state)
	}
}
