package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// unpublishedLeaf is a leaf that was temporarily removed from this cluster's own log, by recovery
// or a new epoch.
type unpublishedLeaf struct {
	_        struct{} `cbor:",toarray"`
	Raw      []byte
	Verified bool
}

// moveToUnpublished removes the leaves starting at fromIndex, and saves them for appendUnpublished.
// Their batches were acknowledged and must not be lost. But they cannot stay, because the log that
// other provinces hold may have different leaves at those indexes.
func (l *statusLog) moveToUnpublished(b *store.Batch, fromIndex uint64) error {
	if fromIndex >= l.tree.Size() {
		return nil
	}

	for index := fromIndex; index < l.tree.Size(); index++ {
		raw, err := RawLeaf(b, l.province, index)
		if err != nil {
			return err
		}

		var metadata leafMetadata
		if err := loadRequired(b, l.db().metadataKey(index), &metadata); err != nil {
			return err
		}

		b.Set(
			store.UnpublishedLeafKey(l.province, metadata.Position),
			encode(unpublishedLeaf{Raw: raw, Verified: metadata.Verified}),
		)
	}

	return l.truncate(b, fromIndex)
}

// reservePositions prevents reuse of the positions in the log and of those that were saved as
// unpublished.
func (l *statusLog) reservePositions(b *store.Batch) error {
	l.reservedEndPosition = max(l.reservedEndPosition, l.end.Position)
	lower, upper := store.UnpublishedLeafRange(l.province)
	return scanRecords(b, lower, upper, func(_ []byte, savedLeaf *unpublishedLeaf) error {
		leaf, _, err := parseLeaf(savedLeaf.Raw)
		if err != nil {
			return asFatal(err)
		}

		l.reservedEndPosition = max(l.reservedEndPosition, leaf.Position+1)
		return nil
	})
}

// positionsPerSecond exceeds the rate of any cluster. At this rate positions last until the year 2242.
const positionsPerSecond = 1 << 20

// skipLostPositions prevents reuse of the positions of lost leaves. Heads give only the number of
// leaves, not their positions, so it skips every position that could have been assigned between
// 1970 and now.
func (l *statusLog) skipLostPositions(now trust.Time) {
	const maxSeconds = statuslog.MaxNumber / positionsPerSecond
	seconds := min(uint64(max(now, 0))+1, maxSeconds)
	l.reservedEndPosition = max(l.reservedEndPosition, seconds*positionsPerSecond)
}

// appendUnpublished appends the leaves that were saved as unpublished, in their old order, unless
// the log contains their batches. A leaf keeps its position unless the log has passed it, because
// corrections and the spans of keys name positions. Times are capped at notAfter.
func (l *statusLog) appendUnpublished(b *store.Batch, notBefore, notAfter trust.Time) error {
	lower, upper := store.UnpublishedLeafRange(l.province)
	savedLeaves, err := loadAll[unpublishedLeaf](b, lower, upper)
	if err != nil {
		return err
	}

	for _, savedLeaf := range savedLeaves {
		oldLeaf, signedBatch, err := parseLeaf(savedLeaf.Raw)
		if err != nil {
			return asFatal(err)
		}

		b.Delete(store.UnpublishedLeafKey(l.province, oldLeaf.Position))
		_, found, err := l.db().findReceipt(b, signedBatch.Digest)
		if err != nil {
			return err
		}

		if found {
			continue
		}

		position := oldLeaf.Position
		if position < l.end.Position {
			position = l.nextPosition()
		}

		recordedAt := max(min(oldLeaf.Recorded, notAfter), notBefore)
		if _, err := l.append(b, signedBatch, position, recordedAt, savedLeaf.Verified); err != nil {
			return err
		}
	}

	return nil
}
