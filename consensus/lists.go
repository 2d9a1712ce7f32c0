package consensus

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/internal/accept"
)

// AcceptNationalLists appends national lists, given in ascending order, and skips those already
// stored. A cluster's first list must be the pinned one. Refusals are those of package national;
// lists that precede a refused one may remain accepted. A fully signed list that contradicts the
// stored chain is rejected as Equivocation, and stored as the proof of a fork. The call is
// idempotent. Once the leader has started to evaluate a list, it finishes even if ctx is done.
func (r *Registry) AcceptNationalLists(ctx context.Context, chain [][]byte) error {
	_, err := r.PublishNationalLists(ctx, chain)
	return err
}

// PublishNationalLists is like AcceptNationalLists and also returns a Raft index at which the lists
// are in force.
func (r *Registry) PublishNationalLists(ctx context.Context, chain [][]byte) (index uint64, err error) {
	for _, req := range accept.SplitNationalChain(r.View(), chain) {
		reply, err := r.submit(ctx, req)
		if err != nil {
			return 0, fmt.Errorf("accepting a national list: %w", err)
		}

		index = reply.Index
	}

	return index, nil
}

// PublishTrustList puts a trust list of this province in force. A large list must be in the form of
// list.Compress. It is idempotent. Refusals: those of package list, ForeignProvince and NotReady.
// After ErrCountInProgress, call it again.
func (r *Registry) PublishTrustList(ctx context.Context, raw []byte) error {
	_, err := r.PublishTrustListWithIndex(ctx, raw)
	return err
}

// PublishTrustListWithIndex is like PublishTrustList and also returns a Raft index at which the
// list is in force.
func (r *Registry) PublishTrustListWithIndex(ctx context.Context, raw []byte) (index uint64, err error) {
	reply, err := r.submit(ctx, accept.TrustListRequest{Raw: raw})
	if err != nil {
		return 0, fmt.Errorf("publishing a trust list: %w", err)
	}

	return reply.Index, nil
}
