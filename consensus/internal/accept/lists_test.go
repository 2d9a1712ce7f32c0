package accept

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func extendLifetime(l *national.List) { l.NextUpdate++ }

func replaceListKey(e *national.Province) {
	e.ListKeys = []national.Key{must(national.NewKey(consensustest.Key("new list"), national.RoleList, e.Code))}
}

func signWithOneKey(w *consensustest.World, prev *national.Document) *national.Document {
	draft := w.DraftNational(prev)
	extendLifetime(draft)
	return must(national.Read(must(draft.Sign(w.NationalKeys[0]))))
}

// N5
func TestFirstNationalListMustBePinned(t *testing.T) {
	c := newEmptyCluster(t)
	other := c.world.SignSuccessor(c.world.National(), nil)
	c.assertOutcome(func() error { return c.acceptNational(other) }, trust.NotPinned, false)
	c.assertOutcome(func() error { return c.acceptNational() }, trust.Malformed, false)
}

// The cluster has national lists 1 and 2.
func TestAcceptNationalLists(t *testing.T) {
	type (
		world = consensustest.World
		chain = []*national.Document
	)

	for _, test := range []struct {
		name         string
		chain        func(*world) chain
		want         trust.RefusalCode
		wantSequence uint64
		wantFork     bool
	}{
		{"N6: known lists", func(w *world) chain { return w.NationalLists }, accepted, 2, false},
		{
			"a known list and two new ones",
			func(w *world) chain { return chain{w.National(), w.NextNational(nil), w.NextNational(nil)} },
			accepted, 4, false,
		},
		{
			"N6: a gap",
			func(w *world) chain { return chain{w.SignSuccessor(w.NextNational(nil), nil)} },
			trust.Incomplete, 2, false,
		},
		{
			"N7: one stolen key",
			func(w *world) chain { return chain{signWithOneKey(w, w.National())} },
			trust.ThresholdMissed, 2, false,
		},
		{
			"N10: dated tomorrow",
			func(w *world) chain { return chain{w.NextNational(func(l *national.List) { l.Issued += 86400 })} },
			trust.FromFuture, 2, false,
		},
		{
			"N3: a list key has the proof of a head key",
			func(w *world) chain {
				draft := w.DraftNational(w.National())
				draft.Provinces[0].ListKeys = []national.Key{
					must(national.NewKey(attackerKey, national.RoleHead, local)),
				}
				envelope := dsse.New(national.PayloadType, must(strictjson.Marshal(draft)))
				for _, key := range w.NationalKeys {
					must(0, envelope.Sign(key))
				}

				return chain{{Raw: must(envelope.Marshal())}}
			},
			trust.BadSignature, 2, false,
		},
		{
			"N11: a rival signed with one key",
			func(w *world) chain { return chain{signWithOneKey(w, w.NationalLists[0])} },
			trust.ThresholdMissed, 2, false,
		},
		{
			"N11: a rival",
			func(w *world) chain { return chain{w.ConflictingNational(extendLifetime)} },
			trust.Equivocation, 2, true,
		},
		{
			"N11: a rival of the first list",
			func(w *world) chain { return chain{w.SignSuccessor(w.NationalLists[0], restartChain)} },
			trust.Equivocation, 2, true,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			must(0, c.acceptNational(c.world.NextNational(nil)))
			lists := test.chain(c.world)
			wantProposed := test.wantSequence > 2 || test.wantFork
			c.assertOutcome(func() error { return c.acceptNational(lists...) }, test.want, wantProposed)

			view := c.cfg.Source.View()
			if got := view.National.Sequence; got != test.wantSequence {
				t.Errorf("national list in force = %d, want %d", got, test.wantSequence)
			}

			if view.IsContested != test.wantFork {
				t.Errorf("IsContested = %t, want %t", view.IsContested, test.wantFork)
			}
		})
	}
}

func restartChain(l *national.List) {
	l.Sequence = 1
	l.Previous = trust.Digest{}
	extendLifetime(l)
}

// Old keys can sign any number of rivals. One is stored for each number, and so is the first that
// contests the list in force.
func TestRivalsCannotFillTheDisk(t *testing.T) {
	c := newCluster(t)
	first := c.world.National()
	oldKeys := c.world.NationalKeys
	newKeys := slices.Clone(oldKeys)
	newKeys[0] = consensustest.Key("new national")
	second := c.world.DraftNational(first)
	second.Keys[0] = must(national.NewKey(newKeys[0], national.RoleNational, ""))
	must(0, c.acceptNational(must(national.Read(must(second.Sign(newKeys...))))))

	sendRival := func(lifetime trust.Time, signers ...int) func() error {
		rival := c.world.DraftNational(first)
		rival.NextUpdate += lifetime
		raw := must(rival.Sign(oldKeys[signers[0]], oldKeys[signers[1]]))
		return func() error { return c.acceptNational(must(national.Read(raw))) }
	}

	c.assertOutcome(sendRival(1, 0, 1), trust.Equivocation, true)
	c.assertOutcome(sendRival(2, 0, 1), trust.Equivocation, false)
	c.assertOutcome(sendRival(3, 1, 2), trust.Equivocation, true) // both keys are still in force
	c.assertOutcome(sendRival(4, 1, 2), trust.Equivocation, false)
}

// A national list takes effect on the stored trust lists at once, also when it reverts a change.
func TestNationalListReevaluatesTrustLists(t *testing.T) {
	c := newCluster(t)
	must(0, c.publish(c.local.NextList(nil)))
	original := c.world.National().List
	otherRoot := trusttest.NewWorld(trusttest.Config{Time: now}).Root.Certificate.Raw
	const localEntry = 0

	for _, test := range []struct {
		name            string
		change          func(*national.List)
		wantAnchorCount uint64
		wantCounts      bool
	}{
		{"a renewal", func(*national.List) {}, 2, true},
		{
			"T7: the type is no longer granted",
			func(l *national.List) { l.Provinces[localEntry].Types = []string{"12*"} },
			0,
			true,
		},
		{"the grant is restored", func(*national.List) {}, 2, true},
		{"T8: the root is replaced", func(l *national.List) { l.Roots = [][]byte{otherRoot} }, 0, true},
		{"a root is added", func(l *national.List) { l.Roots = [][]byte{otherRoot, original.Roots[0]} }, 2, true},
		{"T5: the list key is dropped", func(l *national.List) { replaceListKey(&l.Provinces[localEntry]) }, 2, false},
	} {
		must(0, c.acceptNational(c.world.NextNational(func(l *national.List) {
			l.Roots = original.Roots
			l.Provinces = slices.Clone(original.Provinces)
			test.change(l)
		})))

		p := c.province(local)
		if got := p.List.AcceptedCount; got != test.wantAnchorCount {
			t.Errorf("%s: AcceptedCount = %d, want %d", test.name, got, test.wantAnchorCount)
		}

		if got := !p.ListKeysRevoked; got != test.wantCounts {
			t.Errorf("%s: the list counts = %t, want %t", test.name, got, test.wantCounts)
		}
	}
}

// H9: the attacker's trust list is dropped, whether or not the cluster has the pinned one.
func TestCompromiseRestoresThePinnedList(t *testing.T) {
	for _, test := range []struct {
		name                            string
		hasPinnedList, hasAttackersList bool
	}{
		{"the cluster had both lists", true, true},
		{"it missed the pinned list", false, true},
		{"it had no list", false, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			honestUpdate := c.nextUpdate(c.foreign.NextList(nil), 0)
			if test.hasPinnedList {
				must(0, c.acceptUpdate(honestUpdate))
			}

			if test.hasAttackersList {
				must(0, c.acceptUpdate(c.nextUpdate(c.foreign.NextList(nil), 0)))
			}

			c.changeEntry(foreign, func(e *national.Province) {
				e.History = []national.Period{{Status: e.Status, Since: e.Since}}
				e.Status = national.Suspended
				e.Since++
				e.Compromised = new(c.foreign.Heads[0].CompromiseEntry())
			})

			got := c.province(foreign).List
			if (got != nil) != test.hasPinnedList {
				t.Fatalf("a trust list is in force = %t, want %t", got != nil, test.hasPinnedList)
			}

			if got == nil {
				return
			}

			if got.Digest != c.foreign.Lists[0].Digest {
				t.Errorf("trust list %d is in force, want the pinned list 1", got.Number)
			}

			if entries := slices.Collect(got.Select(list.ByID("police")).Entries()); len(entries) != 1 {
				t.Errorf("the pinned list has %d anchors of the police, want 1", len(entries))
			}
		})
	}
}

// A foreign list is accepted even if it drops a subject key or an anchor. The omission is reported
// until a later list restores the entry.
func TestOmissionsAreReported(t *testing.T) {
	c := newCluster(t)
	subjectKey := trust.Digest{1}
	complete := c.foreign.NextList(func(l *list.List) { l.SubjectKeyDigest = subjectKey })
	must(0, c.acceptUpdate(c.nextUpdate(complete, 0)))

	for _, test := range []struct {
		name                        string
		change                      func(*list.List)
		wantDropped, wantKeyDropped bool
	}{
		{"a renewal", nil, false, false},
		{"an anchor is dropped", func(l *list.List) { l.Anchors = l.Anchors[:1] }, true, false},
		{"the next list does not restore it", nil, true, false},
		{"the subject key is dropped too", func(l *list.List) { l.SubjectKeyDigest = trust.Digest{} }, true, true},
		{
			"both are restored",
			func(l *list.List) {
				l.Anchors = complete.Anchors
				l.SubjectKeyDigest = subjectKey
			},
			false, false,
		},
	} {
		must(0, c.acceptUpdate(c.nextUpdate(c.foreign.NextList(test.change), 0)))
		p := c.province(foreign)
		if (p.DroppedEntries != "") != test.wantDropped {
			t.Errorf("%s: DroppedEntries = %q, want a text: %t", test.name, p.DroppedEntries, test.wantDropped)
		}

		if p.SubjectKeyDropped != test.wantKeyDropped {
			t.Errorf("%s: SubjectKeyDropped = %t, want %t", test.name, p.SubjectKeyDropped, test.wantKeyDropped)
		}
	}
}

// The cluster has published trust lists 1 and 2.
func TestPublishTrustList(t *testing.T) {
	for _, test := range []struct {
		name       string
		list       func(*cluster) *list.Document
		want       trust.RefusalCode
		wantNumber uint64
	}{
		{"the next list", func(c *cluster) *list.Document { return c.local.NextList(nil) }, accepted, 3},
		{"the same list again", func(c *cluster) *list.Document { return c.local.Lists[1] }, accepted, 2},
		{"a replay of an old list", func(c *cluster) *list.Document { return c.local.Lists[0] }, trust.Rollback, 2},
		{
			"a stranger's list",
			func(c *cluster) *list.Document {
				return c.local.RecordList(must(c.local.DraftList().Sign(attackerKey)))
			},
			trust.ThresholdMissed, 2,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			must(0, c.publish(c.local.NextList(nil)))
			must(0, c.publish(c.local.NextList(nil)))

			if got := refusalCode(c.publish(test.list(c))); got != test.want {
				t.Errorf("PublishTrustList() = %q, want %q", got, test.want)
			}

			if got := c.province(local).List.Number; got != test.wantNumber {
				t.Errorf("trust list in force = %d, want %d", got, test.wantNumber)
			}
		})
	}
}

func TestForeignListIsNotPublished(t *testing.T) {
	c := newCluster(t)
	c.assertOutcome(func() error { return c.publish(c.foreign.NextList(nil)) }, trust.ForeignProvince, false)
}

// A follower that cannot read a format must be able to apply the list that raises it.
func TestNationalChainIsSplitAfterARaise(t *testing.T) {
	w := consensustest.NewWorld()
	raise := w.NextNational(func(l *national.List) { l.Policy.FormatVersion = 2 })
	w.NextNational(nil)

	for _, test := range []struct {
		name    string
		inForce *national.Document
		want    int
	}{
		{"a new cluster", nil, 2},
		{"the format was raised already", raise, 1},
	} {
		view := registry.NewView(registry.View{National: test.inForce})
		if got := SplitNationalChain(view, w.RawNationalLists()); len(got) != test.want {
			t.Errorf("%s: SplitNationalChain() = %d requests, want %d", test.name, len(got), test.want)
		}
	}
}

func TestAppendBatch(t *testing.T) {
	c := newCluster(t)
	must(0, c.publish(c.local.NextList(nil)))
	police, labour := c.local.Authorities[0], c.local.Authorities[1]
	event := consensustest.Revocation("a")
	operatorBatch := labour.DraftBatch(1, event)
	operatorBatch.Operator = true
	parsedBatch := must(statuslog.ReadBatch(police.SignBatch(2, event)))

	for _, test := range []struct {
		name    string
		request BatchRequest
		want    trust.RefusalCode
	}{
		{"not a batch", BatchRequest{Raw: []byte("junk")}, trust.Malformed},
		{
			"a stranger's batch",
			BatchRequest{Raw: must(police.DraftBatch(1, event).Sign(attackerKey))},
			trust.UnknownKey,
		},
		{"a stolen operator key", BatchRequest{Raw: must(operatorBatch.Sign(c.local.OperatorKey()))}, trust.UnknownKey},
		{"forwarded by a follower", BatchRequest{Raw: police.SignBatch(1, event)}, accepted},
		{"received by the leader", NewBatchRequest(parsedBatch), accepted},
	} {
		_, err := c.AppendBatch(t.Context(), test.request)
		if got := refusalCode(err); got != test.want {
			t.Errorf("%s: AppendBatch() = %q, want %q", test.name, got, test.want)
		}
	}
}
