package httpapi

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/node/status/packs"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// consistencySpy records the consistency that a request demanded and returns err.
type consistencySpy struct {
	linearize int
	index     uint64
	err       error
}

// Linearize implements Consistency.
func (a *consistencySpy) Linearize(context.Context) error { a.linearize++; return a.err }

// WaitApplied implements Consistency.
func (a *consistencySpy) WaitApplied(_ context.Context, index uint64) error {
	a.index = index
	return a.err
}

// never is a Consistency that never catches up.
type never struct{}

// Linearize implements Consistency.
func (n never) Linearize(ctx context.Context) error { return n.WaitApplied(ctx, 0) }

// WaitApplied implements Consistency.
func (never) WaitApplied(ctx context.Context, _ uint64) error {
	<-ctx.Done()
	return consensus.ErrBusy
}

// TestBatchWaitsAlone checks that a batch waiting for consistency does not delay other batches.
func TestBatchWaitsAlone(t *testing.T) {
	for _, wish := range []string{"index=9007199254740991", "consistency=linearizable"} {
		t.Run(wish, func(t *testing.T) {
			streaming(t, admitAll, func(t *testing.T, s *stream) {
				begun := time.Now()
				waiting := s.dial()
				defer waiting.Close()
				head := strings.Replace(streamHead, "batch", "batch?"+wish, 1)
				if _, err := io.WriteString(waiting, head+"2\r\na\n\r\n"); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				s.begin(t, "a\n")
				s.expect(t, 1, `"result":"not-read"`)
				if took := time.Since(begun); took > 0 {
					t.Errorf("beside a batch with %s another one was answered after %s, want at once", wish, took)
				}
				resp, err := http.ReadResponse(bufio.NewReader(waiting), nil)
				if err != nil {
					t.Fatal(err)
				}
				line, err := bufio.NewReader(resp.Body).ReadString('\n')
				if took := time.Since(begun); err != nil || !strings.Contains(line, `"code":"busy"`) || took != catchUpTimeout {
					t.Errorf("the batch with %s got %q, %v after %s, want busy after %s", wish, line, err, took, catchUpTimeout)
				}
			})
		})
	}
}

// TestFilesWaitAlone checks that files waiting for consistency do not delay other files.
func TestFilesWaitAlone(t *testing.T) {
	w := open(t)
	synctest.Test(t, func(t *testing.T) {
		f := w.frontWith(t, func(c *Config) { c.Reader, c.Consistency = fixedView{view: registry.New(registry.View{})}, never{} })
		file := request{method: http.MethodPost, path: verify, kind: photo.PNG, body: "\x89PNG\r\n\x1a\n"}
		waiting := file
		waiting.path += "?index=9007199254740991"
		begun := time.Now()
		var all sync.WaitGroup
		for range maxFiles {
			all.Go(func() {
				if got := f.send(waiting); got.Code != http.StatusServiceUnavailable {
					t.Errorf("a file whose wish is not granted got %d, want 503", got.Code)
				}
			})
		}
		synctest.Wait()
		if got, took := f.send(file), time.Since(begun); got.Code != http.StatusOK || took > 0 {
			t.Errorf("beside files that wait another one got %d after %s, want 200 at once", got.Code, took)
		}
		all.Wait()
	})
}

// Verification and status lookup accept consistency and index in every request form. The response is 503 if they cannot be met.
func TestConsistency(t *testing.T) {
	w := open(t)
	text, handle := issue(t, w.own)
	status := fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle)
	asJSON := func(more string) request {
		return request{method: http.MethodPost, path: "/v1/verify", kind: "application/json", body: fmt.Sprintf(`{"credential":%q%s}`, text, more)}
	}
	asText := func(query string) request {
		return request{method: http.MethodPost, path: "/v1/verify" + query, kind: "text/plain", body: text}
	}
	for _, test := range []struct {
		request   request
		linearize int
		index     uint64
		malformed bool
	}{
		{request{path: status}, 0, 0, false},
		{request{path: status + "&consistency=local"}, 0, 0, false},
		{request{path: status + "&consistency=linearizable"}, 1, 0, false},
		{request{path: status + "&index=7"}, 0, 7, false},
		{request{path: status + "&consistency=linearizable&index=7"}, 1, 7, false},
		{request{path: status + "&consistency=strong"}, 0, 0, true},
		{request{path: status + "&index=-1"}, 0, 0, true},
		{request{path: status + "&index=9007199254740993"}, 0, 0, true},
		{asText(""), 0, 0, false},
		{asText("?consistency=linearizable"), 1, 0, false},
		{asText("?index=7"), 0, 7, false},
		{asText("?consistency=Linearizable"), 0, 0, true},
		{asJSON(""), 0, 0, false},
		{asJSON(`,"consistency":"linearizable"`), 1, 0, false},
		{asJSON(`,"index":7`), 0, 7, false},
		{asJSON(`,"consistency":"x"`), 0, 0, true},
	} {
		var seen consistencySpy
		f := w.frontWith(t, func(cfg *Config) { cfg.Consistency = &seen })
		got := f.send(test.request)
		if test.malformed {
			wantProblem(t, got.Result(), http.StatusBadRequest, "malformed")
		} else if got.Code != http.StatusOK {
			t.Errorf("%s %s = %d %s, want 200", test.request.path, test.request.body, got.Code, got.Body)
		}
		if seen.linearize != test.linearize || seen.index != test.index {
			t.Errorf("%s %.0s: asked %d times to linearize and for index %d, want %d and %d", test.request.path, test.request.body, seen.linearize, seen.index, test.linearize, test.index)
		}
		if test.linearize > 0 || test.index > 0 {
			f = w.frontWith(t, func(cfg *Config) { cfg.Consistency = &consistencySpy{err: consensus.ErrBusy} })
			wantProblem(t, f.send(test.request).Result(), http.StatusServiceUnavailable, "busy")
		}
	}
	// The real registry grants both.
	f := w.front(t)
	if got := f.send(request{path: status + "&consistency=linearizable&index=1"}); got.Code != http.StatusOK || !strings.Contains(got.Body.String(), "standing") {
		t.Errorf("a linearizable status = %d %s, want 200", got.Code, got.Body)
	}
}

// lagging is a registry that has not caught up since its node was started.
type lagging struct{ Reader }

// CaughtUp implements Reader.
func (lagging) CaughtUp() bool { return false }

// A node that was down during a revocation would report the credential as valid, so it must consult the leader until it has caught up.
func TestRequestsBeforeCatchingUp(t *testing.T) {
	w := open(t)
	text, handle := issue(t, w.own)
	for _, ask := range []request{
		{method: http.MethodPost, path: "/v1/verify", kind: "text/plain", body: text},
		{method: http.MethodPost, path: "/v1/verify/batch", kind: "text/plain", body: text + "\n"},
		{path: fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle)},
	} {
		var leader consistencySpy
		f := w.frontWith(t, func(c *Config) { c.Reader, c.Consistency = lagging{c.Reader}, &leader })
		if got := f.send(ask); got.Code != http.StatusOK || leader.linearize != 1 {
			t.Errorf("%s: status %d after asking the leader %d times, want 200 after once", ask.path, got.Code, leader.linearize)
		}
		f = w.frontWith(t, func(c *Config) {
			c.Reader, c.Consistency = lagging{c.Reader}, &consistencySpy{err: consensus.ErrNoLeader}
		})
		if got := f.send(ask); strings.Contains(got.Body.String(), `"result":"valid"`) || !strings.Contains(got.Body.String(), "no-leader") {
			t.Errorf("%s without a leader: %d %s, want no-leader", ask.path, got.Code, got.Body)
		}
	}
}

// recovering is a Reader whose cluster may have lost revocations.
type recovering struct{ *consensus.Registry }

func (r recovering) Reading() *consensus.Reading {
	reading := r.Registry.Reading()
	v := *reading.View
	v.Recovering = &registry.Recovering{Since: v.Newest}
	reading.View = &v
	return reading
}

func TestRecoveringClusterVouchesForNothing(t *testing.T) {
	w := open(t)
	f := w.frontWith(t, func(c *Config) {
		c.Reader, c.HeadKeys = recovering{w.Registry}, []*sm2sig.PrivateKey{w.HeadKey()}
		c.Packs = packs.New(packs.Config{Own: sample.Code, HeadKeys: c.HeadKeys, Clock: time.Now, Source: recovering{w.Registry}})
	})
	text, handle := w.own.Issue()
	if v := judged(f, text); v.Result != verdict.Indeterminate {
		t.Errorf("the verdict = %s, want indeterminate", v.Result)
	}
	for _, r := range []request{
		{method: http.MethodPost, path: "/v1/verify/receipt", kind: "text/plain", body: text},
		{path: fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle[:])},
		{path: "/v1/feed/" + string(sample.Code), token: w.ownToken},
		{method: http.MethodPost, path: "/v1/offline-pack", kind: jsonType, body: `{"provinces":[{"province":"` + string(sample.Code) + `"}]}`},
	} {
		if got := f.send(r); got.Code != http.StatusServiceUnavailable || !strings.Contains(got.Body.String(), "recovering") {
			t.Errorf("%s = %d %.200s, want 503 with the reason", r.path, got.Code, got.Body)
		}
	}
}
