package home

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/mirror/tracker"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// One copy holds at most 2^maxCopyLevel leaves, totalling at most maxCopyBytes, so that it arrives
// within callTimeout on a slow link.
const (
	maxCopyLevel = 10
	maxCopyBytes = 1 << 20
)

// A Store is the mirror's signed data. The methods are those of state.Source.
type Store interface {
	View() *registry.View
	NationalChain(fromSequence uint64, maxBytes int) ([][]byte, error)
	ListEnvelope(province trust.Province, digest trust.Digest) ([]byte, error)
	Subtree(province trust.Province, size uint64, level uint, index uint64, maxBytes int) (*statuslog.Subtree, error)
}

// sendRecoveryCopies sends a recovering cluster the missing parts of its own data, until the
// cluster has everything or stops making progress. progress may be nil.
func (l *Link) sendRecoveryCopies(ctx context.Context, progress *api.RecoveredExtent) error {
	for progress != nil {
		piece, err := nextCopy(l.cfg.Store, progress)
		if err != nil || piece == nil {
			return err
		}

		var grant api.MirrorGrant
		if err := l.callJSON(ctx, tracker.CopyPath, piece, &grant); err != nil {
			return err
		}

		if grant.Recovered != nil && *grant.Recovered == *progress {
			return nil
		}

		progress = grant.Recovered
	}

	return nil
}

// nextCopy returns the next piece that the cluster is missing, or nil. A mirror with proof that the
// province contradicted itself does not send a head, because its head may be the one that an
// earlier restore lost.
func nextCopy(store Store, progress *api.RecoveredExtent) (_ *api.MirrorCopy, err error) {
	view := store.View()
	piece := new(api.MirrorCopy)
	if view.National != nil && view.National.Sequence > progress.NationalList {
		lists, err := store.NationalChain(progress.NationalList+1, 1)
		if err != nil || len(lists) == 0 {
			return nil, err
		}

		return &api.MirrorCopy{NationalList: lists[0]}, nil
	}

	province := view.Provinces[progress.Province]
	size := progress.Pinned
	switch {
	case province == nil:
		return nil, nil
	case province.Head != nil && province.Equivocation == nil && progress.NeedsHead(tracker.HeadOf(province.Head)):
		piece.Head = province.Head.Raw
		size = province.Head.Log.Size
		if province.Head.TrustList.Digest != progress.TrustList {
			piece.TrustList, err = store.ListEnvelope(province.Code, province.Head.TrustList.Digest)
		}

		if err != nil || progress.Leaves >= size {
			return piece, err
		}
	case progress.Leaves >= size:
		return nil, nil
	}

	level := statuslog.LargestSubtreeLevel(progress.Leaves, size, maxCopyLevel)
	subtree, err := store.Subtree(province.Code, size, level, progress.Leaves>>level, maxCopyBytes)
	if err != nil || subtree == nil {
		return nil, err
	}

	piece.Level = uint64(subtree.Level)
	piece.Index = subtree.Index
	piece.Leaves = subtree.Leaves
	piece.Path = subtree.Path
	return piece, nil
}
