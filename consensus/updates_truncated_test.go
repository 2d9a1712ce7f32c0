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

// assertHandlesInDoubt checks that every way to read the foreign log finds exactly these credentials in
// doubt. CountSubjectsInDoubt also finds one void link.
func assertHandlesInDoubt(t *testing.T, m *node, handles ...string) {
	t.Helper()
	tx := m.ReadTx()
	defer tx.Close()

	p := tx.View.Provinces[foreign]
	found := map[string][]trust.Subject{"Events": nil, "Subjects": nil}
	recordIfInDoubt := func(method string, entries []statuslog.Entry) {
		if statuslog.Fold(entries, now()).Status == statuslog.StatusInDoubt {
			found[method] = append(found[method], entries[0].Subject)
		}
	}

	for _, handle := range handles {
		subject := consensustest.Revocation(handle).Subject
		entries := consensustest.Must(tx.Events(foreign, anyAuthority, statuslog.KindCredential, subject))
		recordIfInDoubt("Events", entries)
	}

	scanErr := tx.EachSubject(
		foreign,
		statuslog.KindCredential,
		trust.Subject{},
		func(_ trust.Subject, entries []statuslog.Entry) error {
			recordIfInDoubt("Subjects", entries)
			return nil
		},
	)

	n, err := state.CountSubjectsInDoubt(consensustest.Must(tx.StoreView()), p, t.Context().Err)
	if scanErr != nil {
		t.Errorf("EachSubject() = %v, want nil", scanErr)
	}

	if err != nil {
		t.Errorf("error of CountSubjectsInDoubt() = %v, want nil", err)
	}

	if n != len(handles)+1 {
		t.Errorf("CountSubjectsInDoubt() = %d, want %d", n, len(handles)+1)
	}

	for method, subjects := range found {
		isMissing := func(handle string) bool {
			return !slices.Contains(subjects, consensustest.Revocation(handle).Subject)
		}

		if len(subjects) != len(handles) || slices.ContainsFunc(handles, isMissing) {
			t.Errorf("%s finds %d credentials in doubt, want %q", method, len(subjects), handles)
		}
	}
}

// A new epoch keeps only the first of a foreign province's four batches. The revocations of "lost"
// and "overruled" are not logged again, so exactly those credentials are in doubt, even after a
// restart. The others were kept, revoked again or reinstated. The dropped link from "linked" to a
// licence is still reported, but its dropped expiry date is not, because a renewal followed it.
func TestTruncatedRevocationsStayInDoubt(t *testing.T) {
	for name, forked := range map[string]bool{"a shorter log": false, "another log": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, defaultConfig)
				c.publishInitialLists()
				p := c.world.Provinces[foreign]
				recordedAt := now() - 3*secondsPerDay
				acceptNextHead := func(l *list.Document) {
					t.Helper()
					p.NextHead(now(), nil)
					if err := c.leader().AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
						t.Fatal(err)
					}
				}

				affirmed := newReinstatement("linked")
				affirmed.Kind = statuslog.KindAffirmation
				kept := p.SignBatch(1, consensustest.Revocation("kept"), affirmed)
				again := p.SignBatch(2, consensustest.Revocation("again"))
				p.Append(recordedAt, kept)
				p.Append(recordedAt, again)
				p.Append(
					recordedAt,
					p.SignBatch(
						3,
						newSuspension("lifted"),
						newSuspension("disowned"),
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
				p.Append(recordedAt, p.SignBatch(4, newReinstatement("lifted"), overruled, linked, renewed))
				acceptNextHead(p.NextList(nil))

				p.ResetLog()
				if forked {
					recordedAt++
				}

				p.Append(recordedAt, kept)
				c.startEpoch(foreign, national.LogState{Size: 1, Root: p.Tree.Root()})
				if got := c.leader().View().Age(foreign, now()); got.Freshness != registry.Unavailable {
					t.Errorf("under the old head the truncated log is %s, want unavailable", got.Freshness)
				}

				time.Sleep(time.Second)
				p.Append(recordedAt+1, again)
				p.Append(recordedAt+1, p.SignBatch(3, newReinstatement("disowned")))
				p.Append(recordedAt+1, p.SignBatch(4, consensustest.Revocation("last")))
				acceptNextHead(p.NextList(func(l *list.List) {
					l.Epoch = 2
					l.Number = 1
					l.Previous = trust.Digest{}
				}))

				assertHandlesInDoubt(t, c.leader(), "lost", "overruled")

				c.stop(c.nodes[0])
				c.start(c.nodes[0])
				c.waitForReplication()
				assertHandlesInDoubt(t, c.leader(), "lost", "overruled")
				tx := c.leader().ReadTx()
				defer tx.Close()

				entries := consensustest.Must(tx.Events(foreign, anyAuthority, linked.Kind, linked.Subject))
				s := statuslog.Fold(entries, now())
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
