package accept

import (
	"runtime"
	"sync"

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
}

// verifyLeaves verifies the signatures of leaves that h pins, and returns the indexes of those that
// fail under l. These leaves are stored, within the quota, but do not count. A malformed leaf is a
// refusal. h is nil for leaves that the national list pins, which have no quota. A key's span plays
// no part here: a leaf outside it does not count either, but its events stay void in a new epoch.
func (a *Verifier) verifyLeaves(
	tx *state.ReadTx,
	p *registry.Province,
	h *head.Document,
	l *pinnedList,
	from uint64,
	leaves [][]byte,
) ([]uint64, error) {
	if len(leaves) == 0 {
		return nil, nil
	}

	checked, err := checkLeaves(l.signers(), leaves)
	if err == nil && l.held != nil {
		err = l.held.CorruptionErr() // an unreadable key must not make a revocation count for nothing
	}

	if err != nil {
		return nil, err
	}

	if h != nil {
		if err := a.checkQuota(tx, p, h, checked); err != nil {
			return nil, err
		}
	}

	var unverified []uint64
	for i, leaf := range checked {
		if !leaf.signed {
			unverified = append(unverified, from+uint64(i))
		}
	}

	return unverified, nil
}

// A pinnedList is the verified trust list that a head pins: the stored one, or one that came with
// the head.
type pinnedList struct {
	Digest  trust.Digest
	held    *list.Indexed
	brought *list.Document
}

// signersOf returns a counter that knows at least the status keys of an authority and of the
// operator. It is only queried, and may be called concurrently.
type signersOf func(authority string) *statuslog.Counter

// signers loads the anchors of a stored list only for the authorities that it is asked about.
func (l *pinnedList) signers() signersOf {
	if l.brought != nil {
		all := statuslog.NewCounter(&l.brought.List)
		return func(string) *statuslog.Counter { return all }
	}

	var known sync.Map
	return func(authority string) *statuslog.Counter {
		counter, found := known.Load(authority)
		if !found {
			counter = statuslog.NewCounter(l.held.ForAuthority(authority))
			known.Store(authority, counter)
		}

		return counter.(*statuslog.Counter)
	}
}

// allSigners loads the whole list.
func (l *pinnedList) allSigners() (*statuslog.Counter, error) {
	if l.brought != nil {
		return statuslog.NewCounter(&l.brought.List), nil
	}

	return statuslog.NewCounter(&l.held.LoadAll().List), l.held.CorruptionErr()
}

// shareLeaves is the number of leaves that justifies another goroutine.
const shareLeaves = 8

// checkLeaves reads leaves and verifies their signatures, on all cores if they are many. The error
// is that of the first malformed leaf.
func checkLeaves(signers signersOf, leaves [][]byte) ([]checkedLeaf, error) {
	checked := make([]checkedLeaf, len(leaves))
	shares := min(runtime.GOMAXPROCS(0), 1+len(leaves)/shareLeaves)
	errs := make([]error, shares)
	check := func(share int) {
		for i := share * len(leaves) / shares; i < (share+1)*len(leaves)/shares && errs[share] == nil; i++ {
			checked[i], errs[share] = checkLeaf(signers, leaves[i])
		}
	}

	var group sync.WaitGroup
	for share := 1; share < shares; share++ {
		group.Go(func() { check(share) })
	}

	check(0)
	group.Wait()
	for _, err := range errs {
		if err != nil {
			return checked, err
		}
	}

	return checked, nil
}

func checkLeaf(of signersOf, raw []byte) (none checkedLeaf, _ error) {
	leaf, err := statuslog.ReadLeaf(raw)
	if err != nil {
		return none, err
	}

	s, err := statuslog.ReadBatch(leaf.RawBatch)
	if err != nil {
		return none, err
	}

	key := of(s.Authority).SignerKey(s.Meta(leaf.Position))
	return checkedLeaf{
		position: leaf.Position,
		batch:    s.Digest,
		size:     len(raw),
		signed:   key != nil && s.Verify(key),
	}, nil
}
