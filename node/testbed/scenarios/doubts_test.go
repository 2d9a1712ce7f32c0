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

// If a trust list or a new epoch excludes a published revocation, another province reports the
// status as in doubt at every endpoint, and raises an alarm.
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

		homeNode := f.Clusters[0].Nodes[0]
		otherNode := f.Clusters[1].Nodes[0]
		p := f.Provinces[home]
		police := p.Authorities[0]
		token := trusttest.Must(otherNode.AddOperator("operator"))
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		must(f.PublishAll(ctx))
		must(f.WaitForLists(ctx, otherNode))
		text, handle := police.Issue()
		pushAndWaitForResult := func(number uint64, s statuslog.Status, result verdict.Result) {
			t.Helper()
			_, err := homeNode.Client.PushBatch(ctx, police.Token, police.SignBatch(number, trusttest.Event(handle, s)))
			must(err)
			waitForVerdict(t, ctx, otherNode, text, result, anyFinding)
		}

		waitForDoubtAlarm := func(want bool) {
			t.Helper()
			must(nodetest.WaitFor(ctx, "the warning and the metric follow", func() (bool, error) {
				node, err := otherNode.Client.Node(ctx)
				metrics, _ := otherNode.Client.FetchRaw(ctx, "/metrics")
				warns := slices.ContainsFunc(node.Warnings, func(w string) bool {
					return strings.Contains(w, "in doubt")
				})

				return warns == want &&
					bytes.Contains(metrics, []byte(`hutong_statuses_in_doubt{province="`+home+`"} 1`)) == want, err
			}))
		}

		assertInDoubtEverywhere := func() {
			t.Helper()
			waitForVerdict(t, ctx, otherNode, text, verdict.Indeterminate, verdict.StatusInDoubt)
			got := trusttest.Must(otherNode.Client.Status(ctx, home, hex.EncodeToString(handle[:]))).Statuses
			if len(got) != 1 || got[0].Status != statuslog.StatusInDoubt {
				t.Errorf("Status() = %+v, want in doubt", got)
			}

			feed := client.Feed{Client: otherNode.Client, Token: token, Province: home}
			rows := trusttest.Must(feed.Page(ctx, "", 0)).Changes
			if len(rows) == 0 || rows[len(rows)-1].Status != statuslog.StatusInDoubt {
				t.Errorf("the feed has %+v, want it to end in doubt", rows)
			}

			dir := t.TempDir()
			must(nodetest.WaitFor(ctx, "a new mirror has the doubt", func() (bool, error) {
				return isInDoubtAtMirror(ctx, f, otherNode, dir, text)
			}))

			waitForDoubtAlarm(present)
		}

		pushAndWaitForResult(1, statuslog.StatusRevoked, verdict.Invalid)

		// The next list trusts the status key only from log position 1, which excludes the revocation
		// at position 0.
		l := p.DraftList()
		i := slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == "police" })
		l.Anchors[i].StatusKeys = []list.StatusKey{{Key: police.StatusKey.Public(), From: 1}}

		must(f.Publish(ctx, l))
		assertInDoubtEverywhere()

		// A new statement by the authority clears the doubt. It reuses the excluded batch number.
		pushAndWaitForResult(1, statuslog.StatusValid, verdict.Valid)
		waitForDoubtAlarm(absent)

		// The province loses its log, and its next epoch starts with an empty one.
		pushAndWaitForResult(2, statuslog.StatusRevoked, verdict.Invalid)
		must(homeNode.Stop())
		f.NextNational(func(l *national.List) {
			l.Provinces[0].Epoch = 2
			l.Provinces[0].LogState = &national.LogState{Root: p.Tree.Root()}
		})

		must(f.Clusters[1].PublishNational(ctx, f.National().Raw))
		assertVerdict(t, "under the old head",
			verifyAt(t, ctx, otherNode, verdict.Request{Credential: text, AcceptStale: true}),
			verdict.Indeterminate, verdict.EvidenceUnavailable)
		next := p.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		})

		must(
			filestest.NewBase(filestest.Province{
				National: f.National(),
				Head:     p.NextHead(trust.TimeOf(time.Now()), nil),
				List:     next.Raw,
			}).Write(inbox),
		)
		assertInDoubtEverywhere()
	})
}

// isInDoubtAtMirror brings a mirror's folder up to date from n, and reports whether it leaves the
// status of a credential in doubt.
func isInDoubtAtMirror(
	ctx context.Context,
	f *nodetest.Federation,
	n *nodetest.Node,
	dir, credential string,
) (bool, error) {
	if err := f.RunMirrorOnce(ctx, n.URL(), n.Config.NationalPinDigest(), dir); err != nil {
		return false, err
	}

	mirrorFolder, err := folder.Open(dir, folder.Config{})
	if err != nil {
		return false, err
	}

	v := mirrorFolder.Judge(credential, verdict.Input{})
	return v.Result == verdict.Indeterminate && v.HasFinding(verdict.StatusInDoubt), mirrorFolder.Close()
}
