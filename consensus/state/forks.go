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

var forksKey = store.MetaKey("forks") // stores every registry.Fork

// LoadNationalList returns the stored national list with the given sequence number, or nil.
func LoadNationalList(r store.Reader, sequence uint64) (*national.Document, error) {
	return loadDocument(r, store.NationalListKey(sequence), national.ReadTrusted)
}

// FindFork returns the fork if candidate contradicts a list of the stored chain, which ends with
// currentList, and nil otherwise. The caller checks that candidate is fully signed.
func FindFork(r store.Reader, currentList, candidate *national.Document) (fork *registry.Fork, err error) {
	chainList := currentList
	if currentList != nil && candidate.Sequence < currentList.Sequence {
		if chainList, err = LoadNationalList(r, candidate.Sequence); err != nil {
			return nil, err
		}
	}

	if chainList == nil || !candidate.Contradicts(chainList) {
		return nil, nil
	}

	signers, err := candidate.SignersAmong(currentList.Keys, len(currentList.Keys))
	return &registry.Fork{Sequence: chainList.Sequence, Rival: candidate.Digest, Signers: signers}, err
}

// ForkRefusal returns the Equivocation refusal for the conflicting list of a fork.
func ForkRefusal(f *registry.Fork) error {
	return trust.Refuse(trust.Equivocation,
		"the national list has forked: %s contradicts list %d; the proof has been stored", f.Rival, f.Sequence)
}

// recordFork permanently stores a fork and its conflicting list, and returns the refusal for that
// list.
func (n *nationalChain) recordFork(b *store.Batch, f *registry.Fork, conflictingList *national.Document) error {
	// A known conflicting list is stored again if it has more signers, which may contest the list
	// in force.
	isKnown := slices.ContainsFunc(n.forks, func(o registry.Fork) bool {
		return o.Rival == f.Rival && len(o.Signers) >= len(f.Signers)
	})
	if !isKnown {
		n.forks = append(n.forks, *f)
		b.Set(forksKey, encode(n.forks))
		b.Set(store.ConflictingListKey(f.Rival), conflictingList.Raw)
	}

	return ForkRefusal(f)
}

func (n *nationalChain) isContested() bool {
	return slices.ContainsFunc(n.forks, func(f registry.Fork) bool { return f.Contests(n.list) })
}

// loadForkProof returns the two lists of a fork.
func loadForkProof(r store.Reader, f registry.Fork) (proof evidence.Proof, err error) {
	proof.Kind = evidence.KindNationalLists
	fail := func(err error) (evidence.Proof, error) {
		return proof, fmt.Errorf("reading the fork of national list %d: %w", f.Sequence, err)
	}

	if proof.A, err = r.Load(store.NationalListKey(f.Sequence)); err != nil {
		return fail(err)
	}

	if proof.B, err = r.Load(store.ConflictingListKey(f.Rival)); err != nil {
		return fail(err)
	}

	return proof, nil
}
