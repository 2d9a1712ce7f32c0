//go:build e2e

package console_test

import (
	"bytes"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// patrolClock shifts the page's clock by sessionStorage.shift milliseconds.
const patrolClock = `{ const real = Date.now; Date.now = () => real() + Number(sessionStorage.shift ?? 0); }`

const patrolYear = 366 * 24 * time.Hour

// A patrolPhone is the offline page.
type patrolPhone struct{ *browsertest.Page }

func openPatrol(t testing.TB, address string) patrolPhone {
	t.Helper()
	browsertest.BuildVerifier(t)
	return patrolPhone{browsertest.Open(t, address, browsertest.PreloadScript(patrolClock))}
}

func (p patrolPhone) shiftClock(d time.Duration) {
	p.Eval(fmt.Sprintf("sessionStorage.shift = %d", d.Milliseconds()), nil)
}

func (p patrolPhone) paste(code string) {
	p.Wait(`!document.querySelector(".scan").hidden`)
	p.Eval(fmt.Sprintf(`{ const clipboardData = new DataTransfer(); clipboardData.setData("text", %q);
		document.dispatchEvent(Object.assign(new Event("paste", { bubbles: true }), { clipboardData })); }`, code), nil)
}

// scan pastes a code and waits for a verdict of the given kind that contains want.
func (p patrolPhone) scan(code, kind, want string) {
	p.paste(code)
	p.WaitText(".verdict."+kind, want)
}

func (p patrolPhone) save(button string) {
	p.Press(button)
	p.WaitText("#progress", "已保存")
}

func (p patrolPhone) tick(selector string) {
	p.Wait(fmt.Sprintf(`audit.focus(%q, "")`, selector))
	p.SendKeys(" ")
}

// patrolPhoto writes a QR code into a JPEG file of a camera's size, and returns its path.
func patrolPhoto(t *testing.T, text string) string {
	code := trusttest.Must(png.Decode(bytes.NewReader(trusttest.Must(qrcode.RenderPNG(text)))))
	photo := image.NewGray(image.Rect(0, 0, 4000, 3000))
	const side = 1500
	for y := range side {
		for x := range side {
			photo.Set(1000+x, 700+y, code.At(x*code.Bounds().Dx()/side, y*code.Bounds().Dy()/side))
		}
	}

	file := trusttest.Must(os.Create(filepath.Join(t.TempDir(), "photo.jpg")))
	defer file.Close()

	if err := jpeg.Encode(file, photo, nil); err != nil {
		t.Fatal(err)
	}

	return file.Name()
}

func TestPatrolWithTheNodeStopped(t *testing.T) {
	licence := []string{"licence"}
	f := browsertest.Start(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{
			Province:    "310000",
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: licence}, {ID: "trade", Types: licence}},
		},
		{Province: "440000", Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: licence}}},
	}})
	home := f.Clusters[0].Nodes[0]
	n := f.Clusters[1].Nodes[0]
	shanghai := f.Provinces["310000"]
	const markup = "<b>公安局</b>"
	renamed := shanghai.DraftList()
	renamed.Anchors[slices.IndexFunc(renamed.Anchors, func(a list.Anchor) bool {
		return a.ID == "police"
	})].Name = markup

	if err := f.Publish(t.Context(), renamed); err != nil {
		t.Fatal(err)
	}

	police := shanghai.Authorities[0]
	good, _ := police.Issue()
	revoked, handle := police.Issue()
	otherAuthority, _ := shanghai.Authorities[1].Issue()
	otherProvince, _ := f.Provinces["440000"].Authorities[0].Issue()
	forged := trusttest.Must(qrcode.Encode(police.Claims(), trusttest.NewKey(), nil))
	trusttest.Must(home.Client.PushBatchAndWait(
		t.Context(),
		police.Token,
		police.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
	))

	address := browsertest.URL(n, "patrol.html")
	p := openPatrol(t, address)
	p.tick("#province-440000")
	p.tick("#province-310000")
	p.Press("签发机关")
	p.WaitText("label", markup)
	p.Eval(fmt.Sprintf(`audit.find("label", %q).click()`, markup), nil)
	p.Audit("patrol-choose")
	p.save("下载到本机")
	p.WaitText("#stored", "1 个机关 · 1 条")
	p.scan(revoked, "open", "需要联网核验")
	p.Press("联网核验")
	p.WaitText(".verdict.no", "吊销")
	p.WaitText("#installed", "没有网络也能打开")

	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}

	p.Run(browsertest.Command(network.ClearBrowserCache, cdp.Empty{}))
	p.Navigate(address)
	p.WaitText("#stored", "784,931")
	p.Audit("patrol-waiting")
	photo := patrolPhoto(t, good)
	start := time.Now()
	p.Upload("#photo", photo)
	p.WaitText(".verdict.ok", markup)
	t.Logf("a photo of 12 megapixels took %v", time.Since(start))
	p.SendKeys(kb.F2)
	p.WaitText(".viewer", "已留记录")
	p.Audit("patrol-valid")

	p.Eval("code.focus()", nil)
	p.SendKeys(kb.Enter) // with nothing read
	p.Wait(`!document.querySelector(".verdict")`)
	p.Fill("#code", good) // inserts the text without keys
	p.WaitText(".verdict.ok", markup)

	p.scan(revoked, "open", "需要联网核验")
	if text := p.Text(".verdict"); strings.Contains(text, "吊销") {
		t.Errorf("a hit is called revoked: %s", text)
	}

	p.Press("联网核验")
	p.WaitText("#result .notice", "连不上节点")
	p.Audit("patrol-ask-online")
	p.scan(forged, "no", "无效")
	p.Audit("patrol-invalid")
	p.scan(receipt.QRText([]byte("{}")), "unread", "本机不查回执的真伪")
	p.Audit("patrol-receipt")
	p.scan(good[:100], "unread", "没有读到")
	p.scan(otherAuthority, "open", "离线时无法得知")
	p.scan(otherProvince, "open", "本机没有该省份")

	p.shiftClock(3 * time.Hour)
	p.scan(good, "ok", "不是最新的")
	p.WaitText("#age .notice", "3 小时前")
	p.Audit("patrol-stale")
	p.shiftClock(patrolYear) // The credential would have expired.
	p.scan(good, "open", "本机时间不对")
	p.WaitText("#age .notice", "已过期")
	p.shiftClock(0)
	p.Press("English") // reloads the page
	p.WaitText("#age .notice", "set back")
	p.scan(good, "open", "clock is wrong")
	p.Audit("patrol-set-back-en")
}

// patrolProxy returns the URL of a proxy to n that drops the last cut bytes of each pack.
func patrolProxy(t *testing.T, n *nodetest.Node, cut *atomic.Int64) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.APIAddress()})
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path != "/v1/offline-pack" {
			return nil
		}

		defer r.Body.Close()

		body, err := io.ReadAll(io.LimitReader(r.Body, r.ContentLength-cut.Load()))
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Del("Content-Length") // so that the browser notices nothing
		return err
	}

	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}

func TestPatrolBadInput(t *testing.T) {
	grants := []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}}
	f := browsertest.Start(t, nodetest.Plan{
		Clusters: []nodetest.ClusterPlan{{Province: "310000", Authorities: grants}},
	})
	n := f.Nodes()[0]
	police := f.Provinces["310000"].Authorities[0]
	good, _ := police.Issue()
	revoked, handle := police.Issue()
	events := []statuslog.Event{trusttest.Event(handle, statuslog.StatusRevoked)}
	for i := range byte(199) {
		events = append(events, trusttest.Event(trusttest.Handle{i}, statuslog.StatusRevoked))
	}

	trusttest.Must(n.Client.PushBatch(t.Context(), police.Token, police.NextBatch(events...)))
	var cut atomic.Int64
	address := patrolProxy(t, n, &cut) + "/console/patrol.html"
	p := openPatrol(t, address)
	p.save("下载到本机")
	p.WaitText("#stored", "200 条")

	cut.Store(340) // the end of the manifest
	p.Press("立即更新")
	p.WaitText("#progress", "数据不完整")
	p.Audit("patrol-cut-off")
	p.scan(revoked, "open", "需要联网核验")
	p.Navigate(address)
	p.scan(revoked, "open", "需要联网核验")
	cut.Store(0)

	for _, shift := range []time.Duration{patrolYear, -patrolYear} {
		p.shiftClock(shift)
		p.save("立即更新")
		p.WaitText("#age .notice", "与节点不一致")
		p.scan(good, "open", "本机时间不对")
	}

	p.Audit("patrol-wrong-clock")
	p.shiftClock(0)
	p.Navigate(address)
	p.WaitText("#age > p", "离线数据") // after an automatic update
	p.scan(good, "ok", "有效")
	var stays bool
	p.Eval(
		`Object.defineProperty(document, "hidden", { value: true }); document.dispatchEvent(new Event("visibilitychange"));
		Boolean(document.querySelector(".verdict"))`,
		&stays,
	)
	if stays {
		t.Error("the result stays while the phone is locked")
	}

	p.Press("删除数据")
	p.Press("确认删除")
	p.WaitText("h1", "请先下载")
	p.Navigate(strings.Replace(address, "127.0.0.1", browsertest.RemoteHost, 1))
	p.WaitText("h1", "没有加密")
	p.Audit("patrol-insecure")
}
