package scenarios_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/mirror/folder"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The mirror "outer" writes its data into a directory. A simulated one-way gateway copies the files
// to the mirror "inner", and a plain web server offers them to the mirror "served". A revocation
// must reach the verdicts of both, and the change feed and data directory of "inner".
func TestRevocationPassesADirectory(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		f := nodetest.StartReady(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{
			Province:    "310000",
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
		}}})
		home := f.Nodes()[0]
		police := f.Provinces["310000"].Authorities[0]
		out := t.TempDir()
		in := t.TempDir()
		gate := filestest.NewGate(filestest.GateConfig{SourceDir: out, DestDir: in})
		web := f.Network.NewUnstartedServer(http.StripPrefix(files.URLPath, http.FileServer(http.Dir(out))))
		web.Start()
		t.Cleanup(web.Close)
		startMirror := func(name, publish, upstream string) *nodetest.Node {
			m := trusttest.Must(f.StartMirror(name, func(m *nodetest.Node) {
				m.Config.Mirror.Publish = publish
			}, upstream))

			t.Cleanup(func() { _ = m.Stop() })
			return m
		}

		startMirror("outer", out, home.URL())
		inner := startMirror("inner", "", in)
		served := startMirror("served", "", web.URL)
		code, handle := police.Issue()
		waitForResultAtMirrors := func(want verdict.Result) {
			t.Helper()
			for _, m := range []*nodetest.Node{inner, served} {
				must(nodetest.WaitFor(ctx, m.Name+" says "+string(want), func() (bool, error) {
					v, err := m.Client.Verify(ctx, verdict.Request{Credential: code})
					return err == nil && v.Result == want, gate.Step()
				}))
			}

			mirrorFolder, err := folder.Open(inner.DataDir(), folder.Config{Pin: f.NationalLists[0].Digest})
			must(err)
			defer mirrorFolder.Close()

			if got := mirrorFolder.Judge(code, verdict.Input{}); got.Result != want {
				t.Errorf("the folder says %+v, want %s", got, want)
			}
		}

		waitForResultAtMirrors(verdict.Valid)
		feed := client.Feed{Client: inner.Client, Province: "310000"}
		next := trusttest.Must(feed.Page(ctx, "", 0)).Next
		event := trusttest.Event(handle, statuslog.StatusRevoked)
		trusttest.Must(home.Client.PushBatch(ctx, police.Token, police.NextBatch(event)))
		waitForResultAtMirrors(verdict.Invalid)
		page, err := feed.Page(ctx, next, 0)
		if err != nil {
			t.Fatalf("Page(): %v", err)
		}

		if len(page.Changes) != 1 || page.Changes[0].Subject != event.Subject {
			t.Errorf("Page(): Changes = %+v, want only the revocation", page.Changes)
		}

		if page.Reset != "" {
			t.Errorf("Page(): Reset = %q, want none", page.Reset)
		}

		page, err = feed.Page(ctx, "1.0.99.1.0000000000000001", 0)
		if err != nil {
			t.Fatalf("Page(a cursor beyond the log): %v", err)
		}

		if page.Reset == "" || page.Reset == api.ResetStart {
			t.Errorf("Page(a cursor beyond the log): Reset = %q, want a reset other than %q",
				page.Reset, api.ResetStart)
		}

		if _, err := folder.Open(inner.DataDir(), folder.Config{Pin: trust.Digest{1}}); err == nil {
			t.Error("Open(another pin) succeeded")
		}
	})
}
