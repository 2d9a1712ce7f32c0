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

func (c *cluster) accept(lists ...*national.Document) error {
	var raws [][]byte
	for _, d := range lists {
		raws = append(raws, d.Raw)
	}

	return c.leader().AcceptNationalLists(c.t.Context(), raws)
}

func (c *cluster) mustAccept(lists ...*national.Document) {
	c.t.Helper()
	if err := c.accept(lists...); err != nil {
		c.t.Fatal(err)
	}
}

// checkForks also verifies each proof as a third party would.
func (c *cluster) checkForks(when string, proofs int, contested bool) {
	c.t.Helper()
	d := c.leader().ReadTx()
	defer d.Close()

	file := consensustest.Must(d.Evidence())
	if len(file.Proofs) != proofs || d.View.IsContested != contested {
		c.t.Errorf("%s: %d proofs, contested %v, want %d and %v",
			when, len(file.Proofs), d.View.IsContested, proofs, contested)
	}

	for _, proof := range file.Proofs {
		if _, err := proof.Verify(c.world.NationalLists[0]); err != nil {
			c.t.Errorf("%s: Verify() = %v", when, err)
		}
	}
}

func TestNationalForkIsKeptAtAnySequence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		w := c.world
		branch := func(of *national.Document, name string) *national.Document {
			return w.SignSuccessor(of, func(l *national.List) { l.Operator = name })
		}

		for range 3 {
			c.mustAccept(w.NextNational(nil))
		}

		two := branch(w.NationalLists[0], "other")
		half := consensustest.Must(national.Read(consensustest.Must(two.List.Sign(w.NationalKeys[0]))))
		wantCode(t, "a rival with one signature of two", c.accept(half), trust.ThresholdMissed)
		c.checkForks("after a partly signed list", 0, false)

		wantCode(t, "a rival of an earlier list", c.accept(two), trust.Equivocation)
		wantCode(t, "a second rival of that list", c.accept(branch(w.NationalLists[0], "third")), trust.Equivocation)
		c.checkForks("after two rivals of list 2", 1, true)
		wantCode(t, "the next number of another branch",
			c.accept(branch(branch(w.NationalLists[2], "other"), "longer")), trust.Equivocation)
		c.mustAccept(w.NextNational(nil))
		c.checkForks("after a later list under the same keys", 2, true)

		// The coordinator drops one of the two keys that signed the rivals.
		l := w.SignSuccessor(w.National(), func(l *national.List) { l.Keys = l.Keys[1:] }).List
		c.mustAccept(consensustest.Must(national.Read(consensustest.Must(l.Sign(w.NationalKeys...)))))
		c.stop(c.nodes[0])
		c.start(c.nodes[0])
		c.checkForks("after the rotation and a restart", 2, false)
		wantCode(t, "a rival under retired keys", c.accept(branch(w.NationalLists[1], "retired")), trust.Equivocation)
		c.checkForks("after a rival under retired keys", 3, false)
		again := consensustest.Must(branch(w.NationalLists[0], "again").List.Sign(w.NationalKeys[1:]...))
		wantCode(t, "a rival under the remaining keys",
			c.accept(consensustest.Must(national.Read(again))), trust.Equivocation)
		c.checkForks("after a rival under the remaining keys", 4, true)
	})
}

// Anybody may send a list, and its key proofs can cost a second. The refusal shows which check came
// first.
func TestSignaturesAreCheckedBeforeKeyProofs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		l := c.world.SignSuccessor(c.world.National(), nil).List
		l.Keys[2].Proof = l.Keys[1].Proof
		payload := consensustest.Must(strictjson.Marshal(&l))
		format := dsse.Format{PayloadType: national.PayloadType, MaxBytes: national.MaxBytes}
		for want, signers := range map[trust.RefusalCode]int{trust.ThresholdMissed: 1, trust.BadSignature: 2} {
			raw := consensustest.Must(format.Sign(payload, c.world.NationalKeys[:signers]...))
			wantCode(t, "a list with a false key proof",
				c.leader().AcceptNationalLists(t.Context(), [][]byte{raw}), want)
		}
	})
}
