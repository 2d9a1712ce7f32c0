package accept

import (
	"context"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// AcceptNationalLists verifies a chain of national lists and proposes the new ones. All provinces
// offer a new list at about the same time. The first request does the work, even if its caller gives
// up, and the others then find the list stored.
func (v *Verifier) AcceptNationalLists(ctx context.Context, req NationalListsRequest) (state.Reply, error) {
	if len(req.Chain) == 0 {
		return state.Reply{}, trust.Refuse(trust.Malformed, "the request must contain at least one national list")
	}

	docs := make([]*national.Document, len(req.Chain))
	for i, raw := range req.Chain {
		var err error
		if docs[i], err = national.ReadTrusted(raw); err != nil {
			return state.Reply{}, err
		}
	}

	unlock, err := acquire(ctx, v.nationalSem, "another national list is being evaluated")
	if err != nil {
		return state.Reply{}, err
	}

	return v.listTasks.run(ctx, unlock, func(ctx context.Context) (state.Reply, error) {
		return v.cfg.Proposer.VerifyAndCommit(ctx, func(tx *state.ReadTx) (any, error) {
			return v.VerifyNationalLists(ctx, tx, docs)
		})
	})
}

// VerifyNationalLists returns the command that accepts the new lists of a chain or records a fork,
// or nil if no list is new. It verifies the key proofs of a list only after its signatures, because
// anybody can send a list.
func (v *Verifier) VerifyNationalLists(ctx context.Context, tx *state.ReadTx, docs []*national.Document) (any, error) {
	command := &state.AcceptNationalLists{Now: v.cfg.Now(), Pin: v.cfg.Pin}
	latestList := tx.View.National
	if latestList != nil {
		command.PreviousDigest = latestList.Digest
	}

	for _, doc := range docs {
		storedRaw, err := tx.StoreReader().Load(store.NationalListKey(doc.Sequence))
		if err != nil {
			return nil, fmt.Errorf("reading national list %d: %w", doc.Sequence, err)
		}

		if storedRaw != nil && isSameNationalList(storedRaw, doc) {
			continue
		}

		if len(command.Envelopes) == 0 {
			if isFork, err := provesFork(tx, doc); err != nil {
				return nil, err
			} else if isFork {
				command.Envelopes = [][]byte{doc.Raw}
				return command, nil
			}
		}

		if err := v.checkSuccessor(latestList, doc); err != nil {
			return nil, err
		}

		latestList = doc
		command.Envelopes = append(command.Envelopes, doc.Raw)
	}

	if len(command.Envelopes) == 0 {
		return nil, nil
	}

	var err error
	command.Findings, err = v.reevaluateLists(ctx, tx, latestList)
	command.Now = v.cfg.Now() // last, or a long evaluation would look like a jump of the clock
	return command, err
}

// checkSuccessor verifies doc as the successor of prev, or as the first list if prev is nil.
func (v *Verifier) checkSuccessor(prev, doc *national.Document) (err error) {
	if prev == nil {
		err = doc.CheckPinned(v.cfg.Pin)
	} else {
		err = doc.CheckFollows(prev)
	}

	if err != nil {
		return err
	}

	if err := doc.CheckNotFromFuture(v.cfg.Now(), doc.Policy.Skew); err != nil {
		return err
	}

	return doc.CheckKeyProofs()
}

// provesFork reports whether doc proves a fork that the cluster must store. Retired keys can sign
// any number of conflicting lists, so an additional fork at the same sequence number is refused
// without being stored, unless it is the first fork that contests the list in force.
func provesFork(tx *state.ReadTx, doc *national.Document) (bool, error) {
	fork, err := state.FindFork(tx.StoreReader(), tx.View.National, doc)
	if err != nil {
		return false, err
	}

	if fork == nil {
		return false, nil
	}

	predecessor, err := loadForkPredecessor(tx, doc.Sequence)
	if err != nil {
		return false, fmt.Errorf("reading national list %d: %w", doc.Sequence-1, err)
	}

	if err := doc.CheckSignedAsSuccessor(predecessor); err != nil {
		return false, err
	}

	isKnown := slices.ContainsFunc(tx.View.Forks, func(f registry.Fork) bool { return f.Sequence == fork.Sequence })
	if isKnown && (tx.View.IsContested || !fork.Contests(tx.View.National)) {
		return false, state.ForkRefusal(fork)
	}

	return true, doc.CheckKeyProofs()
}

// loadForkPredecessor returns the national list whose keys must have signed a fork at sequence.
func loadForkPredecessor(tx *state.ReadTx, sequence uint64) (*national.Document, error) {
	predecessor, err := state.LoadNationalList(tx.StoreReader(), sequence-1)
	if err != nil {
		return nil, err
	}

	if predecessor == nil { // the fork is at the cluster's first list
		return state.LoadNationalList(tx.StoreReader(), sequence)
	}

	return predecessor, nil
}

func isSameNationalList(raw []byte, doc *national.Document) bool {
	storedList, err := national.ReadTrusted(raw)
	return err == nil && storedList.Digest == doc.Digest
}

// PublishTrustList verifies and evaluates a trust list and proposes it.
func (v *Verifier) PublishTrustList(ctx context.Context, req TrustListRequest) (state.Reply, error) {
	doc, release, err := v.readList(ctx, req.Raw)
	if err != nil {
		return state.Reply{}, err
	}

	unlock, err := acquire(ctx, v.publishSem, "another trust list is being published")
	if err != nil {
		release()
		return state.Reply{}, err
	}

	releaseBoth := func() {
		unlock()
		release()
	}

	return v.listTasks.run(ctx, releaseBoth, func(ctx context.Context) (state.Reply, error) {
		return v.publishTrustList(ctx, doc)
	})
}

func (v *Verifier) publishTrustList(ctx context.Context, doc *list.Document) (state.Reply, error) {
	return v.cfg.Proposer.VerifyAndCommit(ctx, func(tx *state.ReadTx) (any, error) {
		entry, province, err := tx.View.Member(doc.Province)
		if err != nil {
			return nil, err
		}

		if !province.IsLocal {
			return nil, trust.Refuse(trust.ForeignProvince,
				"the trust lists of %s must be published on its own cluster; this cluster belongs to %s",
				doc.Province, v.cfg.LocalProvince)
		}

		if err := doc.CheckSigned(entry); err != nil {
			return nil, err
		}

		if err := doc.CheckCompressedSize(); err != nil {
			return nil, err
		}

		if err := v.ensureListBlocks(ctx); err != nil {
			return nil, err
		}

		basis, verifiedIndexes, err := v.ReverifyStoredLeaves(tx, province, doc)
		if err != nil {
			return nil, err
		}

		command := &state.PublishTrustList{Basis: basis}
		if command.Metadata, err = v.EvaluateNewList(ctx, tx, province, doc, verifiedIndexes); err != nil {
			return nil, err
		}

		if command.Raw, err = v.prepareList(ctx, tx, doc); err != nil {
			return nil, err
		}

		command.VerifiedIndexes, err = v.markExcessLeavesVerified(ctx, province, verifiedIndexes)
		command.Now = v.cfg.Now() // last, or a long evaluation would look like a jump of the clock
		return command, err
	})
}

// ReverifyStoredLeaves returns the basis of a verification, and the indexes of stored leaves that
// newList makes verifiable.
func (v *Verifier) ReverifyStoredLeaves(
	tx *state.ReadTx,
	province *registry.Province,
	newList *list.Document,
) (state.VerificationBasis, []uint64, error) {
	basis := state.VerificationBasis{NationalDigest: tx.View.National.Digest, LogSize: province.Log.Size}
	if newList == nil || (province.List != nil && province.List.Digest == newList.Digest) {
		return basis, nil, nil
	}

	indexes, err := state.NewlyVerifiableLeaves(tx.StoreReader(), province, &newList.List, &v.badLeaves)
	return basis, indexes, err
}

// markExcessLeavesVerified proposes MarkLeavesVerified commands until the remaining indexes fit
// into the command that carries the list. It returns the remaining indexes.
func (v *Verifier) markExcessLeavesVerified(
	ctx context.Context,
	province *registry.Province,
	verifiedIndexes []uint64,
) ([]uint64, error) {
	for len(verifiedIndexes) > state.MaxVerifiedLeaves {
		_, err := v.cfg.Proposer.Commit(ctx, &state.MarkLeavesVerified{
			Province:        province.Code,
			VerifiedIndexes: verifiedIndexes[:state.MaxVerifiedLeaves],
		})
		if err != nil {
			return nil, fmt.Errorf("marking verified leaves of %s: %w", province.Code, err)
		}

		verifiedIndexes = verifiedIndexes[state.MaxVerifiedLeaves:]
	}

	return verifiedIndexes, nil
}

// readList parses a compressed list in its turn. Unless it fails, the caller must call release.
func (v *Verifier) readList(ctx context.Context, compressed []byte) (_ *list.Document, release func(), err error) {
	if release, err = v.cfg.Source.ListTurns.Await(ctx, list.SizeOf(compressed)); err != nil {
		return nil, nil, err
	}

	doc, err := list.ReadCompressed(compressed)
	if err != nil {
		release()
		return nil, nil, err
	}

	return doc, release, nil
}
