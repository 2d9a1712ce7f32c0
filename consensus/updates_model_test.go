//go:build integration

package consensus

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The acceptance model delivers a small set of honest and hostile documents in every order, with
// repetition, through the real verification and apply code. Each state is reloaded from its
// database first, so every step is also a restart. States with equal content are merged, which
// leaves a few hundred.

// A delivery is one document, or one update, that may arrive at any time.
type delivery struct {
	name     string
	national []*national.Document
	update   registry.Update
	head     *head.Document
	list     *list.Document
	honest   bool
}

type model struct {
	t          *testing.T
	verifier   *accept.Verifier // only verifies
	recorder   *commandRecorder
	deliveries []delivery
	lists      map[trust.Digest]bool // that list keys signed and an honest cluster published
	roots      map[trust.Digest]bool // of the logs that it published
}

// A commandRecorder collects the commands that must precede the one that a verification returns.
type commandRecorder struct {
	accept.Proposer
	commands []any
}

func (r *commandRecorder) Commit(_ context.Context, command any) (state.Reply, error) {
	r.commands = append(r.commands, command)
	return state.Reply{}, nil
}

// A modelState is the content of a database and its successor for each delivery.
type modelState struct {
	contents map[string][]byte
	view     *registry.View
	key      string
	next     []string // by delivery
}

func newModel(t *testing.T) *model {
	w := consensustest.NewWorld()
	clock := consensustest.StartTime + 1000
	m := &model{t: t, lists: map[trust.Digest]bool{}, roots: map[trust.Digest]bool{statuslog.EmptyRoot(): true}}
	m.recorder = new(commandRecorder)
	m.verifier = accept.New(accept.Config{
		LocalProvince: local,
		Pin:           w.NationalLists[0].Digest,
		Now:           func() trust.Time { return clock },
		Source:        replica.New(Config{LocalProvince: local}).StateSource(),
		Proposer:      m.recorder,
		RaiseToListBlocks: func(ctx context.Context) error {
			_, err := m.recorder.Commit(ctx, &state.RaiseClusterVersion{Version: state.VersionListBlocks})
			return err
		},
	})
	p := w.Provinces[foreign]
	const honest, hostile = true, false
	addUpdate := func(name string, h []byte, l *list.Document, size uint64, isHonest bool) {
		m.deliveries = append(m.deliveries, delivery{
			name:   name,
			honest: isHonest,
			head:   consensustest.Must(head.Read(h)),
			list:   l,
			update: registry.Update{Province: foreign, Head: h, List: l.Raw, Leaves: p.Leaves[:size]},
		})
	}

	publishList := func(change func(*list.List)) *list.Document {
		l := p.NextList(change)
		m.lists[l.Digest] = true
		return l
	}

	one := publishList(nil)
	p.Append(consensustest.StartTime+1, p.SignBatch(1, consensustest.Revocation("a")))
	m.roots[p.Tree.Root()] = true
	first := p.NextHead(consensustest.StartTime+10, nil)
	firstLog := first.Log
	two := publishList(func(l *list.List) { l.Issued++ })
	p.Append(consensustest.StartTime+20, p.SignBatch(2, consensustest.Revocation("b")))
	m.roots[p.Tree.Root()] = true
	second := p.NextHead(consensustest.StartTime+20, nil)
	addUpdate("head 1", first.Raw, one, 1, honest)
	addUpdate("head 2", second.Raw, two, 2, honest)

	sign := func(h head.Head, change func(*head.Head)) []byte {
		change(&h)
		return consensustest.Must(h.Sign(p.HeadKey()))
	}

	addUpdate("head 4", sign(second.Head, func(h *head.Head) {
		h.Sequence = 4
		h.Issued += 2
	}), two, 2, honest)

	// Attacks by an attacker with the head key and by any peer.
	addUpdate("another head 2", sign(second.Head, func(h *head.Head) { h.Issued++ }), two, 2, hostile)
	addUpdate("head 3 with the list before", sign(second.Head, func(h *head.Head) {
		h.Sequence = 3
		h.TrustList = first.TrustList
		h.Issued++
	}), one, 2, hostile)

	addUpdate("head 3 with the log before", sign(second.Head, func(h *head.Head) {
		h.Sequence = 3
		h.Log = first.Log
		h.Issued++
	}), two, 1, hostile)

	addUpdate("a head far ahead", sign(second.Head, func(h *head.Head) { h.Sequence = 1 << 40 }), two, 2, hostile)
	addUpdate("a head of the next year", sign(second.Head, func(h *head.Head) {
		h.Sequence = 3
		h.Issued += 31_536_000
	}), two, 2, hostile)

	addUpdate("a head of an epoch to come", sign(second.Head, func(h *head.Head) { h.Epoch = 3 }), two, 2, hostile)
	addUpdate("head 3 with a list of its own", sign(second.Head, func(h *head.Head) {
		h.Sequence = 3
		h.TrustList = unpublishedListRef(two)
	}), two, 2, hostile)

	addUpdate("head 2 with another list", second.Raw, one, 2, hostile)
	addUpdate("head 2 without its last leaf", second.Raw, two, 1, hostile)
	stranger := second.Head
	addUpdate("a stranger's head", consensustest.Must(stranger.Sign(consensustest.Key("stranger"))), two, 2, hostile)
	unlisted := two.List
	unlisted.Number = 3
	unlisted.Anchors = nil
	emptied := consensustest.Must(list.Read(consensustest.Must(unlisted.Sign(p.HeadKey()))))
	addUpdate("a list under the head key", sign(second.Head, func(h *head.Head) {
		h.Sequence = 3
		h.TrustList = head.ListRef{Number: 3, Digest: emptied.Digest}
	}), emptied, 2, hostile)

	addNationalLists := func(name string, isHonest bool, docs ...*national.Document) {
		m.deliveries = append(m.deliveries, delivery{name: name, honest: isHonest, national: docs})
	}

	w.NextNational(func(l *national.List) { l.Operator = "two" })
	rival := w.ConflictingNational(func(l *national.List) { l.Operator = "rival" })
	w.NextNational(func(l *national.List) {
		for i := range l.Provinces {
			if l.Provinces[i].Code == foreign {
				l.Provinces[i].Epoch = 2
				l.Provinces[i].LogState = &firstLog
			}
		}
	})

	unsigned := w.NationalLists[1].List
	unsigned.Operator = "unsigned"
	underSigned := consensustest.Must(national.Read(consensustest.Must(unsigned.Sign(consensustest.Key("national 0")))))
	addNationalLists("national 1", honest, w.NationalLists[0])
	addNationalLists("national 2", honest, w.NationalLists[1])
	addNationalLists("national 3", honest, w.NationalLists[2])
	addNationalLists("the whole chain", honest, w.NationalLists...)
	addNationalLists("a rival of national 2", hostile, rival)
	addNationalLists("national 2 under one key", hostile, underSigned)

	// Epoch 2 continues after the first leaf. The second leaf is appended again.
	again := p.SignBatch(2, consensustest.Revocation("b"))
	p.Leaves = append(
		p.Leaves[:1:1],
		statuslog.Leaf{Position: 1, Recorded: consensustest.StartTime + 20, RawBatch: again}.Marshal(),
	)
	p.Tree = statuslog.NewTree()
	for _, leaf := range p.Leaves {
		p.Tree.Append(leaf)
	}

	m.roots[p.Tree.Root()] = true
	three := publishList(func(l *list.List) {
		l.Epoch = 2
		l.Number = 1
		l.Previous = trust.Digest{}
	})

	third := p.NextHead(consensustest.StartTime+40, nil)
	addUpdate("head 1 of epoch 2", third.Raw, three, 2, honest)
	return m
}

// unpublishedListRef names an unpublished list under the number of a published one.
func unpublishedListRef(l *list.Document) head.ListRef {
	return head.ListRef{Number: l.Number + 1, Digest: trust.Digest{0xf0}}
}

// loadState creates an in-memory database with the given content and loads the state.
func (m *model) loadState(contents map[string][]byte) (*store.Store, *state.Machine) {
	m.t.Helper()
	s, err := store.Open(store.Config{Dir: "model", FS: vfs.NewMem(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		m.t.Fatal(err)
	}

	b := s.NewBatch()
	for key, value := range contents {
		b.Set([]byte(key), value)
	}

	if err := b.Commit(); err != nil {
		m.t.Fatal(err)
	}

	v, err := s.View()
	if err != nil {
		m.t.Fatal(err)
	}
	defer v.Close()

	machine, err := state.Load(local, v)
	if err != nil {
		m.t.Fatal(err)
	}

	return s, machine
}

// exploreSuccessors applies every delivery to a state and returns the new successors.
func (m *model) exploreSuccessors(
	from *modelState,
	states map[string]*modelState,
	refused map[trust.RefusalCode]int,
) (found []*modelState) {
	m.t.Helper()
	s, machine := m.loadState(from.contents)
	defer s.Close()

	v, err := s.View()
	if err != nil {
		m.t.Fatal(err)
	}
	defer v.Close()

	from.view = machine.View()
	if got := stateKey(from.view); got != from.key {
		m.t.Fatalf("the state in memory was %s, the one read back is %s", from.key, got)
	}

	tx := state.NewReadTx(from.view, v)
	for _, what := range m.deliveries {
		body, err := m.verify(tx, what)
		to := from
		if err == nil && body != nil {
			if to, err = m.apply(from, body); states[to.key] == nil {
				states[to.key] = to
				found = append(found, to)
			}
		}

		from.next = append(from.next, to.key)
		switch code := refusalCode(err); code {
		case "":
		case "error":
			m.t.Fatalf("%s in state %s: %v, want a result or a refusal", what.name, from.key, err)
		default:
			refused[code]++
		}

		m.assertInvariants(from, to, what, err)
	}

	return found
}

// apply applies a command after the recorded ones, and returns the next state and the sender's error.
func (m *model) apply(from *modelState, body any) (*modelState, error) {
	m.t.Helper()
	s, machine := m.loadState(from.contents)
	defer s.Close()

	var reply state.Reply
	for _, command := range append(m.recorder.commands, body) {
		b := s.NewBatch()
		data := consensustest.Must(state.EncodeCommand(command))
		reply = consensustest.Must(machine.Apply(b, machine.AppliedIndex()+1, 1, data))
		consensustest.Must(0, b.Commit())
	}

	to := &modelState{view: machine.View(), contents: map[string][]byte{}}
	to.key = stateKey(to.view)
	v, err := s.View()
	if err != nil {
		m.t.Fatal(err)
	}
	defer v.Close()

	err = v.Scan([]byte{0}, []byte{0xff}, func(key, value []byte) error {
		to.contents[string(key)] = append([]byte(nil), value...)
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}

	return to, reply.Err()
}

// verify runs the leader's verification.
func (m *model) verify(d *ReadTx, what delivery) (any, error) {
	m.recorder.commands = nil
	if what.national != nil {
		return m.verifier.VerifyNationalLists(m.t.Context(), d, what.national)
	}

	return m.verifier.VerifyUpdate(m.t.Context(), d, what.update, what.head, what.list)
}

// stateKey returns everything about a state that affects later steps.
func stateKey(v *registry.View) string {
	if v.National == nil {
		return "nothing"
	}

	text := fmt.Sprintf("national %d %s contested %v", v.National.Sequence, v.National.Digest.Short(), v.IsContested)
	p := v.Provinces[foreign]
	if p.Head != nil {
		text += fmt.Sprintf(" head %d.%d %s", p.Head.Epoch, p.Head.Sequence, p.Head.Digest.Short())
	}

	if p.List != nil {
		text += fmt.Sprintf(" list %d.%d %s", p.List.Epoch, p.List.Number, p.List.Digest.Short())
	}

	text += fmt.Sprintf(" log %d %s to %d shrunk %q",
		p.Log.Size, p.Log.Root.Short(), p.Log.NextPosition, p.DroppedEntries)
	if e := p.Equivocation; e != nil {
		text += fmt.Sprintf(" proof %s %s", e.A.Digest.Short(), e.B.Digest.Short())
	}

	return text
}

// assertInvariants checks the guarantees of acceptance for one step.
func (m *model) assertInvariants(from, to *modelState, d delivery, err error) {
	m.t.Helper()
	fail := func(format string, args ...any) {
		m.t.Errorf("%s\n  from %s\n  to   %s: %s", d.name, from.key, to.key, fmt.Sprintf(format, args...))
	}

	if to.view == nil || to.view.National == nil {
		return
	}

	if from.view != nil && from.view.National != nil {
		a := from.view
		b := to.view
		if b.National.Sequence < a.National.Sequence ||
			(b.National.Sequence == a.National.Sequence && b.National.Digest != a.National.Digest) {
			fail("the national list fell, or was replaced under its number")
		}

		before := a.Provinces[foreign]
		after := b.Provinces[foreign]
		if before.Head != nil &&
			(after.Head == nil ||
				after.Head.Epoch < before.Head.Epoch ||
				(after.Head.Epoch == before.Head.Epoch && after.Head.Sequence < before.Head.Sequence)) {
			fail("the head was rolled back")
		}

		sameEpoch := after.Entry.Epoch == before.Entry.Epoch
		if sameEpoch && (after.Log.Size < before.Log.Size || after.Log.NextPosition < before.Log.NextPosition) {
			fail("the log shrank within an epoch")
		}

		sameListEpoch := sameEpoch && before.List != nil && after.List.Epoch == before.List.Epoch
		if sameListEpoch && after.List.Number < before.List.Number {
			fail("the trust list was rolled back")
		}

		mustKeepProof := before.Equivocation != nil && sameEpoch
		if mustKeepProof && (after.Equivocation == nil || after.Head.Digest != before.Head.Digest) {
			fail("a contradiction was forgotten, or a head accepted after it")
		}

		if err != nil && after.Head != before.Head && after.Head.Digest != before.Head.Digest {
			fail("what was refused (%v) changed the head", err)
		}
	}

	p := to.view.Provinces[foreign]
	if p.Head == nil {
		if p.List != nil || p.Log.Size > 0 {
			fail("a list or leaves without a head")
		}

		return
	}

	if !m.lists[p.List.Digest] || p.List.Digest != p.Head.TrustList.Digest {
		fail("a list that was never published, or is not the one that the head pins")
	}

	if !m.roots[p.Log.Root] {
		fail("a log that was never published")
	}

	if p.Head.Epoch == p.Entry.Epoch && p.Log.Root != p.Head.Log.Root {
		fail("another log than the head pins")
	}
}

// The model has a fixed set of deliveries: genuine and forged national lists and updates of one
// foreign province. Starting from an empty registry, the test offers every delivery to every
// reachable state. exploreSuccessors checks that nothing is rolled back and that only data covered
// by a signed head takes effect. From every state the genuine deliveries must then lead to one
// final state, unless the coordinator equivocated.
func TestModelOfAcceptance(t *testing.T) {
	m := newModel(t)
	start := &modelState{key: "nothing"}
	states := map[string]*modelState{start.key: start}
	queue := []*modelState{start}
	refused := map[trust.RefusalCode]int{}
	for len(queue) > 0 && !t.Failed() {
		queue = append(queue[1:], m.exploreSuccessors(queue[0], states, refused)...)
		if len(states) > 2000 {
			t.Fatalf("%d states and no end", len(states))
		}
	}

	if t.Failed() {
		return
	}

	for _, want := range []trust.RefusalCode{
		trust.NotReady, trust.Rollback, trust.FastForward, trust.FromFuture, trust.WrongEpoch,
		trust.Equivocation, trust.UnknownKey, trust.ThresholdMissed, trust.DigestMismatch, trust.RootMismatch,
		trust.Incomplete, trust.NotPinned,
	} {
		if refused[want] == 0 {
			t.Errorf("nothing was ever refused with %s: the model does not reach that rule", want)
		}
	}

	finalStates := map[string]bool{}
	for _, from := range states {
		current := from
		for range 2 { // documents with missing prerequisites are delivered again, as in an exchange
			for i, d := range m.deliveries {
				if d.honest {
					current = states[current.next[i]]
				}
			}
		}

		if n := current.view.National; n.Sequence == 2 && n.Operator == "rival" {
			continue // a cluster that accepted the rival first needs a new pin
		}

		// only a change of keys ends a contest
		finalStates[strings.Replace(current.key, "contested true", "contested false", 1)] = true
	}

	if len(finalStates) != 1 {
		t.Errorf("honest deliveries end in %d states, want one: %v", len(finalStates), finalStates)
	}

	t.Logf("%d states, %d deliveries, refusals %v", len(states), len(states)*len(m.deliveries), refused)
}
