package state

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var forksKey = store.MetaKey("forks") // all registry.Fork

// StoredNational returns the national list of the chain with a sequence, or nil.
func StoredNational(r store.Reader, sequence uint64) (*national.Document, error) {
	return loadDocument(r, store.NationalKey(sequence), national.ReadTrusted)
}

// FindFork returns the fork if d contradicts a list of the stored chain, which ends with inForce,
// and nil otherwise. The caller checks that d is fully signed.
func FindFork(r store.Reader, inForce, d *national.Document) (fork *registry.Fork, err error) {
	held := inForce
	if inForce != nil && d.Sequence < inForce.Sequence {
		if held, err = StoredNational(r, d.Sequence); err != nil {
			return nil, err
		}
	}

	if held == nil || !d.Contradicts(held) {
		return nil, nil
	}

	signers, err := d.SignersAmong(inForce.Keys, len(inForce.Keys))
	return &registry.Fork{Sequence: held.Sequence, Rival: d.Digest, Signers: signers}, err
}

// ForkRefusal returns the Equivocation refusal for the rival of a fork.
func ForkRefusal(f *registry.Fork) error {
	return trust.Refuse(trust.Equivocation, "the national list has forked: %s contradicts list %d; the proof is kept",
		f.Rival, f.Sequence)
}

// recordFork stores a fork and its rival for ever, and returns the refusal of the rival.
func (n *nationalChain) recordFork(b *store.Batch, f *registry.Fork, rival *national.Document) error {
	// A known rival is stored again if it has more signers, which may contest the list in force.
	known := slices.ContainsFunc(n.forks, func(o registry.Fork) bool {
		return o.Rival == f.Rival && len(o.Signers) >= len(f.Signers)
	})
	if !known {
		n.forks = append(n.forks, *f)
		b.Set(forksKey, encode(n.forks))
		b.Set(store.RivalKey(f.Rival), rival.Raw)
	}

	return ForkRefusal(f)
}

func (n *nationalChain) contested() bool {
	return slices.ContainsFunc(n.forks, func(f registry.Fork) bool { return f.Contests(n.list) })
}

// forkProof returns the two lists of a fork.
func forkProof(r store.Reader, f registry.Fork) (proof evidence.Proof, err error) {
	proof.Kind = evidence.KindNationalLists
	if proof.A, err = r.Load(store.NationalKey(f.Sequence)); err == nil {
		proof.B, err = r.Load(store.RivalKey(f.Rival))
	}

	if err != nil {
		return proof, fmt.Errorf("reading the fork of national list %d: %w", f.Sequence, err)
	}

	return proof, nil
}
