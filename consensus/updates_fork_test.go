package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog/statuslogtest"
)

// The proof of a fork is stored on every node and survives a restart and a new epoch. A third party
// can verify the export with the national list alone.
func TestForkIsKeptAndExported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		p.Append(now(), p.SignBatch(1, consensustest.Revocation("a")))
		first := p.NextHead(now(), nil)
		m := c.follower()
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
			t.Fatal(err)
		}

		originalLeaves := p.Leaves
		time.Sleep(time.Second)
		p.ResetLog()
		p.Append(now(), p.SignBatch(1, consensustest.Revocation("b")))
		p.Append(now(), p.SignBatch(2, consensustest.Revocation("c")))
		second := p.NextHead(now(), nil)
		proof := evidence.Proof{
			Kind:     evidence.KindLeaves,
			Province: foreign,
			A:        first.Raw,
			B:        second.Raw,
			Fork:     statuslogtest.FindFork(t, originalLeaves, p.Leaves),
		}

		invalidProof := proof
		fork := *proof.Fork
		fork.Index = 1
		invalidProof.Fork = &fork
		got := refusalCode(m.AcceptProof(t.Context(), invalidProof))
		if got != trust.Malformed && got != trust.RootMismatch {
			t.Errorf("AcceptProof(a fork that proves nothing) = %q, want a refusal of the fork", got)
		}

		if m.View().Provinces[foreign].Equivocation != nil {
			t.Fatal("a fork that proves nothing was kept")
		}

		for range 2 {
			if err := m.AcceptProof(t.Context(), proof); err != nil {
				t.Errorf("AcceptProof(a fork) = %v, want no error", err)
			}
		}

		c.assertStatesEqual()
		c.stop(c.nodes[2])
		c.start(c.nodes[2])
		c.waitForReplication()
		for _, m := range c.nodes {
			v := m.View().Provinces[foreign]
			if v.Equivocation == nil {
				t.Fatalf("%s: Equivocation is nil", m.id)
			}

			if v.Equivocation.Fork == nil {
				t.Errorf("%s: Equivocation.Fork is nil", m.id)
			}

			if v.Head.Digest != first.Digest {
				t.Errorf("%s: head digest = %v, want %v", m.id, v.Head.Digest, first.Digest)
			}
		}

		firstNationalList := c.world.National()
		state := national.LogState{Size: 1, Root: statuslogtest.NewSide(t, originalLeaves).Log.Root}
		c.startEpoch(foreign, state)
		c.waitForReplication()
		tx := m.ReadTx()
		defer tx.Close()

		if tx.View.Provinces[foreign].Equivocation != nil {
			t.Error("the province counts as contradicting itself in its new epoch")
		}

		f, err := tx.Evidence()
		if err != nil {
			t.Fatalf("Evidence() = %v, want nil", err)
		}

		if len(f.Proofs) != 1 {
			t.Fatalf("number of proofs = %d, want 1", len(f.Proofs))
		}

		if f.Proofs[0].Kind != evidence.KindLeaves {
			t.Fatalf("kind of the proof = %v, want %v", f.Proofs[0].Kind, evidence.KindLeaves)
		}

		read, err := evidence.Read(consensustest.Must(f.Marshal()))
		if err != nil {
			t.Fatal(err)
		}

		if why, err := read.Proofs[0].Verify(firstNationalList); err != nil || why == "" {
			t.Errorf("Verify(the exported proof) = %q, %v, want it to hold under the national list alone", why, err)
		}
	})
}

// A proof from another cluster is accepted whichever head of the epoch is stored, and stops further
// heads. It is rejected if it concerns the local province or another epoch, or if no head is stored.
func TestProofIsAcceptedFromAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		p.Append(now(), p.SignBatch(1, consensustest.Revocation("a")))
		first := p.NextHead(now(), nil)
		conflicting := first.Head
		conflicting.Issued++
		second := consensustest.Must(conflicting.Sign(p.HeadKey()))
		time.Sleep(time.Second)
		third := p.NextHead(now(), nil)
		proof := evidence.Proof{Kind: evidence.KindHeads, Province: foreign, A: first.Raw, B: second}

		m := c.follower()
		if got := refusalCode(m.AcceptProof(t.Context(), proof)); got != trust.Incomplete {
			t.Errorf("AcceptProof() with no head = %q, want %q", got, trust.Incomplete)
		}

		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
			t.Fatal(err)
		}

		if got := m.View().Provinces[foreign].Head.Digest; got != third.Digest {
			t.Fatalf("held is head %s, want the third", got.Short())
		}

		stranger := consensustest.Must(conflicting.Sign(c.world.Provinces[local].HeadKey()))
		signInNextEpoch := func(change func(*head.Head)) []byte {
			h := conflicting
			h.Epoch++
			change(&h)
			return consensustest.Must(h.Sign(p.HeadKey()))
		}

		for name, test := range map[string]struct {
			proof evidence.Proof
			want  trust.RefusalCode
		}{
			"a stranger's head": {
				evidence.Proof{Kind: evidence.KindHeads, Province: foreign, A: first.Raw, B: stranger},
				trust.UnknownKey,
			},
			"no contradiction": {
				evidence.Proof{Kind: evidence.KindHeads, Province: foreign, A: first.Raw, B: third.Raw},
				trust.Malformed,
			},
			"another epoch": {evidence.Proof{
				Kind:     evidence.KindHeads,
				Province: foreign,
				A:        signInNextEpoch(func(*head.Head) {}),
				B:        signInNextEpoch(func(h *head.Head) { h.Issued++ }),
			}, trust.WrongEpoch},
			"the local province": {
				evidence.Proof{Kind: evidence.KindHeads, Province: local, A: first.Raw, B: second},
				trust.ForeignProvince,
			},
			"national lists": {
				evidence.Proof{Kind: evidence.KindNationalLists, A: first.Raw, B: second},
				trust.UnknownProvince,
			},
		} {
			if got := refusalCode(m.AcceptProof(t.Context(), test.proof)); got != test.want {
				t.Errorf("AcceptProof(%s) = %q, want %q", name, got, test.want)
			}
		}

		if m.View().Provinces[foreign].Equivocation != nil {
			t.Fatal("a proof that was refused was kept")
		}

		if err := m.AcceptProof(t.Context(), proof); err != nil {
			t.Fatal(err)
		}

		c.waitForReplication()
		c.assertStatesEqual()
		for _, m := range c.nodes {
			v := m.View().Provinces[foreign]
			if v.Equivocation == nil {
				t.Errorf("%s: Equivocation is nil", m.id)
			}

			if v.Head.Digest != third.Digest {
				t.Errorf("%s: head digest = %v, want %v", m.id, v.Head.Digest, third.Digest)
			}
		}

		time.Sleep(time.Second)
		p.NextHead(now(), nil)
		if got := refusalCode(m.AcceptUpdate(t.Context(), newUpdateFromLeaf(p, noList, 1))); got != trust.Equivocation {
			t.Errorf("AcceptUpdate(an additional head) = %q, want %q", got, trust.Equivocation)
		}
	})
}
