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

// NewlyVerifiableLeaves returns the indexes of p's leaves that were stored unverified and that
// verify under the keys of trustList. It may omit leaves that stay outside the spans of their keys.
func NewlyVerifiableLeaves(
	v store.Reader,
	p *registry.Province,
	trustList *list.List,
	badLeaves *BadLeafCache,
) (indexes []uint64, err error) {
	db := logStore{p.Code}
	positions, countedSize, err := db.possiblyUnverifiedPositions(v, p, trustList)
	if err != nil {
		return nil, err
	}

	counter := statuslog.NewCounter(trustList)
	err = db.eachMetadataAt(v, positions, countedSize, func(index uint64, metadata *leafMetadata) error {
		isValid, err := badLeaves.reverifyLeaf(v, p.Code, metadata, counter)
		if isValid {
			indexes = append(indexes, index)
		}

		return err
	})
	if err != nil {
		return nil, err
	}

	laterIndexes, err := db.verifiableLeaves(v, counter, countedSize, p.Log.Size, badLeaves)
	return append(indexes, laterIndexes...), err
}

// possiblyUnverifiedPositions returns the positions that NewlyVerifiableLeaves must read among the
// first countedSize leaves of p. A leaf that has counted under any list is already verified.
func (db logStore) possiblyUnverifiedPositions(
	v store.Reader,
	p *registry.Province,
	trustList *list.List,
) (positions []uint64, countedSize uint64, err error) {
	if p.List != nil {
		differencePosition, err := db.firstDifferenceFrom(v, p.List.Digest, trustList.Signers())
		return positionsToRecheck(p.IgnoredLeaves, differencePosition), p.Log.Size, err
	}

	// A rollback has dropped the list and its counting state.
	checkpoint, err := db.newestCheckpoint(v, p.Log.Size, func(k *countCheckpoint) (bool, error) {
		return db.coversPrefix(v, &k.LeafCount, p.Log.Size)
	})
	if err != nil {
		return nil, 0, err
	}

	ignoredLeaves, err := checkpoint.LeafCount.decodeIgnoredLeaves()
	return positionsToRecheck(ignoredLeaves, 0), checkpoint.LeafCount.Size, err
}

// VerifiableStagedLeaves is like NewlyVerifiableLeaves, for the staged leaves below endIndex.
func (l StoredLog) VerifiableStagedLeaves(
	v store.Reader,
	counter *statuslog.Counter,
	endIndex uint64,
	badLeaves *BadLeafCache,
) ([]uint64, error) {
	return l.db.verifiableLeaves(v, counter, l.Tree.Size(), endIndex, badLeaves)
}

func (db logStore) verifiableLeaves(
	v store.Reader,
	counter *statuslog.Counter,
	from, to uint64,
	badLeaves *BadLeafCache,
) (indexes []uint64, err error) {
	err = db.eachMetadata(v, from, to, func(index uint64, metadata *leafMetadata) error {
		isValid, err := badLeaves.reverifyLeaf(v, db.province, metadata, counter)
		if isValid {
			indexes = append(indexes, index)
		}

		return err
	})

	return indexes, err
}

// BadLeafCache caches leaves with invalid signatures. A province may publish many of them and many
// trust lists, but each leaf is verified only once. The zero value is ready to use and safe for
// concurrent use.
type BadLeafCache struct {
	mu                  sync.Mutex
	digests             map[Digest]struct{} // SHA-256 of each leaf; the leaf includes its key ID
	signatureCheckCount int
}

// maxBadLeaves is the size at which the cache is cleared.
const maxBadLeaves = 1 << 19

// reverifyLeaf reports whether a leaf that is marked as unverified verifies under the keys of
// counter.
func (b *BadLeafCache) reverifyLeaf(
	v store.Reader,
	province trust.Province,
	metadata *leafMetadata,
	counter *statuslog.Counter,
) (bool, error) {
	key := counter.SignerKey(metadata.toLeafMeta())
	if metadata.Verified || key == nil {
		return false, nil
	}

	raw, err := rawLeafAtPosition(v, province, metadata.Position)
	if err != nil {
		return false, err
	}

	leafDigest := Digest(sha256.Sum256(raw))
	b.mu.Lock()
	_, isKnownBad := b.digests[leafDigest]
	b.mu.Unlock()
	if isKnownBad {
		return false, nil
	}

	_, signedBatch, err := parseLeaf(raw)
	if err != nil {
		return false, asFatal(err)
	}

	isValid := signedBatch.Verify(key)
	b.mu.Lock()
	defer b.mu.Unlock()

	b.signatureCheckCount++

	// Only a failure under the key that the leaf names holds under every trust list.
	if isValid || signedBatch.KeyID != key.ID() {
		return isValid, nil
	}

	if b.digests == nil || len(b.digests) == maxBadLeaves {
		b.digests = map[Digest]struct{}{}
	}

	b.digests[leafDigest] = struct{}{}
	return false, nil
}

func (m *Machine) markLeavesVerified(b *store.Batch, cmd *MarkLeavesVerified) error {
	p := m.provinces[cmd.Province]
	if p == nil {
		return errStale
	}

	stagedTree, _ := p.log.treeWithStaged()
	if err := checkLeafIndexes(cmd.VerifiedIndexes, max(p.log.tree.Size(), stagedTree.Size())); err != nil {
		return err
	}

	return p.log.setVerified(b, cmd.VerifiedIndexes)
}

// checkLeafIndexes rejects more than MaxVerifiedLeaves indexes, and indexes beyond the log.
func checkLeafIndexes(indexes []uint64, size uint64) error {
	if len(indexes) > MaxVerifiedLeaves {
		return trust.Refuse(trust.Malformed, "the command marks %d leaves as verified, must be at most %d",
			len(indexes), MaxVerifiedLeaves)
	}

	for _, index := range indexes {
		if index >= size {
			return trust.Refuse(trust.Malformed, "cannot mark leaf %d as verified: the log size is %d", index, size)
		}
	}

	return nil
}

// setVerified marks stored leaves as verified. The caller has checked the indexes.
func (l *statusLog) setVerified(b *store.Batch, indexes []uint64) error {
	for _, index := range indexes {
		var metadata leafMetadata
		key := l.db().metadataKey(index)
		if err := loadRequired(b, key, &metadata); err != nil {
			return err
		}

		metadata.Verified = true
		b.Set(key, encode(metadata))
	}

	return nil
}

// checkVerifiedIndexes returns errStale unless the leader searched exactly the first size leaves
// for newly verifiable ones.
func checkVerifiedIndexes(basis VerificationBasis, size uint64, indexes []uint64) error {
	if basis.LogSize != size {
		return errStale
	}

	return checkLeafIndexes(indexes, basis.LogSize)
}
