package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/publish/feed"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// consistencySpy records the consistency that a request demanded and returns err.
type consistencySpy struct {
	linearizeCalls int
	index          uint64
	err            error
}

// Linearize implements Consistency.
func (a *consistencySpy) Linearize(context.Context) error {
	a.linearizeCalls++
	return a.err
}

// WaitApplied implements Consistency.
func (a *consistencySpy) WaitApplied(_ context.Context, index uint64) error {
	a.index = index
	return a.err
}

// Verification and status lookup accept consistency and index in every request form. The response
// is 503 if they cannot be met.
func TestConsistency(t *testing.T) {
	w := apitest.SharedWorld(t)
	text, handle := apitest.Issue(t, w.SigningIssuer)
	status := fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle)
	verifyAsJSON := func(more string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/verify",
			ContentType: "application/json",
			Body:        fmt.Sprintf(`{"credential":%q%s}`, text, more),
		}
	}

	verifyAsText := func(query string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/verify" + query,
			ContentType: "text/plain",
			Body:        text,
		}
	}

	for _, test := range []struct {
		request            apitest.Request
		wantLinearizeCalls int
		wantIndex          uint64
		wantMalformed      bool
	}{
		{request: apitest.Request{Path: status}},
		{request: apitest.Request{Path: status + "&consistency=local"}},
		{request: apitest.Request{Path: status + "&consistency=linearizable"}, wantLinearizeCalls: 1},
		{request: apitest.Request{Path: status + "&index=7"}, wantIndex: 7},
		{
			request:            apitest.Request{Path: status + "&consistency=linearizable&index=7"},
			wantLinearizeCalls: 1,
			wantIndex:          7,
		},
		{request: apitest.Request{Path: status + "&consistency=strong"}, wantMalformed: true},
		{request: apitest.Request{Path: status + "&index=-1"}, wantMalformed: true},
		{request: apitest.Request{Path: status + "&index=9007199254740993"}, wantMalformed: true},
		{request: verifyAsText("")},
		{request: verifyAsText("?consistency=linearizable"), wantLinearizeCalls: 1},
		{request: verifyAsText("?index=7"), wantIndex: 7},
		{request: verifyAsText("?consistency=Linearizable"), wantMalformed: true},
		{request: verifyAsJSON("")},
		{request: verifyAsJSON(`,"consistency":"linearizable"`), wantLinearizeCalls: 1},
		{request: verifyAsJSON(`,"index":7`), wantIndex: 7},
		{request: verifyAsJSON(`,"consistency":"x"`), wantMalformed: true},
	} {
		var spy consistencySpy
		f := w.NewServerWith(t, func(cfg *apitest.Config) { cfg.Consistency = &spy })
		got := f.Send(test.request)
		if test.wantMalformed {
			apitest.AssertProblem(t, got.Result(), http.StatusBadRequest, "malformed")
		} else if got.Code != http.StatusOK {
			t.Errorf("%s %s = %d %s, want 200", test.request.Path, test.request.Body, got.Code, got.Body)
		}

		if spy.linearizeCalls != test.wantLinearizeCalls || spy.index != test.wantIndex {
			t.Errorf("%s %.0s: asked %d times to linearize and for index %d, want %d and %d",
				test.request.Path, test.request.Body, spy.linearizeCalls, spy.index,
				test.wantLinearizeCalls, test.wantIndex)
		}

		if test.wantLinearizeCalls > 0 || test.wantIndex > 0 {
			f = w.NewServerWith(
				t,
				func(cfg *apitest.Config) { cfg.Consistency = &consistencySpy{err: consensus.ErrBusy} },
			)
			apitest.AssertProblem(t, f.Send(test.request).Result(), http.StatusServiceUnavailable, "busy")
		}
	}

	// The real registry grants both.
	f := w.NewServer(t)
	got := f.Send(apitest.Request{Path: status + "&consistency=linearizable&index=1"})
	if got.Code != http.StatusOK || !strings.Contains(got.Body.String(), "standing") {
		t.Errorf("a linearizable status = %d %s, want 200", got.Code, got.Body)
	}
}

// laggingReader is a registry that has not caught up since its node was started.
type laggingReader struct{ route.RegistryReader }

// HasCaughtUp implements Reader.
func (laggingReader) HasCaughtUp() bool { return false }

// A node that was down during a revocation would report the credential as valid, so it must consult
// the leader until it has caught up.
func TestRequestsBeforeCatchingUp(t *testing.T) {
	w := apitest.SharedWorld(t)
	text, handle := apitest.Issue(t, w.SigningIssuer)
	for _, request := range []apitest.Request{
		{Method: http.MethodPost, Path: "/v1/verify", ContentType: "text/plain", Body: text},
		{Method: http.MethodPost, Path: "/v1/verify/batch", ContentType: "text/plain", Body: text + "\n"},
		{Path: fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle)},
	} {
		var leader consistencySpy
		f := w.NewServerWith(t, func(c *apitest.Config) {
			c.RegistryReader = laggingReader{c.RegistryReader}
			c.Consistency = &leader
		})

		if got := f.Send(request); got.Code != http.StatusOK || leader.linearizeCalls != 1 {
			t.Errorf("%s: status %d after asking the leader %d times, want 200 after once",
				request.Path, got.Code, leader.linearizeCalls)
		}

		f = w.NewServerWith(t, func(c *apitest.Config) {
			c.RegistryReader = laggingReader{c.RegistryReader}
			c.Consistency = &consistencySpy{err: consensus.ErrNoLeader}
		})

		got := f.Send(request)
		if strings.Contains(got.Body.String(), `"result":"valid"`) ||
			!strings.Contains(got.Body.String(), "no-leader") {
			t.Errorf("%s without a leader: %d %s, want no-leader", request.Path, got.Code, got.Body)
		}
	}
}

// recoveringReader is a Reader whose cluster may have lost revocations.
type recoveringReader struct{ *consensus.Registry }

func (r recoveringReader) ReadTx() *consensus.ReadTx {
	tx := r.Registry.ReadTx()
	v := *tx.View
	v.Recovery = &registry.Recovery{StartedAt: v.LatestCommandTime}
	tx.View = &v
	return tx
}

// While a cluster recovers from a backup, a genuine credential is indeterminate. Receipts, status
// lookups and the change feed get 503.
func TestRecoveringClusterVouchesForNothing(t *testing.T) {
	w := apitest.SharedWorld(t)
	f := w.NewServerWith(t, func(c *apitest.Config) {
		c.RegistryReader = recoveringReader{w.Registry}
		c.HeadKeys = []*sm2sig.PrivateKey{w.HeadKey()}
		c.ExtraRoutes = func(f *apitest.TestServer) []route.Route {
			return feed.Feature().Routes(f.Shared)
		}
	})

	text, handle := w.SigningIssuer.Issue()
	if v := apitest.Judge(f, text); v.Result != verdict.Indeterminate {
		t.Errorf("the verdict = %s, want indeterminate", v.Result)
	}

	for _, r := range []apitest.Request{
		{Method: http.MethodPost, Path: "/v1/verify/receipt", ContentType: "text/plain", Body: text},
		{Path: fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle[:])},
		{Path: "/v1/feed/" + string(sample.Code), Token: w.SigningIssuerToken},
	} {
		got := f.Send(r)
		if got.Code != http.StatusServiceUnavailable || !strings.Contains(got.Body.String(), "recovering") {
			t.Errorf("%s = %d %.200s, want 503 with the reason", r.Path, got.Code, got.Body)
		}
	}
}

// A follower can lag behind a write that the leader has acknowledged, so a backup catches up first.
// Without a leader, only a node that has caught up since its start serves one: the state of any
// other may be empty.
func TestBackupCatchesUp(t *testing.T) {
	w := apitest.SharedWorld(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	for _, test := range []struct {
		leaderErr error
		caughtUp  bool
		want      int
	}{
		{leaderErr: nil, caughtUp: true, want: http.StatusOK},
		{leaderErr: consensus.ErrNoLeader, caughtUp: true, want: http.StatusOK},
		{leaderErr: consensus.ErrNoLeader, caughtUp: false, want: http.StatusServiceUnavailable},
	} {
		spy := consistencySpy{err: test.leaderErr}
		f := w.NewServerWith(t, func(cfg *apitest.Config) {
			cfg.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
			cfg.OperateConfig.Backups = stateBackups{w.Registry}
			cfg.Consistency = &spy
			if !test.caughtUp {
				cfg.RegistryReader = laggingReader{cfg.RegistryReader}
			}
		})

		got := f.Send(apitest.Request{Path: "/v1/snapshot", Token: operator}).Code
		if got != test.want || spy.linearizeCalls != 1 {
			t.Errorf("%+v: status %d after %d calls of Linearize, want %d after one",
				test, got, spy.linearizeCalls, test.want)
		}
	}
}
