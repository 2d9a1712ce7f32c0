package federation

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Shanghai reports Zhejiang as ahead for as long as Zhejiang claims a later head of Shanghai than
// Shanghai has. A cluster with new keys cannot verify its former heads, so the peer's summary must
// suffice.
func TestDisagreeingProvincesNamesAPeerThatIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)

		assertAheadAfterClaiming := func(lead uint64, want ...trust.Province) {
			claimed := *w.at[shanghai].stateOf(shanghai).Head
			claimed.Sequence += lead
			w.at[zhejiang].reg.mu.Lock()
			w.at[zhejiang].reg.editProvince(shanghai, func(p *registry.Province) { p.Head = &claimed })
			w.at[zhejiang].reg.mu.Unlock()
			advanceClock(2 * time.Minute)

			if _, ahead := w.at[shanghai].node.DisagreeingProvinces(); !slices.Equal(ahead, want) {
				t.Errorf("DisagreeingProvinces() with a lead of %d = %v ahead, want %v", lead, ahead, want)
			}
		}

		assertAheadAfterClaiming(5, zhejiang)
		assertAheadAfterClaiming(0)
	})
}

// Only the response to a push reports a refusal. A leader may have missed the one that came with the
// proof, because it is new or because an exchange delivered that head.
func TestDisagreeingProvincesNamesAPeerThatAlreadyHasAProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		forked := w.at[shanghai]
		forked.reg.appendAndSignHead(smallLeafAt(0), smallLeafAt(1))
		advanceClock(time.Second)
		forked.reg.truncateLog(1)
		forked.reg.appendAndSignHead(newLeafAt(1, payloadBytes(20)), smallLeafAt(2))
		advanceClock(time.Minute)
		if w.at[zhejiang].stateOf(shanghai).Equivocation == nil {
			t.Fatal("Equivocation = nil, want a proof")
		}

		forked.node.pusher.resetTargets() // as after an election
		servedBefore := forked.reg.servedLeafCount
		forked.reg.appendAndSignHead(smallLeafAt(3))
		advanceClock(time.Minute)

		if refusedBy, _ := forked.node.DisagreeingProvinces(); !slices.Equal(refusedBy, []trust.Province{zhejiang}) {
			t.Errorf("DisagreeingProvinces() = refused by %v, want %s", refusedBy, zhejiang)
		}

		if got := forked.reg.servedLeafCount - servedBefore; got != 0 {
			t.Errorf("%d leaves were fetched after the proof, want none", got)
		}
	})
}
