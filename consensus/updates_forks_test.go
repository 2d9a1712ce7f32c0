package consensus

import (
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func (c *cluster) acceptNationalLists(lists ...*national.Document) error {
	var raws [][]byte
	for _, d := range lists {
		raws = append(raws, d.Raw)
	}

	return c.leader().AcceptNationalLists(c.t.Context(), raws)
}

func (c *cluster) mustAcceptNationalLists(lists ...*national.Document) {
	c.t.Helper()
	if err := c.acceptNationalLists(lists...); err != nil {
		c.t.Fatal(err)
	}
}

// A forkState is what a cluster knows about forks of the national list.
type forkState struct {
	proofs    int
	contested bool
}

// assertForkState checks the leader's evidence, and verifies each proof as a third party would.
func (c *cluster) assertForkState(when string, want forkState) {
	c.t.Helper()
	tx := c.leader().ReadTx()
	defer tx.Close()

	file := consensustest.Must(tx.Evidence())
	got := forkState{proofs: len(file.Proofs), contested: tx.View.IsContested}
	if got != want {
		c.t.Errorf("%s: fork state = %+v, want %+v", when, got, want)
	}

	for _, proof := range file.Proofs {
		if _, err := proof.Verify(c.world.NationalLists[0]); err != nil {
			c.t.Errorf("%s: Verify() = %v", when, err)
		}
	}
}

// A validly signed rival of any national list is stored as a proof. The national list stays
// contested until the keys that signed the rivals no longer meet the threshold. The coordinator has
// three keys and a threshold of two, and signs with the first two.
func TestNationalForkIsKeptAtAnySequence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		w := c.world
		signRivalAfter := func(of *national.Document, name string) *national.Document {
			return w.SignSuccessor(of, func(l *national.List) { l.Operator = name })
		}

		for range 3 {
			c.mustAcceptNationalLists(w.NextNational(nil))
		}

		rivalOfSecond := signRivalAfter(w.NationalLists[0], "other")
		rawPartlySigned := consensustest.Must(rivalOfSecond.List.Sign(w.NationalKeys[0]))
		partlySigned := consensustest.Must(national.Read(rawPartlySigned))
		assertRefused(t, "a rival with one signature of two",
			c.acceptNationalLists(partlySigned), trust.ThresholdMissed)
		c.assertForkState("after a partly signed list", forkState{proofs: 0, contested: false})

		assertRefused(t, "a rival of an earlier list", c.acceptNationalLists(rivalOfSecond), trust.Equivocation)
		assertRefused(t, "a second rival of that list",
			c.acceptNationalLists(signRivalAfter(w.NationalLists[0], "third")), trust.Equivocation)
		c.assertForkState("after two rivals of list 2", forkState{proofs: 1, contested: true})
		assertRefused(t, "the next number of another branch",
			c.acceptNationalLists(signRivalAfter(signRivalAfter(w.NationalLists[2], "other"), "longer")),
			trust.Equivocation)
		c.mustAcceptNationalLists(w.NextNational(nil))
		c.assertForkState("after a later list under the same keys", forkState{proofs: 2, contested: true})

		// The coordinator drops one of the two keys that signed the rivals.
		l := w.SignSuccessor(w.National(), func(l *national.List) { l.Keys = l.Keys[1:] }).List
		c.mustAcceptNationalLists(consensustest.Must(national.Read(consensustest.Must(l.Sign(w.NationalKeys...)))))
		c.stop(c.nodes[0])
		c.start(c.nodes[0])
		c.assertForkState("after the rotation and a restart", forkState{proofs: 2, contested: false})
		assertRefused(t, "a rival under retired keys",
			c.acceptNationalLists(signRivalAfter(w.NationalLists[1], "retired")), trust.Equivocation)
		c.assertForkState("after a rival under retired keys", forkState{proofs: 3, contested: false})
		again := consensustest.Must(signRivalAfter(w.NationalLists[0], "again").List.Sign(w.NationalKeys[1:]...))
		assertRefused(t, "a rival under the remaining keys",
			c.acceptNationalLists(consensustest.Must(national.Read(again))), trust.Equivocation)
		c.assertForkState("after a rival under the remaining keys", forkState{proofs: 4, contested: true})
	})
}

// Anybody may send a list, and its key proofs can cost a second. The refusal shows which check came
// first. The list has a false key proof and needs two signatures.
func TestSignaturesAreCheckedBeforeKeyProofs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		l := c.world.SignSuccessor(c.world.National(), nil).List
		l.Keys[2].Proof = l.Keys[1].Proof
		payload := consensustest.Must(strictjson.Marshal(&l))
		format := dsse.Format{PayloadType: national.PayloadType, MaxBytes: national.MaxBytes}
		for want, signers := range map[trust.RefusalCode]int{trust.ThresholdMissed: 1, trust.BadSignature: 2} {
			raw := consensustest.Must(format.Sign(payload, c.world.NationalKeys[:signers]...))
			assertRefused(t, "a list with a false key proof",
				c.leader().AcceptNationalLists(t.Context(), [][]byte{raw}), want)
		}
	})
}
