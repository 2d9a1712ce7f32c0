package accept

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The foreign province has logged a second revocation, and each case builds the update that
// announces it.
func TestAcceptUpdate(t *testing.T) {
	for _, test := range []struct {
		name   string
		update func(*cluster) registry.Update
		want   trust.RefusalCode
	}{
		{"the next head", func(c *cluster) registry.Update { return c.nextUpdate(nil, 1) }, accepted},
		{"a stored leaf is sent again", func(c *cluster) registry.Update { return c.nextUpdate(nil, 0) }, accepted},
		{
			"the stored trust list is sent again",
			func(c *cluster) registry.Update { return c.nextUpdate(c.foreign.Lists[0], 1) },
			accepted,
		},
		{
			"a new trust list",
			func(c *cluster) registry.Update { return c.nextUpdate(c.foreign.NextList(nil), 1) },
			accepted,
		},
		{
			"H7: the new trust list is withheld",
			func(c *cluster) registry.Update {
				c.foreign.NextList(nil)
				return c.nextUpdate(nil, 1)
			},
			trust.Incomplete,
		},
		{
			"H7: a relay attaches the old trust list",
			func(c *cluster) registry.Update {
				c.foreign.NextList(nil)
				return c.nextUpdate(c.foreign.Lists[0], 1)
			},
			trust.DigestMismatch,
		},
		{
			"T3: the trust list is signed with the head key",
			func(c *cluster) registry.Update {
				return c.nextUpdate(c.foreign.RecordList(must(c.foreign.DraftList().Sign(c.foreign.HeadKey()))), 1)
			},
			trust.ThresholdMissed,
		},
		{
			"T3: the trust list is dated tomorrow",
			func(c *cluster) registry.Update {
				return c.nextUpdate(c.foreign.NextList(func(l *list.List) { l.Issued += 86400 }), 1)
			},
			trust.FromFuture,
		},
		{
			"T4: the trust list is older than the stored one",
			func(c *cluster) registry.Update {
				return c.nextUpdate(c.foreign.NextList(func(l *list.List) { l.Issued-- }), 1)
			},
			trust.Rollback,
		},
		{
			"the new leaf is withheld",
			func(c *cluster) registry.Update { return c.nextUpdate(nil, 2) },
			trust.Incomplete,
		},
		{
			"H8: a relay replaces the new leaf",
			func(c *cluster) registry.Update {
				u := c.nextUpdate(nil, 1)
				u.Leaves = c.foreign.Leaves[:1]
				return u
			},
			trust.RootMismatch,
		},
		{
			"the log has a leaf that is not a batch",
			func(c *cluster) registry.Update {
				c.foreign.Append(now, []byte("junk"))
				c.revoke("third", c.foreign.StatusKey())
				return c.nextUpdate(nil, 1)
			},
			trust.Malformed,
		},
		{
			"a stranger signs the head",
			func(c *cluster) registry.Update {
				u := c.nextUpdate(nil, 1)
				u.Head = signRival(c.foreign.Heads[1], attackerKey)
				return u
			},
			trust.UnknownKey,
		},
		{
			"H3: the head is dated tomorrow",
			func(c *cluster) registry.Update {
				return registry.Update{Province: foreign, Head: c.foreign.NextHead(now+86400, nil).Raw}
			},
			trust.FromFuture,
		},
		{
			"a peer sends a head of the local province",
			func(c *cluster) registry.Update {
				trustList := c.local.NextList(nil)
				return registry.Update{
					Province: local,
					Head:     c.local.NextHead(now, nil).Raw,
					List:     trustList.Compressed(),
				}
			},
			trust.ForeignProvince,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClusterWithHead(t)
			c.revoke("second", c.foreign.StatusKey())
			update := test.update(c)

			c.assertOutcome(func() error { return c.acceptUpdate(update) }, test.want, test.want == accepted)
			c.assertRevoked("second", test.want == accepted)
		})
	}
}

func TestFirstHeadNeedsItsTrustList(t *testing.T) {
	c := newCluster(t)
	c.foreign.NextList(nil)
	c.assertOutcome(func() error { return c.acceptUpdate(c.nextUpdate(nil, 0)) }, trust.Incomplete, false)

	fromFuture := registry.Update{Province: foreign, Head: c.foreign.NextHead(now+86400, nil).Raw}
	c.assertOutcome(func() error { return c.acceptUpdate(fromFuture) }, trust.FromFuture, false)
}

func TestUpdateBeforeTheFirstNationalList(t *testing.T) {
	c := newEmptyCluster(t)
	update := c.nextUpdate(c.foreign.NextList(nil), 0)
	c.assertOutcome(func() error { return c.acceptUpdate(update) }, trust.NotReady, false)
}

// H5: the rest of the update is not used.
func TestAcceptedHeadHasNoEffect(t *testing.T) {
	c := newClusterWithHead(t)
	update := registry.Update{Province: foreign, Head: c.foreign.Heads[0].Raw, List: []byte("junk")}
	c.assertOutcome(func() error { return c.acceptUpdate(update) }, accepted, false)
}

func TestUpdateWaitsForARecoveryToStart(t *testing.T) {
	c := newClusterWithHead(t)
	c.cfg.RecoverIfHeadLost = func(context.Context, *head.Document) error {
		return trust.Refuse(trust.NotReady, "lost")
	}
	c.assertOutcome(func() error { return c.acceptUpdate(c.nextUpdate(nil, 1)) }, trust.NotReady, false)
}

// E1
func TestContradictingHeadIsRecordedOnce(t *testing.T) {
	c := newClusterWithHead(t)
	send := func(rawHead []byte) func() error {
		return func() error { return c.acceptUpdate(registry.Update{Province: foreign, Head: rawHead}) }
	}

	acceptedHead := c.foreign.Heads[0]
	rival := signRival(acceptedHead, c.foreign.HeadKey())
	stageRival := func() error {
		return c.stage(registry.Update{Province: foreign, Head: rival, Leaves: c.foreign.Leaves})
	}
	c.assertOutcome(stageRival, trust.Equivocation, false)

	c.assertOutcome(send(rival), trust.Equivocation, true)
	if c.province(foreign).Equivocation == nil {
		t.Fatal("Equivocation = nil, want both heads")
	}

	c.assertOutcome(send(rival), trust.Equivocation, false)
	c.assertOutcome(send(acceptedHead.Raw), accepted, false)
	if got := refusalCode(c.acceptUpdate(c.nextUpdate(nil, 1))); got != trust.Equivocation {
		t.Errorf("AcceptUpdate(a later head) = %q, want %q", got, trust.Equivocation)
	}
}

// E1 holds whatever else is wrong with the update.
func TestContradictingHeadNeedsNoLeaves(t *testing.T) {
	c := newClusterWithHead(t)
	c.foreign.ResetLog()
	c.revoke("other", c.foreign.StatusKey())
	update := c.nextUpdate(nil, 1)

	c.assertOutcome(func() error { return c.acceptUpdate(update) }, trust.Equivocation, true)
}

// A recovering cluster accepts its own head from a peer, but records no evidence against itself.
func TestRecoveringClusterFetchesItsOwnHead(t *testing.T) {
	c := newCluster(t)
	batch := c.db.NewBatch()
	must(0, state.MarkRecovering(batch, c.cfg.Source.View(), now, "restored", false))
	must(0, batch.Commit())
	c.restart()

	trustList := c.local.NextList(nil)
	ownHead := c.local.NextHead(now, nil)
	update := registry.Update{Province: local, Head: ownHead.Raw, List: trustList.Compressed()}
	c.assertOutcome(func() error { return c.acceptUpdate(update) }, accepted, true)

	rival := registry.Update{Province: local, Head: signRival(ownHead, c.local.HeadKey())}
	c.assertOutcome(func() error { return c.acceptUpdate(rival) }, trust.Equivocation, false)
}

// If the key of a leaf cannot be read, the leaf must not be stored as one that does not count.
func TestCorruptListDoesNotHideARevocation(t *testing.T) {
	c := newClusterWithHead(t)
	batch := c.db.NewBatch()
	batch.DeleteRange(store.ListBlockRange(foreign))
	must(0, batch.Commit())
	c.restart()

	c.commands = nil
	c.revoke("second", c.foreign.StatusKey())
	if err := c.acceptUpdate(c.nextUpdate(nil, 1)); err == nil || len(c.commands) > 0 {
		t.Errorf("AcceptUpdate() = %v after %d commands, want an error and no command", err, len(c.commands))
	}
}

// A province that has started a new epoch must not be blamed for its old heads.
func TestContradictionInAnEndedEpoch(t *testing.T) {
	c := newClusterWithHead(t)
	oldHead := c.foreign.Heads[0]
	rival := signRival(oldHead, c.foreign.HeadKey())
	c.changeEntry(foreign, func(e *national.Province) {
		e.Epoch = 2
		e.LogState = &oldHead.Log
	})

	c.assertOutcome(func() error {
		return c.acceptUpdate(registry.Update{Province: foreign, Head: rival})
	}, trust.WrongEpoch, false)

	c.assertOutcome(func() error {
		_, err := c.AcceptProof(t.Context(), newProof(oldHead, rival))
		return err
	}, trust.WrongEpoch, false)
}

func newProof(h *head.Document, rival []byte) evidence.Proof {
	return evidence.Proof{Kind: evidence.KindHeads, Province: h.Province, A: h.Raw, B: rival}
}

// E3
func TestAcceptProof(t *testing.T) {
	c := newCluster(t)
	send := func(proof evidence.Proof) func() error {
		return func() error {
			_, err := c.AcceptProof(t.Context(), proof)
			return err
		}
	}

	c.local.NextList(nil)
	localHead := c.local.NextHead(now, nil)
	c.assertOutcome(send(newProof(localHead, signRival(localHead, c.local.HeadKey()))), trust.ForeignProvince, false)

	update := c.nextUpdate(c.foreign.NextList(nil), 0)
	foreignHead := c.foreign.Heads[0]
	proof := newProof(foreignHead, signRival(foreignHead, c.foreign.HeadKey()))
	c.assertOutcome(send(proof), trust.Incomplete, false)

	must(0, c.acceptUpdate(update))
	c.assertOutcome(send(newProof(foreignHead, signRival(foreignHead, attackerKey))), trust.UnknownKey, false)
	c.assertOutcome(send(proof), accepted, true)
	c.assertOutcome(send(proof), accepted, false)
}

// A forged leaf neither counts nor blocks the revocations after it. There are enough leaves for
// several workers.
func TestOnlySignedLeavesCount(t *testing.T) {
	c := newClusterWithHead(t)
	lateKey := consensustest.Key("late")
	c.revoke("unlisted key", lateKey)

	signedBatch := c.foreign.SignBatch(3, consensustest.Revocation("wrong signature"))
	signedBatch[len(signedBatch)-1] ^= 1
	c.foreign.Append(now, signedBatch)
	for i := range 2 * leavesPerWorker {
		c.revoke(fmt.Sprint("genuine ", i), c.foreign.StatusKey())
	}

	must(0, c.acceptUpdate(c.nextUpdate(nil, 1)))
	c.assertRevoked("unlisted key", false)
	c.assertRevoked("wrong signature", false)
	c.assertRevoked("genuine 0", true)
	c.assertRevoked(fmt.Sprint("genuine ", 2*leavesPerWorker-1), true)

	must(0, c.acceptUpdate(c.nextUpdate(c.foreign.NextList(addStatusKey(lateKey)), c.foreign.Tree.Size())))
	c.assertRevoked("unlisted key", true)
	c.assertRevoked("wrong signature", false)
}

// The leaves "second" and "third" are staged under head 2, and each case then sends an update.
func TestStagedLeaves(t *testing.T) {
	lateKey := consensustest.Key("late")
	for _, test := range []struct {
		name        string
		update      func(*cluster) registry.Update
		want        trust.RefusalCode
		wantRevoked []string
	}{
		{
			"the head follows",
			func(c *cluster) registry.Update { return c.nextUpdate(nil, 3) },
			accepted,
			[]string{"second"},
		},
		{
			"the head pins a new list with the signer of a staged leaf",
			func(c *cluster) registry.Update { return c.nextUpdate(c.foreign.NextList(addStatusKey(lateKey)), 3) },
			accepted,
			[]string{"second", "third"},
		},
		{
			"a lagging peer has a head that pins fewer leaves",
			func(c *cluster) registry.Update {
				c.truncateForeignLog(2)
				return c.nextUpdate(nil, 2)
			},
			accepted,
			[]string{"second"},
		},
		{
			"the staged leaves belong to a different log",
			func(c *cluster) registry.Update {
				c.truncateForeignLog(1)
				c.revoke("other", c.foreign.StatusKey())
				return c.nextUpdate(nil, 1)
			},
			accepted,
			[]string{"other"},
		},
		{
			"a different log is sent without its leaves",
			func(c *cluster) registry.Update {
				c.truncateForeignLog(1)
				c.revoke("other", c.foreign.StatusKey())
				return c.nextUpdate(nil, 2)
			},
			trust.RootMismatch,
			nil,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClusterWithHead(t)
			c.revoke("second", c.foreign.StatusKey())
			c.revoke("third", lateKey)
			must(0, c.stage(c.nextUpdate(nil, 1)))
			c.assertRevoked("second", false)

			update := test.update(c)
			c.assertOutcome(func() error { return c.acceptUpdate(update) }, test.want, test.want == accepted)
			for _, handle := range []string{"second", "third", "other"} {
				c.assertRevoked(handle, slices.Contains(test.wantRevoked, handle))
			}
		})
	}
}

func (c *cluster) truncateForeignLog(size int) {
	leaves := c.foreign.Leaves[:size]
	c.foreign.ResetLog()
	for _, raw := range leaves {
		c.foreign.Append(now, must(statuslog.ReadLeaf(raw)).RawBatch)
	}
}

// A catch-up sends the trust list with each group of leaves. The cluster remembers that it has
// checked the list, but only for that list and that national list.
func TestStagingUnderANewList(t *testing.T) {
	for _, test := range []struct {
		name    string
		between func(*cluster, *registry.Update)
		want    trust.RefusalCode
	}{
		{
			"the same list is not parsed again",
			func(_ *cluster, u *registry.Update) { u.List = []byte("junk") },
			accepted,
		},
		{
			"an attacker with the head key pins an unsigned list",
			func(c *cluster, u *registry.Update) {
				*u = c.nextUpdate(c.foreign.RecordList(must(c.foreign.DraftList().Sign(attackerKey))), 1)
			},
			trust.ThresholdMissed,
		},
		{
			"the coordinator drops the list key",
			func(c *cluster, _ *registry.Update) { c.changeEntry(foreign, replaceListKey) },
			trust.ThresholdMissed,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			c.revoke("first", c.foreign.StatusKey())
			c.revoke("second", c.foreign.StatusKey())
			secondPart := c.nextUpdate(c.foreign.NextList(nil), 1)
			must(0, c.stage(registry.Update{
				Province: foreign,
				Head:     secondPart.Head,
				List:     secondPart.List,
				Leaves:   c.foreign.Leaves[:1],
			}))

			test.between(c, &secondPart)
			c.assertOutcome(func() error { return c.stage(secondPart) }, test.want, test.want == accepted)
		})
	}
}

func TestStagingNothingDropsTheStagedLeaves(t *testing.T) {
	c := newClusterWithHead(t)
	c.revoke("second", c.foreign.StatusKey())
	update := c.nextUpdate(nil, 1)
	must(0, c.stage(update))

	update.Leaves = nil
	must(0, c.stage(update))
	if got := c.province(foreign).StagedLog.Size; got != 0 {
		t.Errorf("StagedLog.Size = %d, want 0", got)
	}
}

// A cluster that has lost its data fetches the log that the coordinator has pinned, and no more.
func TestLeavesWithoutAHead(t *testing.T) {
	c := newCluster(t)
	c.local.Append(now, c.local.SignBatch(1, consensustest.Revocation("pinned")))
	pinnedLog := national.LogState{Size: 1, Root: c.local.Tree.Root()}
	c.local.Append(now, c.local.SignBatch(2, consensustest.Revocation("not pinned")))
	stage := func(leaves [][]byte) func() error {
		return func() error { return c.stage(registry.Update{Province: local, Leaves: leaves}) }
	}

	c.assertOutcome(stage(c.local.Leaves[:1]), trust.Malformed, false)

	c.changeEntry(local, func(e *national.Province) {
		e.Epoch = 2
		e.LogState = &pinnedLog
	})
	c.assertOutcome(stage(c.local.Leaves), trust.Malformed, false)
	c.assertOutcome(stage(c.local.Leaves[:1]), accepted, true)
}

// There may be millions of staged leaves, so the command that accepts a head must not drop them.
func TestLeavesOfADifferentLogAreDroppedFirst(t *testing.T) {
	c := newClusterWithHead(t)
	c.revoke("stale", c.foreign.StatusKey())
	must(0, c.stage(c.nextUpdate(nil, 1)))
	c.truncateForeignLog(1)
	c.revoke("other", c.foreign.StatusKey())

	c.assertOutcome(func() error { return c.acceptUpdate(c.nextUpdate(nil, 1)) }, accepted, true)
	if got := len(c.commands); got != 2 {
		t.Errorf("proposed %d commands, want one to drop and one to accept", got)
	}
}

// After a long absence, the leaves do not fit into one command.
func TestLargeUpdateIsSplit(t *testing.T) {
	c := newClusterWithHead(t)
	events := make([]statuslog.Event, statuslog.MaxEvents)
	for size := 0; size <= maxStageBytes; size += len(c.foreign.Leaves[len(c.foreign.Leaves)-1]) {
		for i := range events {
			events[i] = consensustest.Revocation(fmt.Sprint(size, "/", i))
			events[i].Reason = string(slices.Repeat([]rune("因"), 60))
		}

		c.foreign.Append(now, c.foreign.SignBatch(c.foreign.Tree.Size()+1, events...))
	}

	c.revoke("last", c.foreign.StatusKey())
	c.assertOutcome(func() error { return c.acceptUpdate(c.nextUpdate(nil, 1)) }, accepted, true)
	if got := len(c.commands); got != 2 {
		t.Errorf("proposed %d commands, want one to stage and one to accept", got)
	}

	c.assertRevoked("0/0", true)
	c.assertRevoked("last", true)
}

func TestSplitBySize(t *testing.T) {
	const limit = 10_000
	for _, test := range []struct {
		name        string
		sizes, want []int // want has the number of documents in each chunk
	}{
		{"nothing", nil, nil},
		{"all fit", []int{3000, 3000}, []int{2}},
		{"one too many", []int{4000, 4000, 4000}, []int{2, 1}},
		{"an oversized document", []int{1, 20_000, 1}, []int{1, 1, 1}},
	} {
		var documents [][]byte
		for _, size := range test.sizes {
			documents = append(documents, make([]byte, size))
		}

		var got []int
		for _, chunk := range splitBySize(documents, limit) {
			got = append(got, len(chunk))
		}

		if !slices.Equal(got, test.want) {
			t.Errorf("%s: splitBySize() = chunks of %v documents, want %v", test.name, got, test.want)
		}
	}
}
