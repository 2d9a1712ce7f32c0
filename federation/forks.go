package federation

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// hasNationalList reports whether the national list that ref identifies is in this cluster's chain.
// It also returns true if the list cannot be compared, because it precedes the cluster's first list
// or cannot be read at the moment.
func (f *fetcher) hasNationalList(ref head.NationalRef) bool {
	current := f.registry.View().National
	if current == nil || ref.Sequence > current.Sequence {
		return false
	}

	if ref.Sequence == current.Sequence {
		return ref.Digest == current.Digest
	}

	chain, err := f.registry.NationalChain(ref.Sequence, 1)
	if err != nil {
		return true
	}

	if len(chain) == 0 {
		return true
	}

	doc, err := national.ReadTrusted(chain[0])
	if err != nil {
		return true
	}

	precedesFirstList := doc.Sequence != ref.Sequence
	return precedesFirstList || doc.Digest == ref.Digest
}

// findNationalFork finds the source's first national list, up to lastSequence, that differs from
// this cluster's, and passes it to the registry. Only that list needs to be signed by keys that
// this cluster knows. Two chains differ in every list from the fork onwards, so a binary search
// finds the fork.
func (f *fetcher) findNationalFork(ctx context.Context, source peer.ID, lastSequence uint64) error {
	var firstDivergentList []byte
	for low, high := uint64(1), lastSequence; low <= high; {
		middle := high - (high-low)/2
		lists, err := f.requestNationalLists(ctx, source, wire.NationalRequest{From: middle})
		if err != nil {
			return err
		}

		doc, err := national.ReadTrusted(lists[0])
		if err != nil {
			return err
		}

		if doc.Sequence != middle || f.hasNationalList(head.NationalRef{Sequence: middle, Digest: doc.Digest}) {
			low = middle + 1
			continue
		}

		firstDivergentList = lists[0]
		high = middle - 1
		if f.hasNationalList(head.NationalRef{Sequence: high, Digest: doc.Previous}) {
			break
		}
	}

	if firstDivergentList == nil {
		return nil
	}

	return f.acceptNationalLists(ctx, source, [][]byte{firstDivergentList})
}

// fetchRivalList fetches the first of a peer's rival national lists that this cluster does not have
// and has not yet requested from that peer.
func (f *fetcher) fetchRivalList(ctx context.Context, source peer.ID, rivalDigests []trust.Digest) error {
	forks := f.registry.View().Forks
	for _, rival := range rivalDigests {
		if !slices.ContainsFunc(forks, func(o registry.Fork) bool { return o.Rival == rival }) &&
			!f.nationalListClaims.isSettled(source, rival) {
			return f.nationalListClaims.checkOnce(source, rival, func() error {
				return f.fetchAndAcceptNationalLists(ctx, source, wire.NationalRequest{Rival: rival})
			})
		}
	}

	return nil
}

// A nationalListClaim is a peer's statement that a national list with this digest exists.
type nationalListClaim struct {
	source peer.ID
	digest trust.Digest
}

// A claimSet remembers the latest claims that were settled. A peer that lies can settle only its
// own claims. The zero value is ready to use.
type claimSet struct {
	mu            sync.Mutex
	settledClaims []nationalListClaim
}

// maxClaims bounds a claimSet. A peer that invents digests only causes repeated fetches.
const maxClaims = 1024

func (s *claimSet) isSettled(source peer.ID, digest trust.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.settledClaims, nationalListClaim{source, digest})
}

// checkOnce calls check unless the claim is already settled. Success or a refusal settles the
// claim; after any other error, a later call tries again.
func (s *claimSet) checkOnce(source peer.ID, digest trust.Digest, check func() error) error {
	if s.isSettled(source, digest) {
		return nil
	}

	err := check()
	code := refusalCode(err)
	isFinalRefusal := code != "" && code != trust.NotReady
	if err == nil || isFinalRefusal {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.settledClaims = append(
			s.settledClaims[max(0, len(s.settledClaims)+1-maxClaims):],
			nationalListClaim{source, digest},
		)
	}

	return err
}
