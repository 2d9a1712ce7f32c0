package adopt

import (
	"cmp"
	"runtime"
	"sync"
	"weak"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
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
func (a *Adopter) verifyLeaves(d *state.Reading, p *registry.Province, h *head.Document, l *list.Document, from uint64, leaves [][]byte) ([]uint64, error) {
	if len(leaves) == 0 {
		return nil, nil
	}
	checked, err := checkLeaves(a.signers.of(l), leaves, d.View.National.Policy.FormatVersion)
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

// listSigners is the index of a trust list's status keys. Its counter is only queried.
type listSigners struct {
	list    weak.Pointer[list.Document]
	counter *statuslog.Counter
}

// A signerCache keeps the last listSigners of each province. A list may have thousands of anchors and rarely changes.
type signerCache struct{ last sync.Map }

func (c *signerCache) of(l *list.Document) *statuslog.Counter {
	cached, _ := c.last.Load(l.Province)
	s, _ := cached.(listSigners)
	if s.list.Value() != l { // not the digest: only the keys of the stored copy have tables
		s = listSigners{weak.Make(l), statuslog.NewCounter(&l.List)}
		c.last.Store(l.Province, s)
	}
	return s.counter
}

// shareLeaves is the number of leaves that justifies another goroutine.
const shareLeaves = 8

// checkLeaves reads leaves and verifies their signatures, on all cores if they are many. format is the version in force. The error is
// that of the first malformed leaf.
func checkLeaves(signers *statuslog.Counter, leaves [][]byte, format int) ([]checkedLeaf, error) {
	checked := make([]checkedLeaf, len(leaves))
	shares := min(runtime.GOMAXPROCS(0), 1+len(leaves)/shareLeaves)
	errs := make([]error, shares)
	check := func(share int) {
		for i := share * len(leaves) / shares; i < (share+1)*len(leaves)/shares && errs[share] == nil; i++ {
			checked[i], errs[share] = checkLeaf(signers, leaves[i], format)
		}
	}
	var group sync.WaitGroup
	for share := 1; share < shares; share++ {
		group.Go(func() { check(share) })
	}
	check(0)
	group.Wait()
	return checked, cmp.Or(errs...)
}

func checkLeaf(signers *statuslog.Counter, raw []byte, format int) (none checkedLeaf, _ error) {
	leaf, err := statuslog.ReadLeaf(raw)
	if err != nil {
		return none, err
	}
	s, err := statuslog.ReadBatch(leaf.Signed)
	if err != nil {
		return none, err
	}
	if err := s.CheckFormat(format); err != nil {
		return none, err
	}
	meta := s.Meta(leaf.Position)
	key := signers.Signer(meta)
	_, why := signers.Key(meta)
	signed := key != nil && s.Verify(key)
	return checkedLeaf{position: leaf.Position, batch: s.Digest, size: len(raw), signed: signed, verified: signed && why == statuslog.Counts}, nil
}
