package node_test

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Two provinces run different versions and report them to each other. When the national list raises the format version, the older node
// becomes unready and its verdicts indeterminate. An upgrade fixes both.
func TestProvincesWithTwoPrograms(t *testing.T) {
	t.Parallel()
	nodetest.Bubble(t, func(t *testing.T, ctx context.Context) {
		p := startPair(t, ctx, 1)
		restart := func(n *nodetest.Node, reads int) {
			t.Helper()
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
			n.Reads = reads
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
		}
		const next = national.NewestFormat + 1
		restart(p.here, next)
		token := issue(t, p.police, p.police.Claims())
		judged := func(n *nodetest.Node, want verdict.Result, code verdict.Finding) func() (bool, error) {
			return func() (bool, error) {
				v, err := n.Client.Verify(ctx, verdict.Request{Credential: token})
				return err == nil && v.Result == want && (code == "" || v.Has(code)), nil
			}
		}
		wait := func(what string, condition func() (bool, error)) {
			t.Helper()
			if err := nodetest.Until(ctx, what, condition); err != nil {
				t.Fatal(err)
			}
		}
		wait("a verdict elsewhere", judged(p.there, verdict.Valid, ""))
		reads := func(n *nodetest.Node, here, there uint64) func() (bool, error) {
			return func() (bool, error) {
				s, err := n.Client.Federation(ctx, "")
				return err == nil && len(s.Provinces) == 2 && s.Provinces[0].FormatVersion == here && s.Provinces[1].FormatVersion == there, nil
			}
		}
		wait("what the provinces read, at home", reads(p.here, next, next-1))
		wait("what the provinces read, elsewhere", reads(p.there, next, next-1))

		raise := p.NextNational(func(l *national.List) { l.Policy.FormatVersion = next })
		if _, err := p.here.Client.PublishNational(ctx, raise.Raw); err != nil {
			t.Fatal(err)
		}
		wait("that the older program leaves it open", judged(p.there, verdict.Indeterminate, verdict.FormatNotRead))
		wait("a verdict of the newer program", judged(p.here, verdict.Valid, ""))
		restart(p.there, next)
		wait("a verdict after the update", judged(p.there, verdict.Valid, ""))
	})
}
