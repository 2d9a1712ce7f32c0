//go:build e2e

package console_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestPatrolUpgrade uses a proxy that renames the version, because a second real version would need
// a second binary.
func TestPatrolUpgrade(t *testing.T) {
	grants := []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}}
	f := browsertest.Start(t, nodetest.Plan{
		Clusters: []nodetest.ClusterPlan{{Province: "310000", Authorities: grants}},
	})
	good, _ := f.Provinces["310000"].Authorities[0].Issue()
	var begun, finished atomic.Bool // in between, the verdict code comes from a node of the old version
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: f.Nodes()[0].APIAddress()})
		if path.Base(r.In.URL.Path) == "version.js" {
			r.Out.Header = http.Header{} // neither conditional nor compressed
		}
	}}

	proxy.ModifyResponse = func(r *http.Response) error {
		name := path.Base(r.Request.URL.Path)
		old := r.Header.Get(console.VersionHeader)
		if !begun.Load() || (name == "verdict.wasm" && !finished.Load()) {
			return nil
		}

		r.Header.Set(console.VersionHeader, "next")
		if name != "version.js" {
			return nil
		}

		defer r.Body.Close()

		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(old), []byte("next"))))
		r.Header.Del("Content-Length")
		return err
	}

	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	p := openPatrol(t, server.URL+"/console/patrol.html")
	p.save("下载到本机")
	p.Wait(`navigator.serviceWorker.controller?.state === "activated"`)

	begun.Store(true)
	p.Eval(`navigator.serviceWorker.ready.then((r) => {
		r.onupdatefound = () => (window.candidate = r.installing);
		dispatchEvent(new Event("online"));
	})`, nil)
	p.Wait(`window.candidate?.state === "redundant" && !document.querySelector("#upgrade")`)

	finished.Store(true)
	p.Eval(`dispatchEvent(new Event("online"))`, nil)
	p.WaitText("#upgrade", "新版本")
	p.WaitText("#installed", "没有网络也能打开")
	p.Audit("patrol-upgrade")
	if err := f.Nodes()[0].Stop(); err != nil {
		t.Fatal(err)
	}

	p.Press("立即启用")
	p.Wait(`!window.candidate`)
	p.scan(good, "ok", "有效")
}
