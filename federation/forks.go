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

// holdsNational reports whether the named list is in this cluster's chain. A list that cannot be
// compared counts as held: it precedes the cluster's first list, or it cannot be read now.
func (f *fetcher) holdsNational(named head.NationalRef) bool {
	n := f.registry.View().National
	if n == nil || named.Sequence > n.Sequence {
		return false
	}

	if named.Sequence == n.Sequence {
		return named.Digest == n.Digest
	}

	chain, err := f.registry.NationalChain(named.Sequence, 1)
	if err != nil || len(chain) == 0 {
		return true
	}

	d, err := national.ReadTrusted(chain[0])
	return err != nil || d.Sequence != named.Sequence || d.Digest == named.Digest
}

// findFork passes the source's first list that differs from this cluster's, up to number last, to
// the registry. Only that list must have the signatures of keys that this cluster knows. Two chains
// differ from their fork on, so a binary search finds it.
func (f *fetcher) findFork(ctx context.Context, source peer.ID, last uint64) error {
	var first []byte
	for low, high := uint64(1), last; low <= high; {
		middle := high - (high-low)/2
		lists, err := f.requestNational(ctx, source, wire.NationalRequest{From: middle})
		if err != nil {
			return err
		}

		d, err := national.ReadTrusted(lists[0])
		if err != nil {
			return err
		}

		if d.Sequence != middle || f.holdsNational(head.NationalRef{Sequence: middle, Digest: d.Digest}) {
			low = middle + 1
			continue
		}

		first = lists[0]
		high = middle - 1
		if f.holdsNational(head.NationalRef{Sequence: high, Digest: d.Previous}) {
			break
		}
	}

	if first == nil {
		return nil
	}

	return f.acceptNational(ctx, source, [][]byte{first})
}

// fetchRival fetches the first of a peer's rivals that this cluster lacks and has not requested
// from it.
func (f *fetcher) fetchRival(ctx context.Context, source peer.ID, rivals []trust.Digest) error {
	forks := f.registry.View().Forks
	for _, rival := range rivals {
		if !slices.ContainsFunc(forks, func(o registry.Fork) bool { return o.Rival == rival }) &&
			!f.claims.has(source, rival) {
			return f.claims.once(source, rival, func() error {
				return f.fetchNational(ctx, source, wire.NationalRequest{Rival: rival})
			})
		}
	}

	return nil
}

// A claim is a peer's statement that a national list with this digest exists.
type claim struct {
	source peer.ID
	digest trust.Digest
}

// A claimSet remembers the latest claims that were settled. A peer that lies settles only its own.
// The zero value is ready to use.
type claimSet struct {
	mu      sync.Mutex
	settled []claim
}

// maxClaims bounds a claimSet. A peer that invents digests only causes repeated fetches.
const maxClaims = 1024

func (s *claimSet) has(source peer.ID, digest trust.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.settled, claim{source, digest})
}

// once calls check unless the claim is settled. Success or a refusal settles it; after another
// error a later call tries again.
func (s *claimSet) once(source peer.ID, digest trust.Digest, check func() error) error {
	if s.has(source, digest) {
		return nil
	}

	err := check()
	if code := refusalCode(err); err == nil || (code != "" && code != trust.NotReady) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.settled = append(s.settled[max(0, len(s.settled)+1-maxClaims):], claim{source, digest})
	}

	return err
}
