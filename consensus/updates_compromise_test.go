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

// nextEntry signs the next national list with a changed entry.
func (c *cluster) nextEntry(code trust.Province, change func(*national.Province)) *national.Document {
	return c.world.NextNational(func(l *national.List) {
		change(&l.Provinces[slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == code })])
	})
}

func setStatus(e *national.Province, status national.Status) {
	e.History = append(slices.Clone(e.History), national.Period{Status: e.Status, Since: e.Since})
	e.Status = status
	e.Since++
}

func (c *cluster) compromised(last *head.Document) *national.Document {
	return c.nextEntry(last.Province, func(e *national.Province) {
		setStatus(e, national.Suspended)
		e.Compromised = new(last.CompromiseEntry())
	})
}

// afterCompromise signs the national list that begins epoch 2 under new keys, and a first trust
// list with the anchors of pinned.
func (c *cluster) afterCompromise(pinned *list.Document) (*national.Document, *list.Document) {
	n := c.nextEntry(pinned.Province, func(e *national.Province) {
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

func attackersAnchor(l *list.List) {
	a := l.Anchors[len(l.Anchors)-1]
	a.ID = "thief"
	a.StatusKeys = []list.StatusKey{{Key: consensustest.Key("thief").Public()}}
	l.Anchors = append(l.Anchors, a)
}

// checkPinned checks that a node has the pinned head and list, and that the suspension of "a" is
// not lifted.
func checkPinned(t *testing.T, m *node, last *head.Document) {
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

	if got := logOf(m, p.Code); got != last.Log {
		t.Fatalf("%s: log = %+v, want %+v", p.Code, got, last.Log)
	}

	if p.Equivocation != nil {
		t.Fatalf("%s: Equivocation = %+v, want nil", p.Code, p.Equivocation)
	}

	checkStatus(t, m, p.Code, "a", statuslog.StatusSuspended)
}

func checkStatus(t *testing.T, m *node, p trust.Province, handle string, want statuslog.Status) {
	t.Helper()
	d := m.ReadTx()
	defer d.Close()

	entries, err := d.Events(
		p,
		consensustest.Police,
		statuslog.KindCredential,
		consensustest.Revocation(handle).Subject,
	)
	if got := statuslog.Fold(entries, math.MaxInt64).Status; err != nil || got != want {
		t.Errorf("status of %q = %s, %v, want %s", handle, got, err, want)
	}
}

func TestCompromiseRollsBackAnotherProvince(t *testing.T) {
	for name, seen := range map[string]struct{ honest, thief bool }{
		"accepted both":                     {true, true},
		"accepted only the attacker's head": {false, true},
		"stopped at the pinned head":        {true, false},
		"joins later":                       {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, nil)
				c.begin()
				p := c.world.Provinces[foreign]
				accept := func(u registry.Update, wanted bool) {
					t.Helper()
					if !wanted {
						return
					}

					if err := c.leader().AcceptUpdate(t.Context(), u); err != nil {
						t.Fatal(err)
					}
				}

				pinned := p.NextList(nil)
				p.Append(now(), p.SignBatch(1, suspended("a")))
				last := p.NextHead(now(), nil)
				honest := update(p, pinned, 0)
				accept(honest, seen.honest)
				p.Append(now(), p.SignBatch(2, lifted("a"), suspended("later"), lifted("later")))
				forged := p.NextList(attackersAnchor)
				p.NextHead(now(), nil)
				thief := update(p, forged, 0)
				accept(thief, seen.thief)
				if seen.thief { // the attacker also equivocates, which stops the acceptance of heads
					p.NextHead(now()+1, func(h *head.Head) { h.Sequence-- })
					wantCode(t, "a second head 2",
						c.leader().AcceptUpdate(t.Context(), update(p, nil, 0)), trust.Equivocation)
				}

				c.mustAccept(c.compromised(last))
				if !seen.honest {
					held := c.leader().View().Provinces[foreign]
					if held.List != nil {
						t.Errorf("without the pinned head: trust list %d is stored, want none", held.List.Number)
					}

					if held.Head != nil {
						t.Errorf("without the pinned head: head %d is stored, want none", held.Head.Sequence)
					}

					wantCode(t, "the forged head", c.leader().AcceptUpdate(t.Context(), thief), trust.WrongSuccession)
					accept(honest, true)
				}

				checkPinned(t, c.leader(), last)
				wantCode(t, "the forged head", c.leader().AcceptUpdate(t.Context(), thief), trust.WrongSuccession)
				c.mustAccept(c.world.NextNational(nil))
				c.stop(c.nodes[0])
				c.start(c.nodes[0])
				checkPinned(t, c.leader(), last)

				n, first := c.afterCompromise(pinned)
				c.mustAccept(n)
				h := last.Head
				h.Epoch = 2
				h.TrustList.Digest = first.Digest
				accept(registry.Update{
					Province:       foreign,
					Head:           consensustest.Must(h.Sign(consensustest.Key("new head"))),
					List:           first.Raw,
					FirstLeafIndex: 1,
				}, true)
				held := c.leader().View().Provinces[foreign]
				if !held.HasUsableList() {
					t.Error("in epoch 2: HasUsableList() = false, want true")
				}

				if held.DroppedEntries != "" {
					t.Errorf("in epoch 2: DroppedEntries = %q, want none", held.DroppedEntries)
				}

				checkStatus(t, c.leader(), foreign, "a", statuslog.StatusSuspended)
				if seen.thief { // the suspension may be honest, and the lift the attacker's
					checkStatus(t, c.leader(), foreign, "later", statuslog.StatusInDoubt)
				}
			})
		})
	}
}

// The attacker used the province's own cluster. Its next epoch must neither append those leaves again
// nor demand those anchors.
func TestCompromiseRollsBackTheLocalProvince(t *testing.T) {
	for name, atOnce := range map[string]bool{"one list at a time": false, "both lists at once": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				clock := new(jumpingClock)
				c := startCluster(t, 3, clock.set)
				c.begin()
				p := c.world.Provinces[own]
				m := c.leader()
				consensustest.Must(m.AppendBatch(t.Context(), p.SignBatch(1, suspended("a"))))
				last := c.published().View().Provinces[own].Head
				clock.jump(time.Hour) // of the heads within an hour, a cluster remembers the last
				consensustest.Must(m.AppendBatch(
					t.Context(),
					p.SignBatch(2, lifted("a"), suspended("later"), lifted("later")),
				))
				consensustest.Must(m.PublishTrustListWithIndex(t.Context(), p.NextList(attackersAnchor).Raw))
				c.published()

				marked := c.compromised(last)
				if !atOnce {
					c.mustAccept(marked)
					_, err := m.AppendBatch(t.Context(), p.SignBatch(2, lifted("a")))
					wantCode(t, "a batch in the compromised epoch", err, trust.NotReady)
					wantCode(t, "the attacker's list again",
						m.PublishTrustList(t.Context(), p.Lists[1].Raw), trust.NotReady)
					time.Sleep(time.Minute)
					checkPinned(t, m, last)
				}

				n, first := c.afterCompromise(p.Lists[0])
				c.mustAccept(marked, n)
				c.settle()

				// it loads a state without a list, which the others reached by dropping one
				for _, follower := range c.nodes {
					if follower != m {
						c.stop(follower)
						c.start(follower)
						break
					}
				}

				c.mustAccept(c.world.NextNational(nil))
				c.checkEqual()
				consensustest.Must(m.PublishTrustListWithIndex(t.Context(), first.Raw))
				checkStatus(t, m, own, "a", statuslog.StatusSuspended)
				checkStatus(t, m, own, "later", statuslog.StatusInDoubt)
				if receipt := c.push(2, "b"); receipt.Position != 2 {
					t.Errorf("position of the next batch = %d, want 2: the attacker's is not used again", receipt.Position)
				}

				c.stop(c.nodes[2])
				c.start(c.nodes[2])
				c.settle()
				c.checkEqual()
			})
		})
	}
}

func TestWithdrawnProvinceGivesNoReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		p := c.world.Provinces[own]
		m := c.leader()
		last := c.published().View().Provinces[own].Head.CompromiseEntry().Head
		c.mustAccept(c.nextEntry(own, func(e *national.Province) { setStatus(e, national.Suspended) }))
		c.push(1, "counts after a readmission")
		c.mustAccept(c.nextEntry(own, func(e *national.Province) {
			setStatus(e, national.Withdrawn)
			e.LastHead = &last
		}))

		_, err := m.AppendBatch(t.Context(), p.SignBatch(2, consensustest.Revocation("b")))
		wantCode(t, "AppendBatch()", err, trust.WrongSuccession)
		wantCode(t, "PublishTrustList()", m.PublishTrustList(t.Context(), p.NextList(nil).Raw), trust.WrongSuccession)
	})
}

// The coordinator pins a head that the province itself no longer remembers. A peer that presents it
// shows no loss.
func TestPinnedHeadStartsNoRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		world := &others{without: true}
		c := startCluster(t, 1, func(cfg *Config) { cfg.Federation = world })
		c.begin()
		c.push(1, "first")
		first := c.published().View().Provinces[own].Head
		c.eventually("a head without news", func() bool {
			return c.leader().View().Provinces[own].Head.Sequence > first.Sequence
		})

		world.hold(t, c.leader())
		c.push(2, "the attacker's")
		c.published()
		c.mustAccept(c.compromised(world.own.Head))
		c.stop(c.nodes[0])
		c.start(c.nodes[0])
		world.serve(c)
		m := c.leader()
		time.Sleep(5 * time.Second)
		if got := m.View().Recovery; got != nil {
			t.Errorf("Recovery after a restart = %+v, want nil", got)
		}

		if got, want := logOf(m, own), world.own.Head.Log; got != want {
			t.Errorf("log after a restart = %+v, want the pinned log %+v", got, want)
		}
	})
}

// A recovery has saved a leaf as unpublished when the coordinator pins a head with that leaf. The
// cluster has no other copy.
func TestPinKeepsUnpublishedLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		batch := c.world.Provinces[own].SignBatch(1, consensustest.Revocation("x"))
		saved := unpublishedBackup(c, batch)
		e := c.restored(1, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
			cfg.HeadKeys = nil
			cfg.Federation = &others{silent: true}
		})

		c.stop(c.nodes[0])
		pin := *c.restored(1, saved, repair.RestoreOptions{
			Force:           true,
			NoOtherProvince: true,
		}, nil).afterRecovery().Head
		e.eventually("a leaf saved as unpublished", func() bool { return logOf(e.leader(), own).Size == 0 })
		e.mustAccept(e.compromised(&pin))
		got := logOf(e.leader(), own)
		if got != pin.Log {
			t.Errorf("log after the pin = %+v, want %+v", got, pin.Log)
		}

		if got.Size != 1 {
			t.Errorf("log size after the pin = %d, want 1", got.Size)
		}
	})
}

// afterRecovery returns the local province once it has published again.
func (c *cluster) afterRecovery() *registry.Province {
	c.awaitRecovery()
	return c.published().View().Provinces[own]
}

// A peer presents the pinned head of the local province, which the cluster does not remember. The
// recovery ends all the same.
func TestRecoveryBesideAPinnedHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		nextHead := func() *head.Document {
			last := c.published().View().Provinces[own].Head
			c.eventually("a head without news", func() bool {
				return c.leader().View().Provinces[own].Head.Sequence > last.Sequence
			})

			return c.leader().View().Provinces[own].Head
		}

		pin := nextHead()
		nextHead()
		c.mustAccept(c.compromised(pin))
		v := *c.leader().View()
		v.Recovery = &registry.Recovery{}
		found := leader.NewRecoverer(
			Config{Clock: time.Now},
			c.leader().replica.StateSource(),
			nil,
		).Evaluate(&v, []HeadReport{{Province: foreign, Heads: [][]byte{pin.Raw}}})
		if found.Problem != "" {
			t.Errorf("Evaluate(the pinned head) = %q, want no obstacle", found.Problem)
		}
	})
}
