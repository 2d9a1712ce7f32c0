//go:build e2e

package demo

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
)

// A visitor plays the phone's scenes in one tab and one language, without typing anything.
type visitor struct {
	*browsertest.Page
	t        *testing.T
	demo     ConsoleLine
	language string
}

func (v visitor) translate(zh, en string) string {
	if v.language == "en" {
		return en
	}

	return zh
}

func (v visitor) openScene(zh, en string) {
	v.Navigate(v.demo.Phone + "?lang=" + v.language)
	v.WaitForText("#licences [aria-pressed=true]", v.translate(identityCardTitle, "Identity card"))
	v.Press(v.translate(zh, en))
}

func (v visitor) checkScreen(name string) {
	v.AssertScreenAccessibleAndErrorFree("demo-" + name + "-" + v.language)
}

// checkInAtHotel scans a code, the same code again and a new code, and then requests a copy. The
// README has the picture of the first screen.
func (v visitor) checkInAtHotel() {
	const showsPhoto = `document.querySelector(".verdict.ok") && document.querySelector("#result img")?.naturalWidth`
	v.openScene("入住酒店", "Check in at a hotel")
	v.WaitFor(showsPhoto)
	v.checkScreen("hotel")

	v.Press(v.translate("重扫用过的码", "Scan the used code again"))
	v.WaitFor(`document.querySelector(".verdict.open")`)
	v.checkScreen("hotel-used")
	v.Press(v.translate("扫描新码", "Scan a new code"))
	v.WaitFor(showsPhoto)

	v.Press(v.translate("调取加注件", "Get a copy"))
	v.WaitForText(".asked", hotelName)
	v.Press(v.translate("同意", "Agree"))
	v.WaitFor(`document.querySelector(".follow-up .ok")`)
	v.checkScreen("hotel-copy")
}

// applyOnline attaches the card, and then refuses a second request. It verifies the downloaded copy
// without signing in.
func (v visitor) applyOnline() {
	attach := v.translate("添加我的身份证", "Attach my identity card")
	v.openScene("网上办事", "Apply online")
	v.Press(attach)
	purpose := v.translate(portalPurpose, "residence permit")
	for _, text := range []string{serviceHallName, v.translate(identityCardTitle, "Identity card"), purpose} {
		v.WaitForText(".asked", text)
	}

	v.checkScreen("portal-asked")
	v.Navigate(v.demo.Phone + "portal.html") // the request survives a reload
	v.Press(v.translate("同意", "Agree"))
	v.WaitForText("#attachment", "identity-card.pdf")
	v.checkScreen("portal-attached")
	file := v.downloadAttachment()

	v.Press(attach)
	v.Press(v.translate("拒绝", "Refuse"))
	v.WaitForText("#attachment", v.translate("未添加任何附件。您已拒绝", "Nothing was attached. You refused"))
	v.WaitFor(`!document.querySelector("#attachment button")`)
	v.checkScreen("portal-refused")

	v.Navigate(v.demo.URL)
	v.Upload("#files", file)
	v.WaitFor(`document.querySelector(".verdict.ok")`)
}

func (v visitor) downloadAttachment() (path string) {
	v.Eval(`{
		const create = URL.createObjectURL;
		URL.createObjectURL = (blob) => create(blob.type === "application/pdf" ? (window.saved = blob) : blob);
		HTMLAnchorElement.prototype.click = () => {};
	}; 0`, nil)
	v.Press(v.translate("下载 PDF", "Download the PDF"))
	var file struct{ Content []byte }
	v.Eval(`saved.arrayBuffer().then((buffer) =>
		({ Content: btoa(Array.from(new Uint8Array(buffer), (b) => String.fromCharCode(b)).join("")) }))`, &file)
	path = filepath.Join(v.t.TempDir(), "card.pdf")
	if err := os.WriteFile(path, file.Content, 0o600); err != nil {
		v.t.Fatal(err)
	}

	return path
}

// seeWhoChecked expects the usage records of the other two scenes, and then a warning about lost records.
func (v visitor) seeWhoChecked() {
	v.openScene("谁查验过", "Who checked")
	for _, text := range []string{
		hotelName, v.translate("酒店入住登记", "Hotel check-in"),
		serviceHallName, v.translate(portalPurpose, "residence permit"),
		v.translate("匿名查验", "Anonymous check"),
	} {
		v.WaitForText("#uses", text)
	}

	v.checkScreen("uses")

	const incompletePage = `{"uses": [], "missing": ["node-2"],
		"gaps": [{"from": "2026-01-01T00:00:00Z", "until": "2026-01-01T01:00:00Z", "cause": "crash"}]}`
	defer v.Intercept("*/uses/*", http.StatusOK, incompletePage)()

	v.WaitForText("#uses", v.translate("暂无记录", "no records yet"))
	v.WaitForText("#uses", v.translate("记录可能缺失", "Records may be missing"))
	v.WaitForText("#uses", v.translate("记录可能不全", "may be incomplete"))
}
