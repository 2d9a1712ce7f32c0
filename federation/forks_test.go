package federation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newNationalBranches returns lists 2 to 4 of the world's chain, and lists 3 to 7 of another branch, which
// changes the coordinator's keys at once.
func newNationalBranches(w *world) (honest, other [][]byte) {
	for range 3 {
		honest = append(honest, w.signNextNational(func(*national.List) {}))
	}

	attackerKey := trusttest.NewKey()
	l := w.SignSuccessor(w.NationalLists[1], nil).List
	l.Keys = []national.Key{must(national.NewKey(attackerKey, national.RoleNational, ""))}
	l.Threshold = 1
	other = [][]byte{honest[0], must(l.Sign(attackerKey, w.NationalKeys[0], w.NationalKeys[1]))}
	for range 4 {
		l.Sequence++
		l.Previous = must(national.Read(other[len(other)-1])).Digest
		other = append(other, must(l.Sign(attackerKey)))
	}

	return honest, other
}

func (w *world) acceptNational(at trust.Province, chain [][]byte) {
	w.t.Helper()
	if err := w.at[at].reg.AcceptNationalLists(w.t.Context(), chain); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) assertNationalForkAt(at trust.Province, sequence uint64) {
	w.t.Helper()
	if forks := w.at[at].reg.View().Forks; len(forks) == 0 || forks[0].Sequence != sequence {
		w.t.Errorf("forks at %s = %v, want one at number %d", at, forks, sequence)
	}
}

// Two provinces follow branches of the national list that differ from list 3 on, and end at lists 4
// and 7. Both find the fork.
func TestForkBelowBothNewestListsIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		honest, other := newNationalBranches(w)
		w.acceptNational(shanghai, honest)
		w.acceptNational(zhejiang, other)
		w.startAll()
		advanceClock(time.Minute)
		w.assertNationalForkAt(shanghai, 3)
		w.assertNationalForkAt(zhejiang, 3)
	})
}

// Both provinces follow the same branch, so Zhejiang can learn of the fork only from Shanghai's
// summary. The branches differ from list 3 on.
func TestForkOfTheNationalListIsPassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		honest, other := newNationalBranches(w)
		w.acceptNational(shanghai, honest)
		if err := w.at[shanghai].reg.AcceptNationalLists(t.Context(), other); refusalCode(err) != trust.Equivocation {
			t.Fatalf("AcceptNationalLists(other branch) = %v, want %s", err, trust.Equivocation)
		}

		w.startAll()
		advanceClock(time.Minute)
		w.assertNationalForkAt(zhejiang, 3)
		if got := w.at[zhejiang].reg.View().National; got.Digest != w.National().Digest {
			t.Errorf("list in force = %d (%s), want the honest list 4", got.Sequence, got.Digest.Short())
		}
	})
}

// The peer's summary shows nothing unusual. Its head names a list of another branch. Shanghai
// fetches that branch, and finds that it differs from list 3 on.
func TestHeadThatNamesADifferentListRevealsTheFork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		honest, other := newNationalBranches(w)
		w.acceptNational(shanghai, honest)
		w.acceptNational(zhejiang, honest)
		w.startAll()
		advanceClock(time.Minute)

		// Zhejiang serves the other branch from now on, in which other[2] is list 4.
		reg := w.at[zhejiang].reg
		reg.mu.Lock()
		reg.nationalChain = append(reg.nationalChain[:1:1], other...)
		reg.mu.Unlock()
		w.Provinces[zhejiang].NextList(nil)
		doc := w.Provinces[zhejiang].NextHead(w.Now(), func(h *head.Head) {
			h.NationalList.Digest = must(national.Read(other[2])).Digest
		})

		candidate := &headCandidate{head: doc, sender: w.at[zhejiang].id}
		w.at[shanghai].node.exchanger.receiver.checkAndEnqueue(t.Context(), candidate)
		w.assertNationalForkAt(shanghai, 3)
	})
}
