package consensus

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// checkDoubts checks that every way to read the foreign log finds exactly these credentials in
// doubt. CountSubjectsInDoubt also finds one void link.
func checkDoubts(t *testing.T, m *node, handles ...string) {
	t.Helper()
	d := m.ReadTx()
	defer d.Close()

	p := d.View.Provinces[foreign]
	found := map[string][]trust.Subject{"Events": nil, "Subjects": nil}
	note := func(way string, entries []statuslog.Entry) {
		if statuslog.Fold(entries, now()).Status == statuslog.StatusInDoubt {
			found[way] = append(found[way], entries[0].Subject)
		}
	}

	for _, handle := range handles {
		note(
			"Events",
			consensustest.Must(
				d.Events(foreign, "", statuslog.KindCredential, consensustest.Revocation(handle).Subject),
			),
		)
	}

	all := d.EachSubject(
		foreign,
		statuslog.KindCredential,
		trust.Subject{},
		func(_ trust.Subject, entries []statuslog.Entry) error {
			note("Subjects", entries)
			return nil
		},
	)

	n, err := state.CountSubjectsInDoubt(consensustest.Must(d.StoreView()), p, t.Context().Err)
	if all != nil {
		t.Errorf("EachSubject() = %v, want nil", all)
	}

	if err != nil {
		t.Errorf("error of CountSubjectsInDoubt() = %v, want nil", err)
	}

	if n != len(handles)+1 {
		t.Errorf("CountSubjectsInDoubt() = %d, want %d", n, len(handles)+1)
	}

	for way, subjects := range found {
		lacks := func(handle string) bool {
			return !slices.Contains(subjects, consensustest.Revocation(handle).Subject)
		}

		if len(subjects) != len(handles) || slices.ContainsFunc(handles, lacks) {
			t.Errorf("%s finds %d credentials in doubt, want %q", way, len(subjects), handles)
		}
	}
}

// The events that a new epoch truncates stay in doubt until the province logs them again or the
// authority settles them. That survives a restart.
func TestTruncatedRevocationsStayInDoubt(t *testing.T) {
	for name, forked := range map[string]bool{"a shorter log": false, "another log": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, nil)
				c.begin()
				p := c.world.Provinces[foreign]
				ago := now() - 3*dayLong
				accept := func(l *list.Document) {
					t.Helper()
					p.NextHead(now(), nil)
					if err := c.leader().AcceptUpdate(t.Context(), update(p, l, 0)); err != nil {
						t.Fatal(err)
					}
				}

				affirmed := lifted("linked")
				affirmed.Kind = statuslog.KindAffirmation
				kept := p.SignBatch(1, consensustest.Revocation("kept"), affirmed)
				again := p.SignBatch(2, consensustest.Revocation("again"))
				p.Append(ago, kept)
				p.Append(ago, again)
				p.Append(
					ago,
					p.SignBatch(
						3,
						suspended("lifted"),
						suspended("disowned"),
						consensustest.Revocation("lost"),
						consensustest.Revocation("overruled"),
					),
				)
				overruled := consensustest.Revocation("overruled")
				overruled.Status = statuslog.StatusValid
				renewed := affirmed
				linked := renewed
				linked.Effective = renewed.Effective - 2
				linked.Expires = renewed.Effective - 1
				linked.Licence = &trust.Subject{1}
				p.Append(ago, p.SignBatch(4, lifted("lifted"), overruled, linked, renewed))
				accept(p.NextList(nil))

				p.ResetLog()
				if forked {
					ago++
				}

				p.Append(ago, kept)
				c.newEpoch(foreign, national.LogState{Size: 1, Root: p.Tree.Root()})
				if got := c.leader().View().Age(foreign, now()); got.Freshness != registry.Unavailable {
					t.Errorf("under the old head the truncated log is %s, want unavailable", got.Freshness)
				}

				time.Sleep(time.Second)
				p.Append(ago+1, again)
				p.Append(ago+1, p.SignBatch(3, lifted("disowned")))
				p.Append(ago+1, p.SignBatch(4, consensustest.Revocation("last")))
				accept(p.NextList(func(l *list.List) {
					l.Epoch = 2
					l.Number = 1
					l.Previous = trust.Digest{}
				}))

				checkDoubts(t, c.leader(), "lost", "overruled")

				c.stop(c.nodes[0])
				c.start(c.nodes[0])
				c.settle()
				checkDoubts(t, c.leader(), "lost", "overruled")
				d := c.leader().ReadTx()
				defer d.Close()

				s := statuslog.Fold(consensustest.Must(d.Events(foreign, "", linked.Kind, linked.Subject)), now())
				if s.VoidLinkEntry == nil {
					t.Fatal("after a renewal: VoidLinkEntry is nil")
				}

				if *s.VoidLinkEntry.Licence != *linked.Licence {
					t.Errorf("after a renewal: licence of the void link = %v, want %v",
						*s.VoidLinkEntry.Licence, *linked.Licence)
				}

				if s.VoidExpiryEntry != nil {
					t.Errorf("after a renewal: VoidExpiryEntry = %+v, want nil", s.VoidExpiryEntry)
				}
			})
		})
	}
}
