package consensus

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// signNationalListChanging signs the next national list with a changed entry.
func (c *cluster) signNationalListChanging(code trust.Province, change func(*national.Province)) *national.Document {
	return c.world.NextNational(func(l *national.List) {
		change(&l.Provinces[slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == code })])
	})
}

func setStatus(e *national.Province, status national.Status) {
	e.History = append(slices.Clone(e.History), national.Period{Status: e.Status, Since: e.Since})
	e.Status = status
	e.Since++
}

// signCompromiseNotice signs a national list that suspends a province as compromised and pins last
// as its last genuine head.
func (c *cluster) signCompromiseNotice(last *head.Document) *national.Document {
	return c.signNationalListChanging(last.Province, func(e *national.Province) {
		setStatus(e, national.Suspended)
		e.Compromised = new(last.CompromiseEntry())
	})
}

// signEpochWithNewKeys signs the national list that begins epoch 2 under new keys, and a first trust
// list with the anchors of pinned.
func (c *cluster) signEpochWithNewKeys(pinned *list.Document) (*national.Document, *list.Document) {
	n := c.signNationalListChanging(pinned.Province, func(e *national.Province) {
		setStatus(e, national.Admitted)
		e.Epoch = 2
		e.LogState = &e.Compromised.Log
		e.ListKeys = []national.Key{
			consensustest.Must(national.NewKey(consensustest.Key("new list"), national.RoleList, e.Code)),
		}
		e.HeadKeys = []national.Key{
			consensustest.Must(national.NewKey(consensustest.Key("new head"), national.RoleHead, e.Code)),
		}
	})

	l := pinned.List
	l.Epoch = 2
	return n, consensustest.Must(list.Read(consensustest.Must(l.Sign(consensustest.Key("new list")))))
}

func addAttackerAnchor(l *list.List) {
	a := l.Anchors[len(l.Anchors)-1]
	a.ID = "thief"
	a.StatusKeys = []list.StatusKey{{Key: consensustest.Key("thief").Public()}}
	l.Anchors = append(l.Anchors, a)
}

// assertAtPinnedHead checks that a node has the pinned head and list, and that the suspension of "a" is
// not lifted.
func assertAtPinnedHead(t *testing.T, m *node, last *head.Document) {
	t.Helper()
	p := m.View().Provinces[last.Province]
	if !p.HasUsableList() {
		t.Fatalf("%s: HasUsableList() = false, want true", p.Code)
	}

	if p.Head.Digest != last.Digest {
		t.Fatalf("%s: head digest = %v, want %v", p.Code, p.Head.Digest, last.Digest)
	}

	if p.List.Digest != last.TrustList.Digest {
		t.Fatalf("%s: trust list digest = %v, want %v", p.Code, p.List.Digest, last.TrustList.Digest)
	}

	if got := logState(m, p.Code); got != last.Log {
		t.Fatalf("%s: log = %+v, want %+v", p.Code, got, last.Log)
	}

	if p.Equivocation != nil {
		t.Fatalf("%s: Equivocation = %+v, want nil", p.Code, p.Equivocation)
	}

	assertHandleStatus(t, m, p.Code, "a", statuslog.StatusSuspended)
}

func assertHandleStatus(t *testing.T, m *node, p trust.Province, handle string, want statuslog.Status) {
	t.Helper()
	tx := m.ReadTx()
	defer tx.Close()

	entries, err := tx.Events(
		p,
		consensustest.Police,
		statuslog.KindCredential,
		consensustest.Revocation(handle).Subject,
	)
	if got := statuslog.Fold(entries, math.MaxInt64).Status; err != nil || got != want {
		t.Errorf("status of %q = %s, %v, want %s", handle, got, err, want)
	}
}

// An attacker with a foreign province's keys lifts a suspension and adds an anchor. The coordinator
// then names (pins) the last genuine head. The cluster returns to that head and its list and log,
// whichever heads it had accepted. The province continues from there in a new epoch.
func TestCompromiseRollsBackAnotherProvince(t *testing.T) {
	for name, seen := range map[string]struct{ honest, attacker bool }{
		"accepted both":                     {honest: true, attacker: true},
		"accepted only the attacker's head": {attacker: true},
		"stopped at the pinned head":        {honest: true},
		"joins later":                       {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, defaultConfig)
				c.publishInitialLists()
				p := c.world.Provinces[foreign]
				mustAcceptUpdate := func(u registry.Update) {
					t.Helper()
					if err := c.leader().AcceptUpdate(t.Context(), u); err != nil {
						t.Fatal(err)
					}
				}

				pinned := p.NextList(nil)
				p.Append(now(), p.SignBatch(1, newSuspension("a")))
				last := p.NextHead(now(), nil)
				honest := newFullUpdate(p, pinned)
				if seen.honest {
					mustAcceptUpdate(honest)
				}

				forgedBatch := p.SignBatch(2, newReinstatement("a"), newSuspension("later"), newReinstatement("later"))
				p.Append(now(), forgedBatch)
				forged := p.NextList(addAttackerAnchor)
				p.NextHead(now(), nil)
				attacker := newFullUpdate(p, forged)
				if seen.attacker {
					mustAcceptUpdate(attacker)

					// The attacker also equivocates, which stops the acceptance of heads.
					p.NextHead(now()+1, func(h *head.Head) { h.Sequence-- })
					assertRefused(t, "a second head 2",
						c.leader().AcceptUpdate(t.Context(), newFullUpdate(p, noList)), trust.Equivocation)
				}

				c.mustAcceptNationalLists(c.signCompromiseNotice(last))
				if !seen.honest {
					stored := c.leader().View().Provinces[foreign]
					if stored.List != nil {
						t.Errorf("without the pinned head: trust list %d is stored, want none", stored.List.Number)
					}

					if stored.Head != nil {
						t.Errorf("without the pinned head: head %d is stored, want none", stored.Head.Sequence)
					}

					assertRefused(t, "the forged head",
						c.leader().AcceptUpdate(t.Context(), attacker), trust.WrongSuccession)
					mustAcceptUpdate(honest)
				}

				assertAtPinnedHead(t, c.leader(), last)
				assertRefused(t, "the forged head",
					c.leader().AcceptUpdate(t.Context(), attacker), trust.WrongSuccession)
				c.mustAcceptNationalLists(c.world.NextNational(nil))
				c.stop(c.nodes[0])
				c.start(c.nodes[0])
				assertAtPinnedHead(t, c.leader(), last)

				n, first := c.signEpochWithNewKeys(pinned)
				c.mustAcceptNationalLists(n)
				h := last.Head
				h.Epoch = 2
				h.TrustList.Digest = first.Digest
				mustAcceptUpdate(registry.Update{
					Province:       foreign,
					Head:           consensustest.Must(h.Sign(consensustest.Key("new head"))),
					List:           first.Raw,
					FirstLeafIndex: 1,
				})
				stored := c.leader().View().Provinces[foreign]
				if !stored.HasUsableList() {
					t.Error("in epoch 2: HasUsableList() = false, want true")
				}

				if stored.DroppedEntries != "" {
					t.Errorf("in epoch 2: DroppedEntries = %q, want none", stored.DroppedEntries)
				}

				assertHandleStatus(t, c.leader(), foreign, "a", statuslog.StatusSuspended)
				if seen.attacker { // the suspension may be honest, and the lift the attacker's
					assertHandleStatus(t, c.leader(), foreign, "later", statuslog.StatusInDoubt)
				}
			})
		})
	}
}

// An attacker uses the province's own cluster to lift a suspension and add an anchor. The
// coordinator names the last genuine head, and starts an epoch with new keys. The suspension is in
// force again, and a trust list without the attacker's anchor is accepted.
func TestCompromiseRollsBackTheLocalProvince(t *testing.T) {
	for name, atOnce := range map[string]bool{"one list at a time": false, "both lists at once": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				clock := new(jumpingClock)
				c := startCluster(t, 3, clock.configure)
				c.publishInitialLists()
				p := c.world.Provinces[local]
				m := c.leader()
				consensustest.Must(m.AppendBatch(t.Context(), p.SignBatch(1, newSuspension("a"))))
				last := c.waitForPublication().View().Provinces[local].Head
				clock.jump(time.Hour) // of the heads within an hour, a cluster remembers the last
				batch := p.SignBatch(2, newReinstatement("a"), newSuspension("later"), newReinstatement("later"))
				consensustest.Must(m.AppendBatch(t.Context(), batch))
				consensustest.Must(m.PublishTrustListWithIndex(t.Context(), p.NextList(addAttackerAnchor).Raw))
				c.waitForPublication()

				notice := c.signCompromiseNotice(last)
				if !atOnce {
					c.mustAcceptNationalLists(notice)
					_, err := m.AppendBatch(t.Context(), p.SignBatch(2, newReinstatement("a")))
					assertRefused(t, "a batch in the compromised epoch", err, trust.NotReady)
					assertRefused(t, "the attacker's list again",
						m.PublishTrustList(t.Context(), p.Lists[1].Raw), trust.NotReady)
					time.Sleep(time.Minute)
					assertAtPinnedHead(t, m, last)
				}

				n, first := c.signEpochWithNewKeys(p.Lists[0])
				c.mustAcceptNationalLists(notice, n)
				c.waitForReplication()

				// The restarted follower loads a state without a list. The others have dropped theirs.
				for _, follower := range c.nodes {
					if follower != m {
						c.stop(follower)
						c.start(follower)
						break
					}
				}

				c.mustAcceptNationalLists(c.world.NextNational(nil))
				c.assertStatesEqual()
				consensustest.Must(m.PublishTrustListWithIndex(t.Context(), first.Raw))
				assertHandleStatus(t, m, local, "a", statuslog.StatusSuspended)
				assertHandleStatus(t, m, local, "later", statuslog.StatusInDoubt)
				if receipt := c.revokeHandleInBatch("b", 2); receipt.Position != 2 {
					t.Errorf("position of the next batch = %d, want 2: the attacker's is not used again",
						receipt.Position)
				}

				c.stop(c.nodes[2])
				c.start(c.nodes[2])
				c.waitForReplication()
				c.assertStatesEqual()
			})
		})
	}
}

// A suspended province can still append batches. A withdrawn one can neither append nor publish.
func TestWithdrawnProvinceGivesNoReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[local]
		m := c.leader()
		last := c.waitForPublication().View().Provinces[local].Head.CompromiseEntry().Head
		c.mustAcceptNationalLists(c.signNationalListChanging(local, func(e *national.Province) {
			setStatus(e, national.Suspended)
		}))

		c.revokeHandleInBatch("counts after a readmission", 1)
		c.mustAcceptNationalLists(c.signNationalListChanging(local, func(e *national.Province) {
			setStatus(e, national.Withdrawn)
			e.LastHead = &last
		}))

		_, err := m.AppendBatch(t.Context(), p.SignBatch(2, consensustest.Revocation("b")))
		assertRefused(t, "AppendBatch()", err, trust.WrongSuccession)
		assertRefused(t, "PublishTrustList()",
			m.PublishTrustList(t.Context(), p.NextList(nil).Raw), trust.WrongSuccession)
	})
}

// After a compromise, the coordinator names a last genuine head that the province itself no longer
// stores. The log is rolled back to it, and a peer that presents this head does not make the
// cluster start a recovery.
func TestPinnedHeadStartsNoRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := &fakePeers{withholdLeaves: true}
		c := startCluster(t, 1, func(cfg *Config) { cfg.Federation = peers })
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		first := c.waitForPublication().View().Provinces[local].Head
		c.waitFor("the next periodic head", func() bool {
			return c.leader().View().Provinces[local].Head.Sequence > first.Sequence
		})

		peers.copyPublishedData(t, c.leader())
		c.revokeHandleInBatch("the attacker's", 2)
		c.waitForPublication()
		c.mustAcceptNationalLists(c.signCompromiseNotice(peers.published.Head))
		c.stop(c.nodes[0])
		c.start(c.nodes[0])
		peers.connectTo(c)
		m := c.leader()
		time.Sleep(5 * time.Second)
		if got := m.View().Recovery; got != nil {
			t.Errorf("Recovery after a restart = %+v, want nil", got)
		}

		if got, want := logState(m, local), peers.published.Head.Log; got != want {
			t.Errorf("log after a restart = %+v, want the pinned log %+v", got, want)
		}
	})
}

// A backup has one leaf that no signed head covers. A cluster restored from it sets that leaf aside
// while it waits for its silent peers. When the coordinator names a head with that leaf as the last
// genuine one, the cluster puts the leaf back. The second restored cluster only supplies that head.
func TestPinKeepsUnpublishedLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		batch := c.world.Provinces[local].SignBatch(1, consensustest.Revocation("x"))
		saved := takeBackupWithUnpublishedBatch(c, batch)
		restored := c.startFromBackup(1, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
			cfg.HeadKeys = nil
			cfg.Federation = &fakePeers{silent: true}
		})

		c.stop(c.nodes[0])
		withoutPeers := repair.RestoreOptions{Force: true, NoOtherProvince: true}
		pin := *c.startFromBackup(1, saved, withoutPeers, defaultConfig).waitForRecoveredProvince().Head
		restored.waitFor("a leaf saved as unpublished", func() bool {
			return logState(restored.leader(), local).Size == 0
		})

		restored.mustAcceptNationalLists(restored.signCompromiseNotice(&pin))
		got := logState(restored.leader(), local)
		if got != pin.Log {
			t.Errorf("log after the pin = %+v, want %+v", got, pin.Log)
		}

		if got.Size != 1 {
			t.Errorf("log size after the pin = %d, want 1", got.Size)
		}
	})
}

// waitForRecoveredProvince returns the local province once it has published again.
func (c *cluster) waitForRecoveredProvince() *registry.Province {
	c.waitForRecovery()
	return c.waitForPublication().View().Provinces[local]
}

// After a compromise, the coordinator names a last genuine head that the cluster no longer stores.
// If a peer reports that head during a recovery, the recovery does not wait for it.
func TestRecoveryBesideAPinnedHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		waitForNextHead := func() *head.Document {
			last := c.waitForPublication().View().Provinces[local].Head
			c.waitFor("the next periodic head", func() bool {
				return c.leader().View().Provinces[local].Head.Sequence > last.Sequence
			})

			return c.leader().View().Provinces[local].Head
		}

		pin := waitForNextHead()
		waitForNextHead()
		c.mustAcceptNationalLists(c.signCompromiseNotice(pin))
		v := *c.leader().View()
		v.Recovery = &registry.Recovery{}
		recoverer := leader.NewRecoverer(Config{Clock: time.Now}, c.leader().replica.StateSource(), nil)
		found := recoverer.Evaluate(&v, []HeadReport{{Province: foreign, Heads: [][]byte{pin.Raw}}})
		if found.Problem != "" {
			t.Errorf("Evaluate(the pinned head) = %q, want no obstacle", found.Problem)
		}
	})
}
