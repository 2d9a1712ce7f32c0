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
		p := startPair(t, ctx, 1)
		restart := func(n *nodetest.Node, reads int) {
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
		restart(p.here, next)
		token := issue(t, p.police, p.police.Claims())
		judged := func(n *nodetest.Node, want verdict.Result, code verdict.Finding) func() (bool, error) {
			return func() (bool, error) {
				v, err := n.Client.Verify(ctx, verdict.Request{Credential: token})
				return err == nil && v.Result == want && (code == "" || v.HasFinding(code)), nil
			}
		}

		wait := func(what string, condition func() (bool, error)) {
			t.Helper()
			if err := nodetest.WaitUntil(ctx, what, condition); err != nil {
				t.Fatal(err)
			}
		}

		wait("a verdict elsewhere", judged(p.there, verdict.Valid, ""))
		reads := func(n *nodetest.Node, here, there uint64) func() (bool, error) {
			return func() (bool, error) {
				s, err := n.Client.Federation(ctx, "")
				return err == nil &&
					len(s.Provinces) == 2 &&
					s.Provinces[0].FormatVersion == here &&
					s.Provinces[1].FormatVersion == there, nil
			}
		}

		wait("what the provinces read, at home", reads(p.here, next, next-1))
		wait("what the provinces read, elsewhere", reads(p.there, next, next-1))

		// A mirror counts like a node, also for the provinces that never hear from it.
		mirror := trusttest.Must(p.here.AddToken(access.Principal{
			Role:   access.RoleMirror,
			Name:   "pudong",
			Region: "310115",
		}))
		report := func(release string, version uint64) int {
			body := trusttest.Must(json.Marshal(api.MirrorReport{
				Release:       release,
				FormatVersion: version,
				Heads:         []api.MirrorHead{},
			}))
			r := trusttest.Must(http.NewRequestWithContext(
				ctx,
				http.MethodPost,
				p.here.URL()+tracker.ReportPath,
				bytes.NewReader(body),
			))
			r.Header = http.Header{"Authorization": {"Bearer " + mirror}, "Content-Type": {"application/json"}}
			response := trusttest.Must(
				(&http.Transport{DialContext: p.Network.DialContext, DisableKeepAlives: true}).RoundTrip(r),
			)
			defer response.Body.Close()

			return response.StatusCode
		}

		a := report("1.0.0", 0)
		b := report("\x1b[2J", next)
		if a != http.StatusBadRequest || b != http.StatusBadRequest {
			t.Errorf("reports without a format version and with a bad release = %d, %d, want 400", a, b)
		}

		for _, version := range []uint64{next - 1, next} {
			if status := report("1.0.0-rc.1", version); status != http.StatusOK {
				t.Fatalf("the mirror's report = %d, want 200", status)
			}

			wait("what the mirror reads, at home", reads(p.here, version, next-1))
			wait("what the mirror reads, elsewhere", reads(p.there, version, next-1))
		}

		raise := p.NextNational(func(l *national.List) { l.Policy.FormatVersion = next })
		if _, err := p.here.Client.PublishNationalList(ctx, raise.Raw); err != nil {
			t.Fatal(err)
		}

		wait("that the older program leaves it open", judged(p.there, verdict.Indeterminate, verdict.FormatNotRead))
		wait("a verdict of the newer program", judged(p.here, verdict.Valid, ""))
		restart(p.there, next)
		wait("a verdict after the update", judged(p.there, verdict.Valid, ""))
	})
}
