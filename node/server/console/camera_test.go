//go:build e2e

package console_test

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"image/png"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// cameraScript keeps the camera's tracks, the paths and bodies of the requests below /v1/verify,
// and how many were open at once.
const cameraScript = `{
	Object.assign(window, { tracks: [], sent: [], mostOpen: 0 });
	let open = 0;
	const realFetch = fetch, devices = navigator.mediaDevices, start = devices?.getUserMedia;
	window.fetch = (path, init) => {
		if (!path.startsWith("../v1/verify")) return realFetch(path, init);
		sent.push({ path: path.slice(6).split("?")[0], body: init.body });
		mostOpen = Math.max(mostOpen, ++open);
		return realFetch(path, init).finally(() => open--);
	};
	const realOpen = XMLHttpRequest.prototype.open;
	XMLHttpRequest.prototype.open = function (method, path) {
		this.send = (body) => {
			sent.push({ path: path.slice(6).split("?")[0], body });
			XMLHttpRequest.prototype.send.call(this, body);
		};
		realOpen.call(this, method, path);
	};
	if (devices) devices.getUserMedia = (wanted) => start.call(devices, wanted)
		.then((stream) => (tracks.push(...stream.getTracks()), stream));
}`

const cameraIsOff = `tracks.length > 0 && tracks.every((track) => track.readyState === "ended")`

// drawCodes returns a gray picture with a row of codes, each side pixels wide.
func drawCodes(width, height, side int, texts ...string) *image.RGBA {
	picture := image.NewRGBA(image.Rect(0, 0, width, height))
	draw.Draw(picture, picture.Rect, image.NewUniform(color.Gray{Y: 170}), image.Point{}, draw.Src)
	for i, text := range texts {
		code := trusttest.Must(png.Decode(bytes.NewReader(trusttest.Must(qrcode.RenderPNG(text)))))
		for y := range side {
			for x := range side {
				picture.Set(100+i*(side+50)+x, 100+y, code.At(x*code.Bounds().Dx()/side, y*code.Bounds().Dy()/side))
			}
		}
	}

	return picture
}

func newCameraImage(texts ...string) image.Image { return drawCodes(1280, 720, 480, texts...) }

func TestCamera(t *testing.T) {
	c := startCounter(t)
	runWithCamera := func(name string, test func(*testing.T, *browsertest.Page)) {
		t.Run(name, func(t *testing.T) {
			p := browsertest.Open(t, browsertest.ConsoleURL(c.node, ""), browsertest.PreloadScript(cameraScript))
			p.SetCameraImage(newCameraImage())
			test(t, p)
		})
	}

	runWithCamera("a single filmed code gets a verdict and turns the camera off", c.testCameraReads)
	runWithCamera("a timeout, a lost camera, a hidden page or a server error ends filming", testCameraStops)
	runWithCamera("the page explains a refused or missing camera and the need for HTTPS", c.testCameraFails)
}

func (c *counter) testCameraReads(t *testing.T, p *browsertest.Page) {
	p.Eval(noonScript(), nil)
	p.AllowCamera()
	p.Press("摄像头扫码")
	p.WaitFor(`sent.length >= 3 && mostOpen === 1 && sent.every(({ path }) => path === "verify/frame")`)
	p.WaitForText(".log", "今天 0 次")
	browsertest.SkipUnlessSupported(t, "film a code", browsertest.Chromium, browsertest.Chromium87)
	p.SendKeys(kb.Escape)
	p.WaitFor(cameraIsOff)

	p.SetCameraImage(newCameraImage(c.valid, c.revoked))
	p.Press("摄像头扫码")
	p.WaitForText(".camera", "多个二维码")
	p.AssertScreenAccessibleAndErrorFree("camera-several")
	p.Press("关闭摄像头")
	p.WaitFor(cameraIsOff)

	p.SetCameraImage(newCameraImage(c.revoked))
	p.Press("摄像头扫码")
	p.WaitForText(".verdict.no", "吊销")
	p.WaitForText(".log", "今天 1 次")
	p.WaitFor(cameraIsOff + ` && sent.filter(({ path }) => path === "verify").length === 1`)
	p.SendKeys(kb.F8)
	p.WaitForText(".receipt", "无效")
}

func testCameraStops(_ *testing.T, p *browsertest.Page) {
	p.AllowCamera()
	for _, row := range []struct{ script, want string }{
		{`{ const real = Date.now; Date.now = () => real() + 61_000; }`, "60 秒内未识别到"},
		{`tracks.slice(-1)[0].dispatchEvent(new Event("ended"))`, "摄像头不能用"},
		{
			`Object.defineProperty(document, "hidden", { value: true }); document.dispatchEvent(new Event("visibilitychange"))`,
			"离开本页时",
		},
	} {
		p.Press("摄像头扫码")
		p.WaitForText(".camera", "拿稳")
		p.Eval(row.script, nil)
		p.WaitForText(".camera", row.want)
		p.WaitFor(cameraIsOff)
	}

	stop := p.Intercept("*/v1/verify/frame", 503, "{}")
	p.Press("再试一次")
	p.WaitForText(".camera", "核验服务没有应答")
	p.WaitFor(cameraIsOff)
	stop()
}

func (c *counter) testCameraFails(_ *testing.T, p *browsertest.Page) {
	if browsertest.IsRunningIn(browsertest.Chromium) { // the others always allow the camera
		p.Press("摄像头扫码")
		p.WaitForText(".camera", "不允许使用摄像头")
		p.AssertScreenAccessibleAndErrorFree("camera-refused")
	}

	p.Eval(`navigator.mediaDevices.getUserMedia = () => Promise.reject(new DOMException("", "NotFoundError")); 0`, nil)
	p.Press("摄像头扫码")
	p.WaitForText(".camera", "没有找到摄像头")
	p.AssertScreenAccessibleAndErrorFree("camera-missing")
	p.Navigate(strings.Replace(browsertest.ConsoleURL(c.node, ""), "127.0.0.1", browsertest.RemoteHost, 1))
	p.Press("摄像头扫码")
	p.WaitForText(".camera", "没有加密")
	p.WaitForText(".camera button", "拍照")
	p.AssertScreenAccessibleAndErrorFree("camera-insecure")
}

// The page first sends a copy of a photo that is 1400 pixels wide, and the original of 4000 only if the QR
// code is too small for that. The receipt (F8) uses the picture that worked. Each case maps the code's
// size to the widths sent.
func TestSmallCopyFirst(t *testing.T) {
	c := startCounter(t)
	p := browsertest.Open(t, browsertest.ConsoleURL(c.node, ""), browsertest.PreloadScript(cameraScript+noonScript()))
	for side, want := range map[int]string{1500: "1400,1400", 193: "1400,4000,4000"} {
		photo := drawCodes(4000, 3000, side, c.valid)
		_, _ = rand.NewChaCha8([32]byte{}).Read(photo.Pix[2800*photo.Stride:]) // makes the file as large as a real one
		var file bytes.Buffer
		if err := jpeg.Encode(&file, photo, nil); err != nil {
			t.Fatal(err)
		}

		p.Upload("#photo", writeFile(t, t.TempDir(), fmt.Sprint(side, ".jpg"), file.Bytes()))
		p.WaitForText(".verdict.ok", "有效")
		p.SendKeys(kb.F8)
		p.WaitForText(".receipt .result", "有效")
		var got string
		p.Eval(
			`Promise.all(sent.splice(0).map(({ body }) => createImageBitmap(body))).then((all) => all.map((image) => image.width).join())`,
			&got)
		if got != want {
			t.Errorf("for a code of %d pixels, the page sends pictures of width %s, want %s", side, got, want)
		}

		p.SendKeys(kb.Escape + kb.Escape)
		p.WaitForText(".wait", "请扫描")
	}

	p.WaitForText(".log", "今天 2 次")

	// The node counts each photo once, as the page does.
	metrics := string(trusttest.Must(c.node.Client.FetchRaw(t.Context(), "/metrics")))
	got := regexp.MustCompile(`(?m)^hutong_verdicts_total.* [1-9]\d*$`).FindAllString(metrics, -1)
	want := []string{`hutong_verdicts_total{province="310000",reason="",result="valid"} 2`}
	if !slices.Equal(got, want) {
		t.Errorf("counts of checks = %q, want %q", got, want)
	}
}
