package bench

import (
	"crypto/rand"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/bundle"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

// TestAttackerSignsWhatIsAccepted: what another province sends in `hutong-bench hostile` passes the parsers, fits together, and follows on
// from what it sent before: a refusal would cost nothing.
func TestAttackerSignsWhatIsAccepted(t *testing.T) {
	a := newAttacker()
	for _, key := range []**sm2sig.PrivateKey{&a.keys.list, &a.keys.head, &a.keys.ca} {
		var err error
		if *key, err = sm2sig.Generate(nil); err != nil {
			t.Fatal(err)
		}
	}
	der, err := certs.SelfSigned(rand.Reader, certs.Template{CommonName: "CA", CA: true, PathLen: -1, NotBefore: now() - 1, NotAfter: now() + 400*hostileDay}, a.keys.ca)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := certs.Parse(der)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.certify(ca, 12); err != nil {
		t.Fatal(err)
	}
	a.national = &national.Document{List: national.List{Sequence: 2}, Digest: trust.Digest{1}}
	var before *compaction.Document
	for round := range 2 {
		if err := a.publish(); err != nil {
			t.Fatalf("publish() = %v", err)
		}
		if err := a.say(8); err != nil {
			t.Fatalf("say() = %v", err)
		}
		u := a.sent(t)
		if h, err := head.Read(u.Head); err != nil || len(u.Leaves) != 8 || h.Log.Size != u.From+8 {
			t.Errorf("round %d: the head names a log of %d batches, %v; want %d", round, h.Log.Size, err, u.From+8)
		}
		if l, err := list.Read(u.List); err != nil || len(l.Anchors) != 12 {
			t.Errorf("round %d: list.Read() = %v", round, err)
		}
		if err := a.compact(); err != nil {
			t.Fatalf("compact() = %v", err)
		}
		s, err := compaction.Read(a.sent(t).Compaction)
		if err != nil || s.Leaves() == 0 {
			t.Fatalf("round %d: compaction.Read() = %v, want a statement that drops something", round, err)
		}
		if before != nil {
			if err := s.CheckFollows(&before.Statement); err != nil {
				t.Errorf("CheckFollows(the compaction before) = %v", err)
			}
		}
		before = s
	}
}

// sent returns what the attacker sends next.
func (a *attacker) sent(t *testing.T) *bundle.Update {
	t.Helper()
	line, err := a.next()
	if err != nil {
		t.Fatal(err)
	}
	l, err := bundle.Read(line)
	if err != nil {
		t.Fatalf("bundle.Read(what the attacker sends) = %v", err)
	}
	return l.Update
}
