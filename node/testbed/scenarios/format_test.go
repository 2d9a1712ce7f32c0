package scenarios_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/mirror/tracker"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Two provinces run different versions and report them to each other. When the national list raises the
// format version, the older node becomes unready and its verdicts indeterminate. An upgrade fixes both.
func TestProvincesWithTwoPrograms(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, oneNode)
		restartWithFormatVersion := func(n *nodetest.Node, reads int) {
			t.Helper()
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}

			n.MaxFormatVersion = reads
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
		}

		const next = national.NewestFormatVersion + 1
		restartWithFormatVersion(p.homeNode, next)
		credential := p.police.Encode(p.police.Claims())
		givesVerdict := func(n *nodetest.Node, want verdict.Result, code verdict.Finding) func() (bool, error) {
			return func() (bool, error) {
				v, err := n.Client.Verify(ctx, verdict.Request{Credential: credential})
				return err == nil && v.Result == want && (code == "" || v.HasFinding(code)), nil
			}
		}

		waitFor := func(what string, condition func() (bool, error)) {
			t.Helper()
			if err := nodetest.WaitFor(ctx, what, condition); err != nil {
				t.Fatal(err)
			}
		}

		waitFor("a verdict elsewhere", givesVerdict(p.otherNode, verdict.Valid, anyFinding))
		reportsVersions := func(n *nodetest.Node, here, there uint64) func() (bool, error) {
			return func() (bool, error) {
				s, err := n.Client.Federation(ctx, "")
				return err == nil &&
					len(s.Provinces) == 2 &&
					s.Provinces[0].FormatVersion == here &&
					s.Provinces[1].FormatVersion == there, nil
			}
		}

		waitFor("what the provinces read, at home", reportsVersions(p.homeNode, next, next-1))
		waitFor("what the provinces read, elsewhere", reportsVersions(p.otherNode, next, next-1))

		// A mirror counts like a node, also for the provinces that never hear from it.
		mirrorToken := trusttest.Must(p.homeNode.AddToken(access.Principal{
			Role:   access.RoleMirror,
			Name:   "pudong",
			Region: "310115",
		}))
		waitFor("that a mirror without a report is not ready", reportsVersions(p.otherNode, next-1, next-1))
		sendMirrorReport := func(release string, version uint64) int {
			body := trusttest.Must(json.Marshal(api.MirrorReport{
				Release:       release,
				FormatVersion: version,
				Heads:         []api.MirrorHead{},
			}))
			r := trusttest.Must(http.NewRequestWithContext(
				ctx,
				http.MethodPost,
				p.homeNode.URL()+tracker.ReportPath,
				bytes.NewReader(body),
			))
			r.Header = http.Header{"Authorization": {"Bearer " + mirrorToken}, "Content-Type": {"application/json"}}
			response := trusttest.Must(
				(&http.Transport{DialContext: p.Network.DialContext, DisableKeepAlives: true}).RoundTrip(r),
			)
			defer response.Body.Close()

			return response.StatusCode
		}

		noVersionStatus := sendMirrorReport("1.3.0", 0)
		badReleaseStatus := sendMirrorReport("\x1b[2J", next)
		if noVersionStatus != http.StatusBadRequest {
			t.Errorf("status of a report without a format version = %v, want %v", noVersionStatus, http.StatusBadRequest)
		}

		if badReleaseStatus != http.StatusBadRequest {
			t.Errorf("status of a report with an invalid release = %v, want %v", badReleaseStatus, http.StatusBadRequest)
		}

		for _, version := range []uint64{next - 1, next} {
			if status := sendMirrorReport("1.4.0-rc.1", version); status != http.StatusOK {
				t.Fatalf("the mirror's report = %d, want 200", status)
			}

			waitFor("what the mirror reads, at home", reportsVersions(p.homeNode, version, next-1))
			waitFor("what the mirror reads, elsewhere", reportsVersions(p.otherNode, version, next-1))
		}

		raise := p.NextNational(func(l *national.List) { l.Policy.FormatVersion = next })
		if _, err := p.homeNode.Client.PublishNationalList(ctx, raise.Raw); err != nil {
			t.Fatal(err)
		}

		waitFor("that the older program leaves it open",
			givesVerdict(p.otherNode, verdict.Indeterminate, verdict.FormatNotRead))
		waitFor("a verdict of the newer program", givesVerdict(p.homeNode, verdict.Valid, anyFinding))
		restartWithFormatVersion(p.otherNode, next)
		waitFor("a verdict after the update", givesVerdict(p.otherNode, verdict.Valid, anyFinding))
	})
}

// A province is ready for a format version only if all its nodes are. Every node must know that,
// because the coordinator may ask any of them, and other provinces hear mostly from the leader.
func TestProvinceReadsWhatItsOldestNodeReads(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		const next = national.NewestFormatVersion + 1
		p := startTwoProvinces(t, ctx, threeNodes)
		nodes := p.Clusters[0].Nodes
		waitForVersion := func(what string, want uint64) {
			t.Helper()
			for _, n := range []*nodetest.Node{nodes[0], nodes[1], p.otherNode} {
				err := nodetest.WaitFor(ctx, what, func() (bool, error) {
					state, err := n.Client.Federation(ctx, "")
					return err == nil && state.Provinces[0].FormatVersion == want, nil
				})
				if err != nil {
					t.Fatal(err)
				}
			}
		}

		upgrade := func(n *nodetest.Node) {
			trusttest.Must(0, n.Stop())
			n.MaxFormatVersion = next
			trusttest.Must(0, n.Start())
		}

		upgrade(nodes[0])
		upgrade(nodes[1])
		waitForVersion("the version of the outdated node", next-1)
		upgrade(nodes[2])
		waitForVersion("the new version", next)
		trusttest.Must(0, nodes[2].Stop())
		waitForVersion("that a node that is down is not ready", next-1)
	})
}
