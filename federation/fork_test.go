package federation

import (
	"math/bits"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A longer log that does not extend the earlier one is not accepted. The proof contains the two
// differing leaves.
func TestTwoLogsAreProved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		liar := w.at[shanghai].reg
		liar.appendAndSignHead(smallLeafAt(0), smallLeafAt(1))
		advanceClock(time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		first := w.at[zhejiang].stateOf(shanghai).Head

		liar.truncateLog(1)
		liar.appendAndSignHead(newLeafAt(1, payloadBytes(20)), smallLeafAt(2), smallLeafAt(3))
		advanceClock(time.Minute)
		stored := w.at[zhejiang].stateOf(shanghai)
		if stored.Equivocation == nil {
			t.Fatal("Equivocation = nil, want a proof")
		}

		if stored.Head.Digest != first.Digest {
			t.Fatalf("the stored head is number %d, want head %d unchanged", stored.Head.Sequence, first.Sequence)
		}

		f := stored.Equivocation.Fork
		if f == nil {
			t.Fatal("Fork is nil")
		}

		if f.Index != 1 {
			t.Errorf("Fork.Index = %v, want 1", f.Index)
		}

		if got := f.Check(first.Log, stored.Equivocation.B.Log); got != nil {
			t.Errorf("Fork.Check() = %v, want nil", got)
		}
	})
}

// Finding the fork of two long logs needs only a few leaves.
func TestForkOfALongLogIsFoundWithFewLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			size = 3000
			at   = 1234
		)
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		liar := w.at[shanghai].reg
		var leaves [][]byte
		for i := range uint64(size) {
			leaves = append(leaves, newLeafAt(i, payloadBytes(200)))
		}

		liar.appendAndSignHead(leaves...)
		advanceClock(10 * time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		first := w.at[zhejiang].stateOf(shanghai).Head
		liar.truncateLog(at)
		leaves = nil
		for i := range uint64(size) {
			leaves = append(leaves, newLeafAt(at+i, payloadBytes(201)))
		}

		liar.mu.Lock()
		liar.servedLeafCount = 0
		liar.mu.Unlock()
		liar.appendAndSignHead(leaves...)
		advanceClock(time.Minute)
		stored := w.at[zhejiang].stateOf(shanghai)
		if stored.Equivocation == nil || stored.Equivocation.Fork == nil {
			t.Fatalf("Equivocation = %v, want a proof with two leaves", stored.Equivocation)
		}

		f := stored.Equivocation.Fork
		if f.Index != at {
			t.Errorf("Fork.Index = %v, want %v", f.Index, at)
		}

		if got := f.Check(first.Log, stored.Equivocation.B.Log); got != nil {
			t.Errorf("Fork.Check() = %v, want nil", got)
		}

		proof := stored.Equivocation.Proof()
		file := must((&evidence.File{Version: 1, Proofs: []evidence.Proof{proof}}).Marshal())
		if len(file) > 8<<10 {
			t.Errorf("the proof has %d bytes, want less than 8 KiB: two heads, two leaves of 200 bytes, two paths",
				len(file))
		}

		// the failed fetch requested all missing leaves once, before the binary search
		liar.mu.Lock()
		defer liar.mu.Unlock()

		if limit := 2*size + bits.Len(size); liar.servedLeafCount > limit {
			t.Errorf("%d leaves were served, want at most %d", liar.servedLeafCount, limit)
		}
	})
}

// A proof reaches a province that never saw the second log and already holds a later head.
func TestForkIsPassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong, sichuan)
		w.startAll()
		advanceClock(time.Second)
		liar := w.at[shanghai].reg
		liar.appendAndSignHead(smallLeafAt(0), smallLeafAt(1))
		advanceClock(time.Second)
		w.disconnect(shanghai, zhejiang)
		w.disconnect(zhejiang, guangdong)
		w.disconnect(zhejiang, sichuan)
		liar.appendAndSignHead(smallLeafAt(2)) // only Zhejiang misses this head
		advanceClock(time.Minute)
		w.at[guangdong].assertHasLatestHeadOf(shanghai)
		w.at[sichuan].assertHasLatestHeadOf(shanghai)
		honest := w.at[guangdong].stateOf(shanghai).Head

		w.disconnect(shanghai, guangdong)
		w.disconnect(shanghai, sichuan)
		liar.truncateLog(1)
		must(w.network.LinkPeers(w.at[shanghai].id, w.at[zhejiang].id))
		liar.appendAndSignHead(
			newLeafAt(1, payloadBytes(20)),
			newLeafAt(2, payloadBytes(20)),
			newLeafAt(3, payloadBytes(20)),
		)
		advanceClock(time.Minute)
		if e := w.at[zhejiang].stateOf(shanghai).Equivocation; e == nil || e.Fork == nil {
			t.Fatalf("Equivocation at %s = %v, want a fork", zhejiang, e)
		}

		w.disconnect(shanghai, zhejiang)
		must(w.network.LinkPeers(w.at[zhejiang].id, w.at[guangdong].id)) // Sichuan gets the proof from Guangdong
		advanceClock(3 * time.Minute)
		for _, at := range []trust.Province{guangdong, sichuan} {
			p := w.at[at].stateOf(shanghai)
			if p.Equivocation == nil || p.Equivocation.Fork == nil {
				t.Errorf("at %s: Equivocation = %v, want a fork", at, p.Equivocation)
			}

			if p.Head.Digest != honest.Digest {
				t.Errorf("at %s: the stored head is number %d, want head %d unchanged",
					at, p.Head.Sequence, honest.Sequence)
			}

			if got := w.at[at].reg.acceptedProofCount; got != 1 {
				t.Errorf("%s took %d proofs, want 1", at, got)
			}

			if got := w.at[at].counterValue("refusals_total", "code=equivocation"); got < 1 || got > 2 {
				t.Errorf("equivocation counted %d times at %s, want once or twice", got, at)
			}
		}
	})
}

// An invalid proof is refused and changes nothing.
func TestFalseProofsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0), smallLeafAt(1))
		advanceClock(time.Second)
		firstHead := w.at[shanghai].stateOf(shanghai).Head
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(2))
		advanceClock(time.Second)
		secondHead := w.at[shanghai].stateOf(shanghai).Head
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		docs := []*head.Document{firstHead, secondHead}
		agreeingHeads := evidence.Proof{
			Kind:     evidence.KindHeads,
			Province: shanghai,
			A:        firstHead.Raw,
			B:        secondHead.Raw,
		}
		evidenceFile := func(proofs ...evidence.Proof) []byte {
			return must((&evidence.File{Version: 1, Proofs: proofs}).Marshal())
		}

		for name, answer := range map[string][]byte{
			"nothing":    nil,
			"no file":    {1},
			"no proof":   evidenceFile(),
			"two proofs": evidenceFile(agreeingHeads, agreeingHeads),
			"another province": evidenceFile(evidence.Proof{
				Kind:     evidence.KindHeads,
				Province: guangdong,
				A:        firstHead.Raw,
				B:        secondHead.Raw,
			}),
			"heads that agree": evidenceFile(agreeingHeads),
			"one head twice": evidenceFile(evidence.Proof{
				Kind:     evidence.KindHeads,
				Province: shanghai,
				A:        firstHead.Raw,
				B:        firstHead.Raw,
			}),
			"a stranger's heads": evidenceFile(evidence.Proof{
				Kind:     evidence.KindHeads,
				Province: shanghai,
				A:        firstHead.Raw,
				B:        must(secondHead.Sign(keyNamed("x"))),
			}),
			"national lists": evidenceFile(evidence.Proof{
				Kind: evidence.KindNationalLists,
				A:    w.NationalLists[0].Raw,
				B:    w.NationalLists[0].Raw,
			}),
		} {
			respondWith(w.at[guangdong], wire.EvidenceProtocol, func(*wire.EvidenceRequest) wire.Message {
				return &wire.EvidenceResponse{File: answer}
			})

			w.at[zhejiang].node.exchanger.fetcher.fetchEquivocationProofs(t.Context(), w.at[guangdong].id, docs)
			if e := w.at[zhejiang].stateOf(shanghai).Equivocation; e != nil {
				t.Fatalf("%s: Equivocation = %v, want none", name, e.Reason)
			}
		}

		if got := w.at[zhejiang].counterValue("refusals_total", "code=malformed"); got == 0 {
			t.Error("false proofs were refused and not counted")
		}
	})
}

// A source that gives wrong leaves of an honest log proves nothing against the province.
func TestLyingSourceProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		for code, size := range map[trust.Province]int{shanghai: 30, guangdong: 40} {
			respondWith(w.at[code], wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				var lies [][]byte
				for i := range uint64(1) << q.Level {
					lies = append(lies, newLeafAt(q.Index<<q.Level+i, payloadBytes(size)))
				}

				return &wire.LogResponse{Level: q.Level, Leaves: lies}
			})
		}

		w.disconnect(shanghai, zhejiang)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(1))
		head := w.at[shanghai].stateOf(shanghai).Head
		doc := w.at[zhejiang].node.receiveRelayed(w.at[guangdong].id, head.Raw)
		if doc != nil {
			<-doc.done
		}

		advanceClock(time.Minute)
		if stored := w.at[zhejiang].stateOf(shanghai); stored.Equivocation != nil {
			t.Errorf("Equivocation = %v, want none: only the sources lied", stored.Equivocation)
		}
	})
}
