package home

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/mirror/tracker"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// One copy has at most 2^copyLevel leaves and copyBytes of them, so that it arrives within
// callWithin on a slow link.
const (
	copyLevel = 10
	copyBytes = 1 << 20
)

// A Store is the mirror's signed data. The methods are those of state.Source.
type Store interface {
	View() *registry.View
	NationalChain(from uint64, maxBytes int) ([][]byte, error)
	ListEnvelope(p trust.Province, digest trust.Digest) ([]byte, error)
	Subtree(p trust.Province, size uint64, level uint, index uint64, maxBytes int) (*statuslog.Subtree, error)
}

// sendCopies sends a recovering cluster what it lacks of its own data, until it has all or makes no
// progress. has may be nil.
func (l *Link) sendCopies(ctx context.Context, has *api.Recovered) error {
	for has != nil {
		next, err := nextCopy(l.cfg.Store, has)
		if err != nil || next == nil {
			return err
		}

		var grant api.MirrorGrant
		if err := l.callJSON(ctx, tracker.CopyPath, next, &grant); err != nil {
			return err
		}

		if grant.Recovered != nil && *grant.Recovered == *has {
			return nil
		}

		has = grant.Recovered
	}

	return nil
}

// nextCopy returns the next piece that the cluster lacks, or nil. A mirror with proof that the province
// contradicted itself sends no head: its own may be the one that an earlier restore has lost.
func nextCopy(s Store, has *api.Recovered) (_ *api.MirrorCopy, err error) {
	v := s.View()
	next := new(api.MirrorCopy)
	if v.National != nil && v.National.Sequence > has.NationalList {
		lists, err := s.NationalChain(has.NationalList+1, 1)
		if err != nil || len(lists) == 0 {
			return nil, err
		}

		return &api.MirrorCopy{NationalList: lists[0]}, nil
	}

	p := v.Provinces[has.Province]
	size := has.Pinned
	switch {
	case p == nil:
		return nil, nil
	case p.Head != nil && p.Equivocation == nil && has.NeedsHead(tracker.HeadOf(p.Head)):
		next.Head = p.Head.Raw
		size = p.Head.Log.Size
		if p.Head.TrustList.Digest != has.TrustList {
			next.TrustList, err = s.ListEnvelope(p.Code, p.Head.TrustList.Digest)
		}

		if err != nil || has.Leaves >= size {
			return next, err
		}
	case has.Leaves >= size:
		return nil, nil
	}

	level := statuslog.LargestSubtreeLevel(has.Leaves, size, copyLevel)
	subtree, err := s.Subtree(p.Code, size, level, has.Leaves>>level, copyBytes)
	if err != nil || subtree == nil {
		return nil, err
	}

	next.Level = uint64(subtree.Level)
	next.Index = subtree.Index
	next.Leaves = subtree.Leaves
	next.Path = subtree.Path
	return next, nil
}
