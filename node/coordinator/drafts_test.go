package coordinator_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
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
	t       *testing.T
	dir     string
	inForce *national.Document
	failure error  // of Accept
	asked   func() // runs whenever the manager asks for the list in force
}

func newNode(t *testing.T) *node {
	n := &node{
		World: trusttest.NewWorld(trusttest.Config{Time: 1_800_000_000}),
		t:     t,
		dir:   t.TempDir(),
		asked: func() {},
	}
	n.Admit("310000")
	n.inForce = n.NextNational(nil)
	n.open()
	return n
}

func (n *node) open() {
	n.Manager = new(drafts.Manager)
	err := n.Open(drafts.Config{
		Dir: n.dir,
		Log: slog.New(slog.DiscardHandler),
		ListInForce: func() *national.Document {
			n.asked()
			return n.inForce
		},
		AcceptLists: func(_ context.Context, chain [][]byte) error {
			d := trusttest.Must(national.Read(chain[0]))
			if err := errors.Join(n.failure, d.CheckFollows(n.inForce)); err != nil {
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

func (n *node) post(d *national.Document, keys ...*sm2sig.PrivateKey) error {
	return n.SubmitDraft(n.t.Context(), trusttest.Must(d.Sign(keys...)))
}

func (n *node) mustPost(d *national.Document, key *sm2sig.PrivateKey, inForce uint64, missing ...int) {
	n.t.Helper()
	err := n.post(d, key)
	got := []int(nil)
	for _, d := range n.PendingDrafts().Drafts {
		got = append(got, d.Missing)
	}

	if err != nil || n.inForce.Sequence != inForce || fmt.Sprint(got) != fmt.Sprint(missing) {
		n.t.Fatalf("Post() = %v, with list %d in force and %v missing, want list %d and %v",
			err, n.inForce.Sequence, got, inForce, missing)
	}
}

func (n *node) stored() int { return len(trusttest.Must(os.ReadDir(n.dir))) }

func TestLastSignaturePublishes(t *testing.T) {
	n := newNode(t)
	second := n.SignSuccessor(n.inForce, nil)
	third := n.SignSuccessor(second, nil)
	n.mustPost(second, n.NationalKeys[0], 1, 1)
	n.mustPost(second, n.NationalKeys[0], 1, 1)
	n.mustPost(third, n.NationalKeys[0], 1, 1, 1)
	n.open() // a restart
	n.mustPost(third, n.NationalKeys[1], 1, 1, 0)

	n.failure = errors.New("no leader")
	if err := n.post(second, n.NationalKeys[2]); !errors.Is(err, n.failure) {
		t.Fatalf("Post() = %v, want the failure to accept", err)
	}

	n.failure = nil
	n.mustPost(second, n.NationalKeys[2], 3)
}

// Run, or another node, may publish the list and its successor at any step of Post. The signer has
// succeeded all the same.
func TestPublishedDuringPost(t *testing.T) {
	for step, reached := 0, true; reached; step++ {
		for last := range 2 {
			n := newNode(t)
			second := n.SignSuccessor(n.inForce, nil)
			lists := []*national.Document{second, n.SignSuccessor(second, nil)}
			n.mustPost(second, n.NationalKeys[0], 1, 1)
			left := step
			n.asked = func() {
				left--
				if left == -1 {
					n.inForce = lists[last]
				}
			}

			if err := n.post(second, n.NationalKeys[:2]...); err != nil {
				t.Errorf("Post() = %v when list %d takes effect at step %d, want nil", err, lists[last].Sequence, step)
			}

			reached = left < 0
		}
	}
}

func TestNewKeysSignToo(t *testing.T) {
	n := newNode(t)
	a := trusttest.Must(sm2sig.Generate(nil))
	b := trusttest.Must(sm2sig.Generate(nil))
	d := n.SignSuccessor(n.inForce, func(l *national.List) {
		l.Keys[0] = trusttest.Must(national.NewKey(a, national.RoleNational, ""))
		l.Keys[1] = trusttest.Must(national.NewKey(b, national.RoleNational, ""))
	})

	if err := n.post(d, a, b); err == nil || n.stored() > 0 {
		t.Fatalf("Post() = %v for a list that only its own new keys have signed", err)
	}

	n.mustPost(d, n.NationalKeys[0], 1, 2)
	n.mustPost(d, a, 1, 1)
	n.mustPost(d, b, 1, 1)
	n.mustPost(d, n.NationalKeys[1], 2)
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
		if r, _ := trust.AsRefusal(err); r == nil || r.Code != c.want || n.stored() > 0 {
			t.Errorf("Post(%s) = %v, with %d stored, want %s and none", name, err, n.stored(), c.want)
		}
	}
}

func TestSignerFillsOnlyTheirOwnSlot(t *testing.T) {
	n := newNode(t)
	honest := n.SignSuccessor(n.inForce, nil)
	n.mustPost(honest, n.NationalKeys[0], 1, 1)
	for i := range 10 {
		n.mustPost(
			n.SignSuccessor(n.inForce, func(l *national.List) { l.Issued += trust.Time(i + 1) }),
			n.NationalKeys[1],
			1,
			1,
			1,
		)
	}

	if n.stored() != 2 {
		t.Errorf("%d signatures are stored, want 2", n.stored())
	}

	n.mustPost(honest, n.NationalKeys[2], 2)
}

func TestSlotKeepsTheLatestList(t *testing.T) {
	n := newNode(t)
	key := n.NationalKeys[0]
	earlier := n.SignSuccessor(n.inForce, nil)
	later := n.SignSuccessor(n.inForce, func(l *national.List) { l.Issued++ })
	want := func(when string, d *national.Document) {
		t.Helper()
		if got := n.PendingDrafts().Drafts[0].Digest; got != d.Digest {
			t.Errorf("%s: %s waits, want %s", when, got, d.Digest)
		}
	}

	n.mustPost(earlier, key, 1, 1)
	n.mustPost(later, key, 1, 1)
	n.mustPost(earlier, key, 1, 1)
	n.open()
	want("after a restart", later)

	if err := os.WriteFile(filepath.Join(n.dir, "2-"+key.Public().ID().String()), []byte("zzz"), 0o600); err != nil {
		t.Fatal(err)
	}

	n.open()
	n.mustPost(earlier, key, 1, 1)
	want("over a corrupt file", earlier)
}

func TestObsoleteSlotsAreDeleted(t *testing.T) {
	n := newNode(t)
	first := n.inForce
	second := n.SignSuccessor(first, nil)
	third := n.SignSuccessor(second, nil)
	for _, d := range []*national.Document{second, third} {
		n.mustPost(d, n.NationalKeys[0], d.Sequence-1, 1)
		n.mustPost(d, n.NationalKeys[1], d.Sequence)
	}

	added := trusttest.Must(sm2sig.Generate(nil))
	fourth := n.SignSuccessor(third, func(l *national.List) {
		l.Keys[2] = trusttest.Must(national.NewKey(added, national.RoleNational, ""))
	})

	n.mustPost(fourth, n.NationalKeys[0], 3, 1)
	n.mustPost(fourth, added, 3, 1)
	if n.stored() != 2 {
		t.Errorf("%d signatures are stored, want the 2 of list 4", n.stored())
	}

	// Anybody can post an old list to a node that still replays its log. That must not delete the
	// draft.
	n.inForce = first
	n.mustPost(second, n.NationalKeys[0], 1, 1)
	n.inForce = third
	if got := n.PendingDrafts().Drafts; len(got) != 1 || len(got[0].Signed) != 2 {
		t.Errorf("after the replay %+v wait, want list 4 with 2 signatures", got)
	}

	n.mustPost(n.SignSuccessor(third, func(l *national.List) { l.Issued++ }), n.NationalKeys[0], 3, 1)
	if n.stored() != 1 {
		t.Errorf("%d signatures are stored once no draft adds the new key, want 1", n.stored())
	}
}
