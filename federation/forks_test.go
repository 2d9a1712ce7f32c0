package federation

import (
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// forked returns lists 2 to 4 of the world's chain, and lists 3 to 7 of another branch, which
// changes the coordinator's keys at once.
func forked(w *world) (honest, other [][]byte) {
	for range 3 {
		honest = append(honest, w.publishNational(func(*national.List) {}))
	}

	thief := trusttest.NewKey()
	l := w.SignSuccessor(w.NationalLists[1], nil).List
	l.Keys = []national.Key{must(national.NewKey(thief, national.RoleNational, ""))}
	l.Threshold = 1
	other = [][]byte{honest[0], must(l.Sign(thief, w.NationalKeys[0], w.NationalKeys[1]))}
	for range 4 {
		l.Sequence++
		l.Previous = must(national.Read(other[len(other)-1])).Digest
		other = append(other, must(l.Sign(thief)))
	}

	return honest, other
}

func (w *world) acceptNational(at trust.Province, chain [][]byte) {
	w.t.Helper()
	if err := w.at[at].reg.AcceptNationalLists(w.t.Context(), chain); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) wantFork(at trust.Province, sequence uint64) {
	w.t.Helper()
	if forks := w.at[at].reg.View().Forks; len(forks) == 0 || forks[0].Sequence != sequence {
		w.t.Errorf("forks at %s = %v, want one at number %d", at, forks, sequence)
	}
}

func TestForkBelowBothNewestListsIsFound(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		honest, other := forked(w)
		w.acceptNational(sh, honest)
		w.acceptNational(zj, other)
		w.startAll()
		later(time.Minute)
		w.wantFork(sh, 3)
		w.wantFork(zj, 3)
	})
}

// Both provinces are on one branch, so only the summary's rivals can tell the second.
func TestForkOfTheNationalListIsPassedOn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		honest, other := forked(w)
		w.acceptNational(sh, honest)
		if err := w.at[sh].reg.AcceptNationalLists(t.Context(), other); refusalCode(err) != trust.Equivocation {
			t.Fatalf("AcceptNationalLists(other branch) = %v, want %s", err, trust.Equivocation)
		}

		w.startAll()
		later(time.Minute)
		w.wantFork(zj, 3)
		if got := w.at[zj].reg.View().National; got.Digest != w.National().Digest {
			t.Errorf("list in force = %d (%s), want the honest list 4", got.Sequence, got.Digest.Short())
		}
	})
}

// The peer's summary shows nothing unusual. Its head names a list of another branch.
func TestHeadThatNamesADifferentListRevealsTheFork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		honest, other := forked(w)
		w.acceptNational(sh, honest)
		w.acceptNational(zj, honest)
		w.startAll()
		later(time.Minute)
		reg := w.at[zj].reg
		reg.mu.Lock()
		reg.chain = append(reg.chain[:1:1], other...)
		reg.mu.Unlock()
		w.Provinces[zj].NextList(nil)
		doc := w.Provinces[zj].NextHead(w.Now(), func(h *head.Head) {
			h.NationalList.Digest = must(national.Read(other[2])).Digest
		})

		w.at[sh].node.exchanger.receiver.checkAndEnqueue(t.Context(), &headCandidate{head: doc, sender: w.at[zj].id})
		w.wantFork(sh, 3)
	})
}
