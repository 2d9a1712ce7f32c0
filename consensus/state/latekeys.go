package state

import (
	"crypto/sha256"
	"sync"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// NowVerifiable returns the indexes of p's leaves that were stored unverified and that verify under
// the keys of l. It may omit leaves that stay outside the spans of their keys.
func NowVerifiable(v store.Reader, p *registry.Province, l *list.List, bad *BadLeaves) (indexes []uint64, err error) {
	db := logStore{p.Code}
	positions, counted, err := db.possiblyUnverified(v, p, l)
	if err != nil {
		return nil, err
	}

	counter := statuslog.NewCounter(l)
	err = db.eachMetadataAt(v, positions, counted, func(index uint64, k *leafMetadata) error {
		good, err := bad.verify(v, p.Code, k, counter)
		if good {
			indexes = append(indexes, index)
		}

		return err
	})
	if err != nil {
		return nil, err
	}

	rest, err := db.verifiable(v, counter, counted, p.Log.Size, bad)
	return append(indexes, rest...), err
}

// possiblyUnverified returns the positions that NowVerifiable must read among p's first counted
// leaves. A leaf that has counted under any list is verified.
func (db logStore) possiblyUnverified(
	v store.Reader,
	p *registry.Province,
	l *list.List,
) (positions []uint64, counted uint64, err error) {
	if p.List != nil {
		difference, err := db.differenceFrom(v, p.List.Digest, l.Signers())
		return unsettled(p.IgnoredLeaves, difference), p.Log.Size, err
	}

	// A rollback has dropped the list and its leaf count.
	k, err := db.newestCheckpoint(v, p.Log.Size, func(k *countCheckpoint) (bool, error) {
		return db.coversPrefix(v, &k.Counted, p.Log.Size)
	})
	if err != nil {
		return nil, 0, err
	}

	uncounted, err := k.Counted.uncounted()
	return unsettled(uncounted, 0), k.Counted.Size, err
}

// StagedVerifiable is NowVerifiable for the staged leaves below index to.
func (l Log) StagedVerifiable(v store.Reader, c *statuslog.Counter, to uint64, bad *BadLeaves) ([]uint64, error) {
	return l.db.verifiable(v, c, l.Tree.Size(), to, bad)
}

func (db logStore) verifiable(
	v store.Reader,
	c *statuslog.Counter,
	from, to uint64,
	bad *BadLeaves,
) (indexes []uint64, err error) {
	err = db.eachMetadata(v, from, to, func(index uint64, k *leafMetadata) error {
		good, err := bad.verify(v, db.code, k, c)
		if good {
			indexes = append(indexes, index)
		}

		return err
	})

	return indexes, err
}

// BadLeaves caches leaves with invalid signatures. A province may publish many of them and many
// trust lists, but each leaf is verified only once. The zero value is ready, and it is safe for
// concurrent use.
type BadLeaves struct {
	mu       sync.Mutex
	known    map[Digest]struct{} // by SHA-256 of the leaf, which names the key
	verified int                 // number of signature checks
}

// maxBadLeaves is the size at which the cache is cleared.
const maxBadLeaves = 1 << 19

// verify reports whether a leaf that is marked as unverified verifies under the keys of c.
func (b *BadLeaves) verify(v store.Reader, code trust.Province, k *leafMetadata, c *statuslog.Counter) (bool, error) {
	key := c.SignerKey(k.meta())
	if k.Verified || key == nil {
		return false, nil
	}

	raw, err := leafAt(v, code, k.Position)
	if err != nil {
		return false, err
	}

	leaf := Digest(sha256.Sum256(raw))
	b.mu.Lock()
	_, known := b.known[leaf]
	b.mu.Unlock()
	if known {
		return false, nil
	}

	_, s, err := readLeaf(raw)
	if err != nil {
		return false, fault(err)
	}

	good := s.Verify(key)
	b.mu.Lock()
	defer b.mu.Unlock()

	b.verified++

	// Only a failure under the key that the leaf names holds under every trust list.
	if good || s.KeyID != key.ID() {
		return good, nil
	}

	if b.known == nil || len(b.known) == maxBadLeaves {
		b.known = map[Digest]struct{}{}
	}

	b.known[leaf] = struct{}{}
	return false, nil
}

func (m *Machine) markLeaves(b *store.Batch, c *MarkLeaves) error {
	p := m.provinces[c.Province]
	if p == nil {
		return errStale
	}

	stored, _ := p.log.stagedTree()
	if err := checkIndexes(c.Verified, max(p.log.tree.Size(), stored.Size())); err != nil {
		return err
	}

	return p.log.setVerified(b, c.Verified)
}

// checkIndexes rejects more than MaxVerifiedLeaves indexes, and indexes beyond the log.
func checkIndexes(indexes []uint64, size uint64) error {
	if len(indexes) > MaxVerifiedLeaves {
		return trust.Refuse(trust.Malformed, "%d leaves verified with one command, want at most %d",
			len(indexes), MaxVerifiedLeaves)
	}

	for _, index := range indexes {
		if index >= size {
			return trust.Refuse(trust.Malformed, "leaf %d verified of a log of %d", index, size)
		}
	}

	return nil
}

// setVerified marks stored leaves as verified. The caller has checked the indexes.
func (l *statusLog) setVerified(b *store.Batch, indexes []uint64) error {
	for _, index := range indexes {
		var k leafMetadata
		key := l.db().metadataKey(index)
		if err := loadInto(b, key, &k); err != nil {
			return err
		}

		k.Verified = true
		b.Set(key, encode(k))
	}

	return nil
}

// checkVerified returns errStale unless the leader searched exactly the first size leaves for newly
// verifiable ones.
func checkVerified(basis Basis, size uint64, indexes []uint64) error {
	if basis.Size != size {
		return errStale
	}

	return checkIndexes(indexes, basis.Size)
}
