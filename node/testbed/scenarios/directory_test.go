//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror/folder"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A revocation is in no backup, and the only other province never answers. A memory stick gives it
// back to the restored cluster, also after the coordinator has ended the epoch of the stick's head.
func TestRecoveryTakesItsOwnDataFromADirectory(t *testing.T) {
	for name, newEpoch := range map[string]bool{"the same epoch": false, "a new epoch": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
				must := func(errs ...error) {
					t.Helper()
					if err := errors.Join(errs...); err != nil {
						t.Fatal(err)
					}
				}

				written := t.TempDir()
				stick := filepath.Join(t.TempDir(), "stick")
				f := nodetest.StartForTest(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
					{
						Province:    home,
						Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{licence}}},
						Configure: func(c *config.Config) {
							c.Federation.Directory = stick
						},
					},
					{Province: elsewhere},
				}})

				homeNode := f.Clusters[0].Nodes[0]
				police := f.Provinces[home].Authorities[0]
				token := trusttest.Must(homeNode.AddOperator("operator"))
				must(f.PublishAll(ctx), f.WaitForLists(ctx, homeNode), f.Clusters[1].Nodes[0].Stop())
				var backup bytes.Buffer
				trusttest.Must(homeNode.Client.Snapshot(ctx, token, &backup))
				code, handle := police.Issue()
				trusttest.Must(homeNode.Client.PushBatch(
					ctx,
					police.Token,
					police.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
				))
				mirror := t.TempDir()
				must(nodetest.WaitFor(ctx, "the stick has the revocation", func() (bool, error) {
					source := files.NewHTTPSource(homeNode.URL(), f.HTTP, "")
					err := errors.Join(
						files.NewWriter(files.WriterConfig{Dir: written, Source: source}).WriteOnce(ctx),
						f.RunMirrorOnce(ctx, written, homeNode.Config.NationalPinDigest(), mirror),
					)
					if err != nil {
						return false, nil
					}

					mirrorFolder := trusttest.Must(folder.Open(mirror, folder.Config{}))
					isRevoked := mirrorFolder.Judge(code, verdict.Input{}).HasFinding(verdict.CredentialRevoked)
					return isRevoked, mirrorFolder.Close()
				}))

				original, _, err := homeNode.ProvinceState(ctx, home)
				must(err, homeNode.Stop(), os.RemoveAll(homeNode.DataDir()))
				trusttest.Must(node.Restore(
					trusttest.Must(config.Load(homeNode.ConfigFile)),
					bytes.NewReader(backup.Bytes()),
					repair.RestoreOptions{},
					homeNode.Logger,
				))
				must(homeNode.Start())
				homeNode.Client.Close()
				if newEpoch {
					n := f.NextNational(func(l *national.List) {
						l.Provinces[0].Epoch = 2
						l.Provinces[0].LogState = &national.LogState{Size: original.Log.Size, Root: original.Log.Root}
					})

					must(f.Clusters[0].PublishNational(ctx, n.Raw))
				}

				// Plug in the stick.
				must(os.Rename(written, stick))
				must(nodetest.WaitFor(ctx, "the cluster has its batch back", func() (bool, error) {
					p, _, err := homeNode.ProvinceState(ctx, home)
					return err == nil && p.Log.Size == 1, nil
				}))

				// Stop waiting for the other province.
				must(homeNode.Client.ChangeMember(ctx, token, "give-up", api.GiveUpRequest{Province: elsewhere}))
				must(nodetest.WaitFor(ctx, "the recovery has ended", func() (bool, error) {
					state, err := homeNode.Client.Node(ctx)
					return state.Recovering == "", err
				}))

				if newEpoch {
					first := f.Provinces[home].DraftList()
					first.Epoch = 2
					first.Number = 1
					first.Previous = trust.Digest{}
					must(f.Publish(ctx, first))
				}

				must(nodetest.WaitForReady(ctx, homeNode))
				waitForVerdict(t, ctx, homeNode, code, verdict.Invalid, verdict.CredentialRevoked)
			})
		})
	}
}
