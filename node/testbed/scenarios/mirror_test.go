package scenarios_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const day = 24 * time.Hour

// A world is one node, and an authority that issues licences there.
type world struct {
	*nodetest.Federation
	t      *testing.T
	ctx    context.Context
	node   *nodetest.Node
	police *trusttest.Authority
}

func startSingleNode(t *testing.T, ctx context.Context) *world {
	f := nodetest.StartReady(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}}},
	}})
	return &world{f, t, ctx, f.Nodes()[0], f.Provinces["310000"].Authorities[0]}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) startMirror(name string, change func(*nodetest.Node), upstreams ...string) *nodetest.Node {
	m, err := w.StartMirror(name, change, upstreams...)
	w.must(err)
	w.t.Cleanup(func() { w.must(m.Stop()) })
	return m
}

func (w *world) issueAndRevoke() string {
	code, handle := w.police.Issue()
	_, err := w.node.Client.PushBatch(
		w.ctx,
		w.police.Token,
		w.police.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
	)
	w.must(err)
	return code
}

func (w *world) verifyAt(n *nodetest.Node, code string) *verdict.Verdict {
	w.t.Helper()
	v, err := n.Client.Verify(w.ctx, verdict.Request{Credential: code})
	w.must(err)
	return v
}

// waitForFinding waits until n judges a code with a reason.
func (w *world) waitForFinding(n *nodetest.Node, code string, reason verdict.Finding) {
	w.t.Helper()
	w.must(nodetest.WaitFor(w.ctx, n.Name+" says "+string(reason), func() (bool, error) {
		v, err := n.Client.Verify(w.ctx, verdict.Request{Credential: code})
		return err == nil && v.HasFinding(reason), nil
	}))
}

// waitForState waits until the state of n meets a condition.
func (w *world) waitForState(n *nodetest.Node, what string, met func(api.NodeState) bool) (state api.NodeState) {
	w.t.Helper()
	w.must(nodetest.WaitFor(w.ctx, what, func() (_ bool, err error) {
		state, err = n.Client.Node(w.ctx)
		return err == nil && met(state), err
	}))

	return state
}

func hasUpstreamError(s api.NodeState) bool { return s.Mirror.LastError != "" }

// sendRequest returns the status and the problem's code of the response to a request.
func (w *world) sendRequest(n *nodetest.Node, method, path, body string) (int, string) {
	req := trusttest.Must(http.NewRequestWithContext(w.ctx, method, n.URL()+path, strings.NewReader(body)))
	req.Header.Set("Content-Type", "text/plain")
	resp, err := n.HTTP.Do(req)
	w.must(err)
	defer resp.Body.Close()

	var p api.Problem
	_ = json.NewDecoder(resp.Body).Decode(&p) // other bodies have no code
	return resp.StatusCode, p.Code
}

// A mirror of a mirror judges like the node, and refuses what only a node can do.
func TestMirrorOfAMirror(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startSingleNode(t, ctx)
		near := w.startMirror("near", nil, w.node.URL())
		far := w.startMirror("far", nil, near.URL())
		w.must(nodetest.WaitForReady(w.ctx, far))
		valid, handle := w.police.Issue()
		revoked := w.issueAndRevoke()
		w.waitForFinding(far, revoked, verdict.CredentialRevoked)
		for _, code := range []string{valid, revoked, valid[:len(valid)-3] + "000", "no code"} {
			var got, want []byte
			w.must(nodetest.WaitFor(w.ctx, "both judge in one second and by one head", func() (bool, error) {
				a := w.verifyAt(far, code)
				b := w.verifyAt(w.node, code)
				got = trusttest.Must(strictjson.Marshal(a))
				want = trusttest.Must(strictjson.Marshal(b))
				return a.EvaluatedAt == b.EvaluatedAt && reflect.DeepEqual(a.Evidence, b.Evidence), nil
			}))

			if string(got) != string(want) {
				t.Errorf("the mirror says\n%s\nand the node\n%s", got, want)
			}
		}

		status := "/v1/credentials/status?province=310000&handle=" + hex.EncodeToString(handle[:])
		for _, request := range []string{
			"POST /v1/verify/receipt",
			"POST /v1/verify?consistency=linearizable",
			"POST /v1/verify?index=1",
			"GET " + status + "&index=1",
			"POST /v1/status-batches",
			"POST /v1/national-list",
			"GET /v1/authority/batches",
			"GET /v1/snapshot",
			"POST /CertShare/x",
		} {
			method, path, _ := strings.Cut(request, " ")
			got, code := w.sendRequest(far, method, path, valid)
			if got != http.StatusMisdirectedRequest || code != api.CodeNodeOnly {
				t.Errorf("%s = %d %s, want 421 %s", request, got, code, api.CodeNodeOnly)
			}
		}

		byIdentifier := `{"province": "310000", "identifier": "1.2.156.3005.2.1"}`
		got, code := w.sendRequest(far, http.MethodPost, "/v1/credentials/status", byIdentifier)
		if code != api.CodeNodeOnly {
			t.Errorf("a lookup by identifier = %d %s, want %s", got, code, api.CodeNodeOnly)
		}

		for _, path := range []string{
			status, "/v1/national-list", "/v1/credential-types", "/v1/country", "/v1/country/members/310000",
			"/v1/trust-lists/310000/anchors", "/v1/trust-lists/310000/authorities", "/v1/trust-lists/310000/types",
			"/v1/trust-lists", "/v1/trust-lists/310000", "/v1/heads", "/livez", "/metrics", "/console/",
		} {
			if got, code := w.sendRequest(far, http.MethodGet, path, ""); got != http.StatusOK {
				t.Errorf("GET %s = %d %s, want 200", path, got, code)
			}
		}
	})
}

// A mirror that is cut off answers from its folder, also after a restart, until its data is stale.
// One without data gives no verdict.
func TestMirrorWithoutUpstream(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startSingleNode(t, ctx)
		valid, _ := w.police.Issue()
		revoked := w.issueAndRevoke()
		m := w.startMirror("mirror", nil, w.node.URL())
		w.waitForFinding(m, revoked, verdict.CredentialRevoked)
		w.must(errors.Join(w.node.Stop(), m.Stop(), m.Start()))
		w.must(m.CheckReady(w.ctx))
		a := w.verifyAt(m, valid)
		b := w.verifyAt(m, revoked)
		if a.Result != verdict.Valid {
			t.Errorf("after a restart: verdict on the valid credential = %v, want %v", a.Result, verdict.Valid)
		}

		if b.Result != verdict.Invalid {
			t.Errorf("after a restart: verdict on the revoked credential = %v, want %v", b.Result, verdict.Invalid)
		}

		w.must(m.Stop())
		m.Clock = func() time.Time { return time.Now().Add(2 * time.Hour) }
		w.must(m.Start())
		state := w.waitForState(m, "the mirror misses its upstream", hasUpstreamError)
		if state.Kind != api.KindMirror {
			t.Errorf("two hours later: Kind = %v, want %v", state.Kind, api.KindMirror)
		}

		if state.Province != "310000" {
			t.Errorf("two hours later: Province = %q, want 310000", state.Province)
		}

		if state.Mirror.AgeSeconds < 7200 {
			t.Errorf("two hours later: Mirror.AgeSeconds = %v, want at least 7200", state.Mirror.AgeSeconds)
		}

		if len(state.Warnings) == 0 {
			t.Error("two hours later: the mirror has no warnings")
		}

		w.must(m.CheckReady(w.ctx))
		if v := w.verifyAt(m, valid); v.Result != verdict.Indeterminate || !v.HasFinding(verdict.StaleHead) {
			t.Errorf("two hours later the verdict is %s %v, want %s", v.Result, v.Reasons, verdict.StaleHead)
		}

		w.must(errors.Join(m.Stop(), os.RemoveAll(filepath.Join(m.DataDir(), "registry")), m.Start()))
		got, code := w.sendRequest(m, http.MethodPost, "/v1/verify", valid)
		if got != http.StatusServiceUnavailable || code != "not-ready" {
			t.Errorf("without data: POST /v1/verify = %d %s, want 503 not-ready", got, code)
		}

		if m.CheckReady(w.ctx) == nil {
			t.Error("without data: CheckReady() = nil, want an error")
		}
	})
}

func TestMirrorWithWrongPinIsNotReady(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startSingleNode(t, ctx)
		m := w.startMirror("mirror", func(m *nodetest.Node) {
			m.Config.NationalPin = trust.Digest{1}.String()
		}, w.node.URL())

		w.waitForState(m, "the mirror refuses its upstream", hasUpstreamError)
		ready, text, err := m.Client.Ready(w.ctx)
		if ready {
			t.Error("Ready(): the mirror is ready despite the wrong pin")
		}

		if err != nil {
			t.Errorf("Ready(): %v", err)
		}

		if !strings.Contains(text, "federation") {
			t.Errorf("Ready(): text = %q, want it to mention a different federation", text)
		}
	})
}

// A clock that is a day off makes verdicts indeterminate, whether it was wrong from the start or
// not. Its correction ends that.
func TestMirrorWithWrongClock(t *testing.T) {
	for name, offset := range map[string]time.Duration{"ahead": day, "behind": -day} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
				w := startSingleNode(t, ctx)
				var shift atomic.Int64
				shift.Store(int64(offset))
				m := w.startMirror("mirror", func(m *nodetest.Node) {
					m.Clock = func() time.Time { return time.Now().Add(time.Duration(shift.Load())).Round(0) }
				}, w.node.URL())

				claims := w.police.Claims()
				claims.ExpiresAt = trust.TimeOf(time.Now().Add(day / 2))
				code := w.police.Encode(claims)
				for range 2 {
					shift.Store(int64(offset))
					w.waitForState(m, "the mirror doubts its clock", func(s api.NodeState) bool {
						return s.Clock != ""
					})
					v, err := m.Client.Verify(w.ctx, verdict.Request{Credential: code, AcceptStale: true})
					p, ok := errors.AsType[*client.ProblemError](err)
					isNotReady := ok && p.Code == "not-ready"
					isIndeterminate := err == nil && v.Result == verdict.Indeterminate
					if !isNotReady && !isIndeterminate {
						t.Errorf("Verify() = %+v, %v, want indeterminate or not-ready", v, err)
					}

					if m.CheckReady(w.ctx) == nil {
						t.Error("the mirror is ready")
					}

					shift.Store(0)
					w.must(nodetest.WaitForReady(w.ctx, m))
					w.waitForFinding(m, w.issueAndRevoke(), verdict.CredentialRevoked)
					if v := w.verifyAt(m, code); v.Result != verdict.Valid {
						t.Errorf("with the right clock the verdict is %s %v, want valid", v.Result, v.Reasons)
					}
				}
			})
		})
	}
}
