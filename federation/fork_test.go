package federation

import (
	"math/bits"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A longer log that does not extend the earlier one is not accepted. The proof contains the two
// differing leaves.
func TestTwoLogsAreProved(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		w.startAll()
		later(time.Second)
		liar := w.at[sh].reg
		liar.signHead(leaf(0, 10), leaf(1, 10))
		later(time.Second)
		w.holds(zj, sh)
		first := w.at[zj].reg.View().Provinces[sh].Head

		liar.forget(1)
		liar.signHead(leaf(1, 20), leaf(2, 10), leaf(3, 10))
		later(time.Minute)
		held := w.at[zj].reg.View().Provinces[sh]
		if held.Equivocation == nil || held.Head.Digest != first.Digest {
			t.Fatalf("Equivocation = %v under head %d, want a proof under head %d",
				held.Equivocation, held.Head.Sequence, first.Sequence)
		}

		if f := held.Equivocation.Fork; f == nil || f.Index != 1 || f.Check(first.Log, held.Equivocation.B.Log) != nil {
			t.Errorf("fork = %+v, want one at index 1 that holds", f)
		}
	})
}

// Finding the fork of two long logs needs only a few leaves.
func TestForkOfALongLogIsFoundWithFewLeaves(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const (
			size = 3000
			at   = 1234
		)
		w := newWorld(t, sh, zj)
		w.startAll()
		later(time.Second)
		liar := w.at[sh].reg
		var leaves [][]byte
		for i := range uint64(size) {
			leaves = append(leaves, leaf(i, 200))
		}

		liar.signHead(leaves...)
		later(10 * time.Second)
		w.holds(zj, sh)
		first := w.at[zj].reg.View().Provinces[sh].Head
		liar.forget(at)
		leaves = nil
		for i := range uint64(size) {
			leaves = append(leaves, leaf(at+i, 201))
		}

		liar.mu.Lock()
		liar.served = 0
		liar.mu.Unlock()
		liar.signHead(leaves...)
		later(time.Minute)
		held := w.at[zj].reg.View().Provinces[sh]
		if held.Equivocation == nil || held.Equivocation.Fork == nil {
			t.Fatalf("Equivocation = %v, want a proof with two leaves", held.Equivocation)
		}

		if f := held.Equivocation.Fork; f.Index != at || f.Check(first.Log, held.Equivocation.B.Log) != nil {
			t.Errorf("fork at index %d, Check() = %v, want one at %d that holds",
				f.Index, f.Check(first.Log, held.Equivocation.B.Log), at)
		}

		proof := held.Equivocation.Proof()
		file := must((&evidence.File{Version: 1, Proofs: []evidence.Proof{proof}}).Marshal())
		if len(file) > 8<<10 {
			t.Errorf("the proof has %d bytes, want less than 8 KiB: two heads, two leaves of 200 bytes, two paths",
				len(file))
		}

		// the failed fetch requested all missing leaves once, before the binary search
		liar.mu.Lock()
		defer liar.mu.Unlock()

		if most := 2*size + bits.Len(size); liar.served > most {
			t.Errorf("%d leaves were served, want at most %d", liar.served, most)
		}
	})
}

// A proof reaches a province that never saw the second log and already holds a later head.
func TestForkIsPassedOn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd, sc)
		w.startAll()
		later(time.Second)
		liar := w.at[sh].reg
		liar.signHead(leaf(0, 10), leaf(1, 10))
		later(time.Second)
		w.disconnect(sh, zj)
		w.disconnect(zj, gd)
		w.disconnect(zj, sc)
		liar.signHead(leaf(2, 10)) // zj alone does not hear of it
		later(time.Minute)
		w.holds(gd, sh)
		w.holds(sc, sh)
		honest := w.at[gd].reg.View().Provinces[sh].Head

		w.disconnect(sh, gd)
		w.disconnect(sh, sc)
		liar.forget(1)
		must(w.mn.LinkPeers(w.at[sh].id, w.at[zj].id))
		liar.signHead(leaf(1, 20), leaf(2, 20), leaf(3, 20))
		later(time.Minute)
		if e := w.at[zj].reg.View().Provinces[sh].Equivocation; e == nil || e.Fork == nil {
			t.Fatalf("Equivocation at %s = %v, want a fork", zj, e)
		}

		w.disconnect(sh, zj)
		must(w.mn.LinkPeers(w.at[zj].id, w.at[gd].id)) // sc hears it from gd
		later(3 * time.Minute)
		for _, at := range []trust.Province{gd, sc} {
			p := w.at[at].reg.View().Provinces[sh]
			if p.Equivocation == nil || p.Equivocation.Fork == nil || p.Head.Digest != honest.Digest {
				t.Errorf("%s knows of %v under head %d, want the fork under head %d",
					at, p.Equivocation, p.Head.Sequence, honest.Sequence)
			}

			if got := w.at[at].reg.proved; got != 1 {
				t.Errorf("%s took %d proofs, want 1", at, got)
			}

			if got := w.at[at].counted("refusals_total", "code=equivocation"); got < 1 || got > 2 {
				t.Errorf("equivocation counted %d times at %s, want once or twice", got, at)
			}
		}
	})
}

// An invalid proof is refused and changes nothing.
func TestFalseProofsAreRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		w.startAll()
		later(time.Second)
		w.at[sh].reg.signHead(leaf(0, 10), leaf(1, 10))
		later(time.Second)
		one := w.at[sh].reg.View().Provinces[sh].Head
		w.at[sh].reg.signHead(leaf(2, 10))
		later(time.Second)
		two := w.at[sh].reg.View().Provinces[sh].Head
		w.holds(zj, sh)
		docs := []*head.Document{one, two}
		good := evidence.Proof{Kind: evidence.KindHeads, Province: sh, A: one.Raw, B: two.Raw}
		file := func(proofs ...evidence.Proof) []byte {
			return must((&evidence.File{Version: 1, Proofs: proofs}).Marshal())
		}

		for name, answer := range map[string][]byte{
			"nothing":          nil,
			"no file":          {1},
			"no proof":         file(),
			"two proofs":       file(good, good),
			"another province": file(evidence.Proof{Kind: evidence.KindHeads, Province: gd, A: one.Raw, B: two.Raw}),
			"heads that agree": file(good),
			"one head twice":   file(evidence.Proof{Kind: evidence.KindHeads, Province: sh, A: one.Raw, B: one.Raw}),
			"a stranger's heads": file(evidence.Proof{
				Kind:     evidence.KindHeads,
				Province: sh,
				A:        one.Raw,
				B:        must(two.Sign(key("x"))),
			}),
			"national lists": file(evidence.Proof{
				Kind: evidence.KindNationalLists,
				A:    w.NationalLists[0].Raw,
				B:    w.NationalLists[0].Raw,
			}),
		} {
			answerWith(w.at[gd], wire.EvidenceProtocol, func(*wire.EvidenceRequest) wire.Message {
				return &wire.EvidenceResponse{File: answer}
			})

			w.at[zj].node.exchanger.fetcher.fetchEquivocationProofs(t.Context(), w.at[gd].id, docs)
			if e := w.at[zj].reg.View().Provinces[sh].Equivocation; e != nil {
				t.Fatalf("%s: Equivocation = %v, want none", name, e.Reason)
			}
		}

		if got := w.at[zj].counted("refusals_total", "code=malformed"); got == 0 {
			t.Error("false proofs were refused and not counted")
		}
	})
}

// A source that gives wrong leaves of an honest log proves nothing against the province.
func TestLyingSourceProvesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		w.startAll()
		later(time.Second)
		w.at[sh].reg.signHead(leaf(0, 10))
		later(time.Second)
		w.holds(zj, sh)
		for code, size := range map[trust.Province]int{sh: 30, gd: 40} {
			answerWith(w.at[code], wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				var lies [][]byte
				for i := range uint64(1) << q.Level {
					lies = append(lies, leaf(q.Index<<q.Level+i, size))
				}

				return &wire.LogResponse{Level: q.Level, Leaves: lies}
			})
		}

		w.disconnect(sh, zj)
		w.at[sh].reg.signHead(leaf(1, 10))
		head := w.at[sh].reg.View().Provinces[sh].Head
		doc := w.at[zj].node.receiveRelayed(w.at[gd].id, head.Raw)
		if doc != nil {
			<-doc.done
		}

		later(time.Minute)
		if held := w.at[zj].reg.View().Provinces[sh]; held.Equivocation != nil {
			t.Errorf("Equivocation = %v, want none: only the sources lied", held.Equivocation)
		}
	})
}
