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
		mirrorCopy, err := nextRecoveryCopy(l.cfg.Store, progress)
		if err != nil {
			return err
		}

		if mirrorCopy == nil {
			return nil
		}

		var grant api.MirrorGrant
		if err := l.callJSON(ctx, tracker.RecoveryCopyPath, mirrorCopy, &grant); err != nil {
			return err
		}

		if grant.Recovered != nil && *grant.Recovered == *progress {
			return nil
		}

		progress = grant.Recovered
	}

	return nil
}

// nextRecoveryCopy returns the next part of the data that the cluster is missing, or nil. A mirror
// with proof that the province contradicted itself does not send a head, because its head may be
// the one that an earlier restore lost.
func nextRecoveryCopy(store Store, progress *api.RecoveredExtent) (_ *api.MirrorCopy, err error) {
	view := store.View()
	mirrorCopy := new(api.MirrorCopy)
	if view.National != nil && view.National.Sequence > progress.NationalList {
		lists, err := store.NationalChain(progress.NationalList+1, 1)
		if err != nil {
			return nil, err
		}

		if len(lists) == 0 {
			return nil, nil
		}

		return &api.MirrorCopy{NationalList: lists[0]}, nil
	}

	province := view.Provinces[progress.Province]
	targetLogSize := progress.Pinned
	switch {
	case province == nil:
		return nil, nil
	case province.Head != nil && province.Equivocation == nil && progress.NeedsHead(tracker.HeadSummary(province.Head)):
		mirrorCopy.Head = province.Head.Raw
		targetLogSize = province.Head.Log.Size
		if province.Head.TrustList.Digest != progress.TrustList {
			mirrorCopy.TrustList, err = store.ListEnvelope(province.Code, province.Head.TrustList.Digest)
		}

		if err != nil {
			return mirrorCopy, err
		}

		if progress.Leaves >= targetLogSize {
			return mirrorCopy, nil
		}
	case progress.Leaves >= targetLogSize:
		return nil, nil
	}

	level := statuslog.LargestSubtreeLevel(progress.Leaves, targetLogSize, maxCopyLevel)
	subtree, err := store.Subtree(province.Code, targetLogSize, level, progress.Leaves>>level, maxCopyBytes)
	if err != nil {
		return nil, err
	}

	if subtree == nil {
		return nil, nil
	}

	mirrorCopy.Level = uint64(subtree.Level)
	mirrorCopy.Index = subtree.Index
	mirrorCopy.Leaves = subtree.Leaves
	mirrorCopy.Path = subtree.Path
	return mirrorCopy, nil
}
