package coordinator_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/coordinator/drafts"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A node has a manager, and accepts lists by the rules of the registry.
type node struct {
	*trusttest.World
	*drafts.Manager
	t             *testing.T
	dir           string
	inForce       *national.Document
	acceptErr     error  // of Accept
	onListInForce func() // runs whenever the manager asks for the list in force
}

func newNode(t *testing.T) *node {
	n := &node{
		World:         trusttest.NewWorld(trusttest.Config{Time: 1_800_000_000}),
		t:             t,
		dir:           t.TempDir(),
		onListInForce: func() {},
	}
	n.Admit("310000")
	n.inForce = n.NextNational(nil)
	n.reopen()
	return n
}

func (n *node) reopen() {
	n.Manager = new(drafts.Manager)
	err := n.Open(drafts.Config{
		Dir: n.dir,
		Log: slog.New(slog.DiscardHandler),
		ListInForce: func() *national.Document {
			n.onListInForce()
			return n.inForce
		},
		AcceptLists: func(_ context.Context, chain [][]byte) error {
			d := trusttest.Must(national.Read(chain[0]))
			if err := errors.Join(n.acceptErr, d.CheckFollows(n.inForce)); err != nil {
				return err
			}

			n.inForce = d
			return nil
		},
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) submit(d *national.Document, keys ...*sm2sig.PrivateKey) error {
	return n.SubmitDraft(n.t.Context(), trusttest.Must(d.Sign(keys...)))
}

type draftState struct {
	listInForce       uint64 // the number of the list in force
	missingSignatures []int  // the number of signatures that each pending draft still needs
}

func (n *node) submitAndAssert(d *national.Document, key *sm2sig.PrivateKey, want draftState) {
	n.t.Helper()
	err := n.submit(d, key)
	got := []int(nil)
	for _, d := range n.PendingDrafts().Drafts {
		got = append(got, d.Missing)
	}

	if err != nil {
		n.t.Fatalf("SubmitDraft(): %v", err)
	}

	if n.inForce.Sequence != want.listInForce {
		n.t.Fatalf("list in force = %d, want %d", n.inForce.Sequence, want.listInForce)
	}

	if !slices.Equal(got, want.missingSignatures) {
		n.t.Fatalf("missing signatures = %v, want %v", got, want.missingSignatures)
	}
}

func (n *node) storedSignatureCount() int { return len(trusttest.Must(os.ReadDir(n.dir))) }

// A national list needs two different signatures. Drafts 2 and 3 collect theirs across a restart and a
// failed publication, and both take effect once list 2 is complete.
func TestLastSignaturePublishes(t *testing.T) {
	n := newNode(t)
	second := n.SignSuccessor(n.inForce, nil)
	third := n.SignSuccessor(second, nil)
	n.submitAndAssert(second, n.NationalKeys[0], draftState{listInForce: 1, missingSignatures: []int{1}})
	n.submitAndAssert(second, n.NationalKeys[0], draftState{listInForce: 1, missingSignatures: []int{1}})
	n.submitAndAssert(third, n.NationalKeys[0], draftState{listInForce: 1, missingSignatures: []int{1, 1}})
	n.reopen() // a restart
	n.submitAndAssert(third, n.NationalKeys[1], draftState{listInForce: 1, missingSignatures: []int{1, 0}})

	n.acceptErr = errors.New("no leader")
	if err := n.submit(second, n.NationalKeys[2]); !errors.Is(err, n.acceptErr) {
		t.Fatalf("SubmitDraft() = %v, want the failure to accept", err)
	}

	n.acceptErr = nil
	n.submitAndAssert(second, n.NationalKeys[2], draftState{listInForce: 3})
}

// Run, or another node, may publish the list and its successor at any step of SubmitDraft. The signer
// has succeeded all the same.
func TestPublishedDuringPost(t *testing.T) {
	for step, reached := 0, true; reached; step++ {
		for last := range 2 {
			n := newNode(t)
			second := n.SignSuccessor(n.inForce, nil)
			lists := []*national.Document{second, n.SignSuccessor(second, nil)}
			n.submitAndAssert(second, n.NationalKeys[0], draftState{listInForce: 1, missingSignatures: []int{1}})
			callsLeft := step
			n.onListInForce = func() {
				callsLeft--
				if callsLeft == -1 {
					n.inForce = lists[last]
				}
			}

			if err := n.submit(second, n.NationalKeys[:2]...); err != nil {
				t.Errorf("SubmitDraft() = %v when list %d takes effect at step %d, want nil", err, lists[last].Sequence, step)
			}

			reached = callsLeft < 0
		}
	}
}

// A list that replaces two of the three national keys takes effect only when two old and two new keys have
// signed it. The new keys alone cannot even start a draft.
func TestNewKeysSignToo(t *testing.T) {
	n := newNode(t)
	a := trusttest.Must(sm2sig.Generate(nil))
	b := trusttest.Must(sm2sig.Generate(nil))
	d := n.SignSuccessor(n.inForce, func(l *national.List) {
		l.Keys[0] = trusttest.Must(national.NewKey(a, national.RoleNational, ""))
		l.Keys[1] = trusttest.Must(national.NewKey(b, national.RoleNational, ""))
	})

	if err := n.submit(d, a, b); err == nil {
		t.Fatal("SubmitDraft() = nil for a list that only its own new keys have signed, want an error")
	}

	if got := n.storedSignatureCount(); got != 0 {
		t.Fatalf("stored signatures = %v, want 0", got)
	}

	n.submitAndAssert(d, n.NationalKeys[0], draftState{listInForce: 1, missingSignatures: []int{2}})
	n.submitAndAssert(d, a, draftState{listInForce: 1, missingSignatures: []int{1}})
	n.submitAndAssert(d, b, draftState{listInForce: 1, missingSignatures: []int{1}})
	n.submitAndAssert(d, n.NationalKeys[1], draftState{listInForce: 2})
}

func TestStrangerStoresNothing(t *testing.T) {
	n := newNode(t)
	stranger := trusttest.Must(sm2sig.Generate(nil))
	d := n.SignSuccessor(n.inForce, nil)
	forged := trusttest.Must(draft.EnvelopeFormat.Parse(trusttest.Must(d.Sign(stranger))))
	forged.Signatures[0].KeyID = n.NationalKeys[0].Public().ID().String()
	for name, c := range map[string]struct {
		raw  []byte
		want trust.RefusalCode
	}{
		"text":     {[]byte("hello"), trust.Malformed},
		"huge":     {make([]byte, national.MaxBytes+1), trust.TooLarge},
		"unsigned": {trusttest.Must(d.Sign()), trust.UnknownKey},
		"own key":  {trusttest.Must(d.Sign(stranger)), trust.UnknownKey},
		"forged":   {trusttest.Must(forged.Marshal()), trust.BadSignature},
		"far":      {n.SignSuccessor(n.SignSuccessor(d, nil), nil).Raw, trust.Incomplete},
		"rival":    {n.SignSuccessor(nil, func(l *national.List) { l.Operator = "other" }).Raw, trust.Rollback},
	} {
		err := n.SubmitDraft(t.Context(), c.raw)
		if r, _ := trust.AsRefusal(err); r == nil || r.Code != c.want {
			t.Errorf("SubmitDraft(%s) = %v, want %s", name, err, c.want)
		}

		if got := n.storedSignatureCount(); got > 0 {
			t.Errorf("%s: stored signatures = %d, want 0", name, got)
		}
	}
}

// A signer who submits many rival drafts cannot displace another signer's draft.
func TestSignerFillsOnlyTheirOwnSlot(t *testing.T) {
	n := newNode(t)
	honest := n.SignSuccessor(n.inForce, nil)
	n.submitAndAssert(honest, n.NationalKeys[0], draftState{listInForce: 1, missingSignatures: []int{1}})
	for i := range 10 {
		rival := n.SignSuccessor(n.inForce, func(l *national.List) { l.Issued += trust.Time(i + 1) })
		n.submitAndAssert(rival, n.NationalKeys[1], draftState{listInForce: 1, missingSignatures: []int{1, 1}})
	}

	if n.storedSignatureCount() != 2 {
		t.Errorf("%d signatures are stored, want 2", n.storedSignatureCount())
	}

	n.submitAndAssert(honest, n.NationalKeys[2], draftState{listInForce: 2})
}

// Of two drafts with the same number and signer, the node keeps the one that was issued later.
func TestSlotKeepsTheLatestList(t *testing.T) {
	n := newNode(t)
	key := n.NationalKeys[0]
	earlier := n.SignSuccessor(n.inForce, nil)
	later := n.SignSuccessor(n.inForce, func(l *national.List) { l.Issued++ })
	assertPending := func(when string, d *national.Document) {
		t.Helper()
		if got := n.PendingDrafts().Drafts[0].Digest; got != d.Digest {
			t.Errorf("%s: %s waits, want %s", when, got, d.Digest)
		}
	}

	n.submitAndAssert(earlier, key, draftState{listInForce: 1, missingSignatures: []int{1}})
	n.submitAndAssert(later, key, draftState{listInForce: 1, missingSignatures: []int{1}})
	n.submitAndAssert(earlier, key, draftState{listInForce: 1, missingSignatures: []int{1}})
	n.reopen()
	assertPending("after a restart", later)

	if err := os.WriteFile(filepath.Join(n.dir, "2-"+key.Public().ID().String()), []byte("zzz"), 0o600); err != nil {
		t.Fatal(err)
	}

	n.reopen()
	n.submitAndAssert(earlier, key, draftState{listInForce: 1, missingSignatures: []int{1}})
	assertPending("over a corrupt file", earlier)
}

// The node deletes the stored signatures of published lists, and those of a key that no draft adds any
// more.
func TestObsoleteSlotsAreDeleted(t *testing.T) {
	n := newNode(t)
	first := n.inForce
	second := n.SignSuccessor(first, nil)
	third := n.SignSuccessor(second, nil)
	for _, d := range []*national.Document{second, third} {
		n.submitAndAssert(d, n.NationalKeys[0], draftState{listInForce: d.Sequence - 1, missingSignatures: []int{1}})
		n.submitAndAssert(d, n.NationalKeys[1], draftState{listInForce: d.Sequence})
	}

	added := trusttest.Must(sm2sig.Generate(nil))
	fourth := n.SignSuccessor(third, func(l *national.List) {
		l.Keys[2] = trusttest.Must(national.NewKey(added, national.RoleNational, ""))
	})

	n.submitAndAssert(fourth, n.NationalKeys[0], draftState{listInForce: 3, missingSignatures: []int{1}})
	n.submitAndAssert(fourth, added, draftState{listInForce: 3, missingSignatures: []int{1}})
	if n.storedSignatureCount() != 2 {
		t.Errorf("%d signatures are stored, want the 2 of list 4", n.storedSignatureCount())
	}

	// Anybody can post an old list to a node that still replays its log. That must not delete the
	// draft.
	n.inForce = first
	n.submitAndAssert(second, n.NationalKeys[0], draftState{listInForce: 1, missingSignatures: []int{1}})
	n.inForce = third
	pending := n.PendingDrafts().Drafts
	if len(pending) != 1 {
		t.Fatalf("drafts after the replay = %+v, want only list 4", pending)
	}

	if got := len(pending[0].Signed); got != 2 {
		t.Errorf("signatures after the replay = %v, want 2", got)
	}

	withoutNewKey := n.SignSuccessor(third, func(l *national.List) { l.Issued++ })
	n.submitAndAssert(withoutNewKey, n.NationalKeys[0], draftState{listInForce: 3, missingSignatures: []int{1}})
	if n.storedSignatureCount() != 1 {
		t.Errorf("%d signatures are stored once no draft adds the new key, want 1", n.storedSignatureCount())
	}
}
