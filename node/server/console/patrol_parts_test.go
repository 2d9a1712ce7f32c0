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
	"slices"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A patrolLink is a proxy that passes on one part with each answer, as if the parts were large.
type patrolLink struct {
	mu    sync.Mutex
	sent  []string      // digests of the parts
	pause chan struct{} // if set, each part after the first waits for it
}

func (l *patrolLink) modify(r *http.Response) error {
	if r.Request.URL.Path != "/v1/offline-pack" || r.StatusCode != http.StatusOK {
		return nil
	}

	defer r.Body.Close()

	signed, pinned, arrived, err := pack.ReadResponse(trusttest.Must(io.ReadAll(r.Body)))
	if err != nil {
		return err
	}

	var parts [][]byte
	l.mu.Lock()
	if i := slices.IndexFunc(pinned, func(ref pack.PartRef) bool { return arrived[ref.Digest] != nil }); i >= 0 {
		parts = [][]byte{arrived[pinned[i].Digest]}
		l.sent = append(l.sent, pinned[i].Digest.String())
	}

	pause := l.pause
	first := len(l.sent) == 1
	l.mu.Unlock()
	if pause != nil && !first {
		select {
		case <-pause:
		case <-r.Request.Context().Done():
		}
	}

	r.Body = io.NopCloser(bytes.NewReader(trusttest.Must(pack.MarshalResponse(signed, parts))))
	r.Header.Del("Content-Length")
	return nil
}

// take returns the parts that were sent since the last call.
func (l *patrolLink) take() (sent []string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	sent = l.sent
	l.sent = nil
	l.pause = nil
	return sent
}

// onParts calls a function of the page's store.
func (p patrolPhone) onParts(call string, result any) {
	p.Eval(`import("/console/patrol/parts.js").then((parts) => parts.`+call+`)`, result)
}

func (p patrolPhone) storedParts() (names []string) {
	p.onParts("listNames()", &names)
	return names
}

func TestPatrolFetchesWhatItLacks(t *testing.T) {
	grants := []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}}
	f := browsertest.Start(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Authorities: grants}, {Province: "440000", Authorities: grants},
	}})
	n := f.Nodes()[0]
	police := f.Provinces["310000"].Authorities[0]
	good, _ := police.Issue()
	revoked, handle := police.Issue()
	elsewhere, _ := f.Provinces["440000"].Authorities[0].Issue()
	revoke := func(h trusttest.Handle) {
		trusttest.Must(n.Client.PushBatchAndWait(
			t.Context(),
			police.Token,
			police.NextBatch(trusttest.Event(h, statuslog.StatusRevoked)),
		))
	}

	revoke(trusttest.Handle{1})
	pause := make(chan struct{})
	link := &patrolLink{pause: pause}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.APIAddress()})
	proxy.ModifyResponse = link.modify
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	address := server.URL + "/console/patrol.html"
	p := openPatrol(t, address)

	p.tick("#province-all")
	p.Eval(`window.realFetch = fetch;
		window.fetch = async () => new Response('{"code":"busy"}', { status: 503 }); 0`, nil)
	p.Press("下载到本机")
	p.WaitText("#progress", "节点正在准备数据")
	p.Audit("patrol-waiting")
	p.Eval(`window.fetch = realFetch; 0`, nil)
	p.WaitText("#progress", "正在下载")
	p.Audit("patrol-progress")
	close(pause)
	p.WaitText("#progress", "已保存")
	first := link.take() // the national list, the list and the set of Shanghai, the list of Guangdong
	if stored := p.storedParts(); len(first) != 4 || len(stored) != 6 {
		t.Fatalf("%d parts were sent and %d are stored, want 4, and those with 2 indexes", len(first), len(stored))
	}

	update := func(what string, want int) []string {
		t.Helper()
		p.save("立即更新")
		sent := link.take()
		if stored := p.storedParts(); len(sent) != want || len(stored) != 6 {
			t.Fatalf("%s: %d parts were sent and %d are stored, want %d and 6", what, len(sent), len(stored), want)
		}

		return sent
	}

	update("no change", 0)

	revoke(handle)
	p.Eval(`window.put = IDBObjectStore.prototype.put;
		IDBObjectStore.prototype.put = function (value, key) {
			if (key === "current") throw new DOMException("", "QuotaExceededError");
			return put.call(this, value, key);
		}; 0`, nil)
	p.Press("立即更新")
	p.WaitText("#progress", "本机不能保存数据")
	if stored := p.storedParts(); len(link.take()) != 1 || len(stored) != 6 || !slices.Contains(stored, first[2]) {
		t.Errorf("after an update that found no room: %v are stored, want the old ones", stored)
	}

	p.Navigate(address)
	p.scan(good, "ok", "有效")
	set := update("a revocation", 1)[0]
	p.scan(revoked, "open", "需要联网核验")

	p.onParts(fmt.Sprintf("put(%q, new Uint8Array(9))", set), nil)
	p.Navigate(address)

	// or it would mend itself at once
	p.Eval(`window.realFetch = fetch; window.fetch = () => Promise.reject(new TypeError()); 0`, nil)
	p.paste(revoked)
	p.WaitText("h1", "不要当作有效")
	p.WaitText("#progress", "有缺损")
	p.Audit("patrol-damaged")
	p.scan(elsewhere, "ok", "有效")
	p.Eval(`window.fetch = realFetch; 0`, nil)
	if sent := update("a damaged set", 1); sent[0] != set {
		t.Errorf("part %s was sent, want the damaged %s", sent[0], set)
	}

	p.WaitText("#installed", "没有网络也能打开")
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}

	p.Navigate(address)
	p.scan(elsewhere, "ok", "有效")
	p.scan(revoked, "open", "需要联网核验")
}
