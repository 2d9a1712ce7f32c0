package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror/tracker"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A recoveryWorld is a world without other provinces, with a backup and an admitted mirror.
type recoveryWorld struct {
	*world
	operatorToken string // an operator's
	backup        bytes.Buffer
	mirror        *nodetest.Node
}

func startNodeWithMirrorAndBackup(t *testing.T, ctx context.Context) *recoveryWorld {
	w := &recoveryWorld{world: startSingleNode(t, ctx)}
	w.operatorToken = trusttest.Must(w.node.AddOperator("operator"))
	file := filepath.Join(t.TempDir(), "city.token")
	w.must(os.WriteFile(file, []byte(trusttest.Must(w.node.AddToken(access.Principal{
		Role:   access.RoleMirror,
		Name:   "city",
		Region: "310100",
	}))), 0o600))
	w.mirror = w.startMirror("city", func(m *nodetest.Node) {
		m.Config.Mirror.Home = []string{w.node.URL()}
		m.Config.Mirror.TokenFile = file
	}, w.node.URL())

	trusttest.Must(w.node.Client.Snapshot(ctx, w.operatorToken, &w.backup))
	return w
}

// restoreFromBackup restores the node, and returns the mirrors that the report of its recovery names.
func (w *recoveryWorld) restoreFromBackup(afterStart ...func() error) []string {
	w.must(errors.Join(w.node.Stop(), os.RemoveAll(w.node.DataDir())))
	trusttest.Must(node.Restore(
		trusttest.Must(config.Load(w.node.ConfigFile)),
		bytes.NewReader(w.backup.Bytes()),
		repair.RestoreOptions{NoOtherProvince: true},
		w.node.Logger,
	))
	w.must(w.node.Start())
	for _, step := range afterStart {
		w.must(step())
	}

	w.waitForState(w.node, "the recovery has ended", func(s api.NodeState) bool { return s.Loss != nil })
	return trusttest.Must(w.node.Client.LossReport(w.ctx, w.operatorToken)).Mirrors
}

// Only a mirror has the last national list, trust list and revocations. The restored cluster gets
// them back, and the mirror works on.
func TestRecoveryTakesAMirrorsCopy(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startNodeWithMirrorAndBackup(t, ctx)
		good, _ := w.police.Issue()
		next := w.NextNational(nil)
		w.must(errors.Join(w.PublishNational(ctx), w.PublishAll(ctx)))
		lost := []string{w.issueAndRevoke(), w.issueAndRevoke(), w.issueAndRevoke()} // two subtrees
		w.waitForFinding(w.mirror, lost[2], verdict.CredentialRevoked)

		if missedMirrors := w.restoreFromBackup(); len(missedMirrors) > 0 {
			t.Errorf("the report names the mirrors %v, want none", missedMirrors)
		}

		w.must(nodetest.WaitForReady(ctx, w.node))
		w.must(w.WaitForLists(ctx, w.node))
		if got := trusttest.Must(w.node.Client.Node(ctx)).National; got.Digest != next.Digest {
			t.Errorf("the restored node has national list %d, want %d", got.Sequence, next.Sequence)
		}

		for _, code := range lost {
			if v := w.verifyAt(w.node, code); !v.HasFinding(verdict.CredentialRevoked) {
				t.Errorf("the restored node says %s %v, want revoked", v.Result, v.Reasons)
			}
		}

		w.waitForFinding(w.mirror, w.issueAndRevoke(), verdict.CredentialRevoked)
		if v := w.verifyAt(w.mirror, good); v.Result != verdict.Valid {
			t.Errorf("the mirror says %s %v about a good credential, want valid", v.Result, v.Reasons)
		}

		// Outside a recovery, a mirror can hand in nothing.
		req := trusttest.Must(http.NewRequestWithContext(
			ctx,
			http.MethodPost,
			w.node.URL()+tracker.RecoveryCopyPath,
			bytes.NewReader([]byte(`{"level":0,"index":0}`)),
		))
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Authorization", "Bearer "+string(trusttest.Must(os.ReadFile(w.mirror.Config.Mirror.TokenFile))))
		resp := trusttest.Must(w.node.HTTP.Do(req))
		resp.Body.Close()
		if resp.StatusCode != http.StatusConflict {
			t.Errorf("POST %s after the recovery = %d, want 409", tracker.RecoveryCopyPath, resp.StatusCode)
		}
	})
}

// A node is restored from a backup while the mirror "city", which alone has a later revocation, is
// down. The recovery ends anyway, and its report names the mirror. The restarted mirror sees that
// the node contradicts its copy, and no longer calls itself fresh.
func TestRecoveryNamesAMirrorThatItMissed(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startNodeWithMirrorAndBackup(t, ctx)
		good, _ := w.police.Issue()
		lost := w.issueAndRevoke()
		w.waitForFinding(w.mirror, lost, verdict.CredentialRevoked)
		w.must(w.mirror.Stop())
		if missedMirrors := w.restoreFromBackup(); !slices.Equal(missedMirrors, []string{"city"}) {
			t.Errorf("the report names the mirrors %v, want city", missedMirrors)
		}

		w.must(w.mirror.Start())
		w.waitForFinding(w.mirror, good, verdict.ProvinceEquivocating)
		state := trusttest.Must(w.mirror.Client.Node(ctx))
		if trusttest.Must(w.mirror.Client.Addresses(ctx)).Self.Fresh {
			t.Errorf("the mirror calls itself fresh in the state %+v", state.Mirror)
		}

		// The node knows that it may have lost revocations, until its operator has read the report.
		w.waitForFinding(w.node, lost, verdict.StatusesMayBeLost)
		token := trusttest.Must(w.node.AddOperator("reader"))
		report := trusttest.Must(w.node.Client.LossReport(ctx, token))
		trusttest.Must(w.node.Client.AcknowledgeLoss(ctx, token, report.Finished))

		// A client of both gets both verdicts right. For good, the mirror reports the conflict but is
		// not fresh, so the client takes the node's verdict. For lost, the mirror still has the
		// revocation that the node has lost, and an invalid verdict is final. Each credential gets a
		// new client, so that the mirror is asked first.
		for code, want := range map[string]verdict.Result{good: verdict.Valid, lost: verdict.Invalid} {
			both := trusttest.Must(client.New(w.mirror.URL()+","+w.node.URL(), client.Config{HTTP: w.node.HTTP}))
			if v, err := both.Verify(ctx, verdict.Request{Credential: code}); err != nil || v.Result != want {
				t.Errorf("a client of the mirror and the node gets %s, %v, want %s", v.Result, err, want)
			}

			both.Close()
		}
	})
}

// The mirror "city" has two revocations that are not in the backup, but the coordinator restarts
// the log (a new epoch) from just the first. The restored node must end up with exactly that log,
// and its recovery report must name the mirror.
func TestRecoveryNamesAMirrorBeyondThePinnedLog(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startNodeWithMirrorAndBackup(t, ctx)
		w.waitForFinding(w.mirror, w.issueAndRevoke(), verdict.CredentialRevoked)
		pinned := trusttest.Must(w.node.Client.Node(ctx)).Provinces[0].Log
		w.waitForFinding(w.mirror, w.issueAndRevoke(), verdict.CredentialRevoked)
		w.must(w.mirror.Stop()) // until the cluster has the national list
		w.NextNational(func(l *national.List) {
			l.Provinces[0].Epoch = 2
			l.Provinces[0].LogState = &national.LogState{Size: pinned.Size, Root: pinned.Root}
		})

		missedMirrors := w.restoreFromBackup(func() error { return w.PublishNational(ctx) }, w.mirror.Start)
		if !slices.Equal(missedMirrors, []string{"city"}) {
			t.Errorf("the report names the mirrors %v, want city", missedMirrors)
		}

		if got := trusttest.Must(w.node.Client.Node(ctx)).Provinces[0].Log.Root; got != pinned.Root {
			t.Errorf("the log has the root %s, want the pinned %s", got, pinned.Root)
		}
	})
}
