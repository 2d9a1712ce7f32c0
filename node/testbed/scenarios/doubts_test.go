//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror/folder"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A published revocation that a trust list or a new epoch takes back is in doubt at every status
// endpoint of another province, and alarms it.
func TestRevocationThatStopsCounting(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		inbox := t.TempDir()
		f := nodetest.StartForTest(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
			{Province: home, Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{licence}}}},
			{
				Province: elsewhere,
				Configure: func(c *config.Config) {
					c.Federation.Directory = inbox
				},
			},
		}})

		here := f.Clusters[0].Nodes[0]
		there := f.Clusters[1].Nodes[0]
		p := f.Provinces[home]
		police := p.Authorities[0]
		token := trusttest.Must(there.AddOperator("operator"))
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		check(f.PublishAll(ctx))
		check(f.WaitForLists(ctx, there))
		text, handle := police.Issue()
		state := func(number uint64, s statuslog.Status, result verdict.Result) {
			t.Helper()
			_, err := here.Client.PushBatch(ctx, police.Token, police.SignBatch(number, trusttest.Event(handle, s)))
			check(err)
			becomes(t, ctx, there, text, result, "")
		}

		alarm := func(want bool) {
			t.Helper()
			check(nodetest.WaitUntil(ctx, "the warning and the metric follow", func() (bool, error) {
				node, err := there.Client.Node(ctx)
				metrics, _ := there.Client.FetchRaw(ctx, "/metrics")
				warns := slices.ContainsFunc(node.Warnings, func(w string) bool {
					return strings.Contains(w, "in doubt")
				})

				return warns == want &&
					bytes.Contains(metrics, []byte(`hutong_statuses_in_doubt{province="`+home+`"} 1`)) == want, err
			}))
		}

		inDoubt := func() {
			t.Helper()
			becomes(t, ctx, there, text, verdict.Indeterminate, verdict.StatusInDoubt)
			got := trusttest.Must(there.Client.Status(ctx, home, hex.EncodeToString(handle[:]))).Statuses
			if len(got) != 1 || got[0].Status != statuslog.StatusInDoubt {
				t.Errorf("Status() = %+v, want in doubt", got)
			}

			rows := trusttest.Must(client.Feed{
				Client:   there.Client,
				Token:    token,
				Province: home,
			}.Page(ctx, "", 0)).Changes
			if len(rows) == 0 || rows[len(rows)-1].Status != statuslog.StatusInDoubt {
				t.Errorf("the feed has %+v, want it to end in doubt", rows)
			}

			dir := t.TempDir()
			check(nodetest.WaitUntil(ctx, "a new mirror has the doubt", func() (bool, error) {
				return doubtsByFolder(ctx, f, there, dir, text)
			}))

			alarm(true)
		}

		state(1, statuslog.StatusRevoked, verdict.Invalid)
		l := p.DraftList()
		l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool {
			return a.ID == "police"
		})].StatusKeys = []list.StatusKey{{Key: police.StatusKey.Public(), From: 1}}

		check(f.Publish(ctx, l))
		inDoubt()
		state(1, statuslog.StatusValid, verdict.Valid)
		alarm(false)

		// The province loses its log, and its next epoch starts with an empty one.
		state(2, statuslog.StatusRevoked, verdict.Invalid)
		check(here.Stop())
		f.NextNational(func(l *national.List) {
			l.Provinces[0].Epoch = 2
			l.Provinces[0].LogState = &national.LogState{Root: p.Tree.Root()}
		})

		check(f.Clusters[1].PublishNational(ctx, f.National().Raw))
		wants(t, "under the old head",
			judge(t, ctx, there, verdict.Request{Credential: text, AcceptStale: true}), verdict.Indeterminate,
			verdict.EvidenceUnavailable)
		next := p.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		})

		check(
			filestest.NewBase(filestest.Province{
				National: f.National(),
				Head:     p.NextHead(trust.TimeOf(time.Now()), nil),
				List:     next.Raw,
			}).Write(inbox),
		)
		inDoubt()
	})
}

// doubtsByFolder brings a mirror's folder up to date from n, and reports whether it leaves the
// status of a credential in doubt.
func doubtsByFolder(
	ctx context.Context,
	f *nodetest.Federation,
	n *nodetest.Node,
	dir, credential string,
) (bool, error) {
	if err := f.RunMirrorOnce(ctx, n.URL(), n.Config.NationalPinDigest(), dir); err != nil {
		return false, err
	}

	held, err := folder.Open(dir, folder.Config{})
	if err != nil {
		return false, err
	}

	v := held.Judge(credential, verdict.Input{})
	return v.Result == verdict.Indeterminate && v.HasFinding(verdict.StatusInDoubt), held.Close()
}
