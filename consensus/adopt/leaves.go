package adopt

import (
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A checkedLeaf is the result of checking one leaf of a foreign log.
type checkedLeaf struct {
	position uint64
	batch    trust.Digest
	size     int
	signed   bool // by a key that is listed for its signer at any position
	verified bool // by a key that is listed for this position
}

// verifyLeaves verifies the signatures of leaves that h pins, and returns the indexes of those that fail under l. These leaves are
// stored, within the quota, but do not count. A malformed leaf is a refusal.
func (a *Adopter) verifyLeaves(d *reading.Reading, p *registry.Province, h *head.Document, l *list.Document, from uint64, leaves [][]byte) ([]uint64, error) {
	checked, err := checkLeaves(l, leaves, d.View.National.Policy.FormatVersion)
	if err != nil {
		return nil, err
	}
	if err := a.checkQuota(d, p, h, checked); err != nil {
		return nil, err
	}
	var unverified []uint64
	for i, leaf := range checked {
		if !leaf.verified {
			unverified = append(unverified, from+uint64(i))
		}
	}
	return unverified, nil
}

// checkLeaves reads leaves and verifies their signatures, on all cores. format is the version in force.
func checkLeaves(l *list.Document, leaves [][]byte, format int) ([]checkedLeaf, error) {
	counter := statuslog.NewCounter(&l.List)
	checked := make([]checkedLeaf, len(leaves))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, raw := range leaves {
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return nil, err
		}
		s, err := statuslog.ReadBatch(leaf.Signed)
		if err != nil {
			return nil, err
		}
		if err := s.CheckFormat(format); err != nil {
			return nil, err
		}
		one := &checked[i]
		one.position, one.batch, one.size = leaf.Position, s.Digest, len(raw)
		meta := s.Meta(leaf.Position)
		key := counter.Signer(meta)
		if key == nil {
			continue
		}
		_, why := counter.Key(meta)
		group.Go(func() error {
			one.signed = s.Verify(key)
			one.verified = one.signed && why == statuslog.Counts
			return nil
		})
	}
	return checked, group.Wait()
}
