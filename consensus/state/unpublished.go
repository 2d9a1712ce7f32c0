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

// saveUnpublished removes the leaves from an index on, and saves them for appendUnpublished. Their
// batches were acknowledged and must not be lost. But they cannot stay, because the log that other
// provinces hold may have different leaves at those indexes.
func (l *statusLog) saveUnpublished(b *store.Batch, from uint64) error {
	if from >= l.tree.Size() {
		return nil
	}

	for index := from; index < l.tree.Size(); index++ {
		raw, err := Leaf(b, l.code, index)
		if err != nil {
			return err
		}

		var k leafMetadata
		if err := loadInto(b, l.db().metadataKey(index), &k); err != nil {
			return err
		}

		b.Set(store.UnpublishedKey(l.code, k.Position), encode(unpublishedLeaf{Raw: raw, Verified: k.Verified}))
	}

	return l.truncate(b, from)
}

// reservePositions prevents reuse of the positions in the log and of those that were saved as
// unpublished.
func (l *statusLog) reservePositions(b *store.Batch) error {
	l.given = max(l.given, l.end.Position)
	lower, upper := store.UnpublishedKeys(l.code)
	return scan(b, lower, upper, func(_ []byte, a *unpublishedLeaf) error {
		leaf, _, err := readLeaf(a.Raw)
		if err != nil {
			return fault(err)
		}

		l.given = max(l.given, leaf.Position+1)
		return nil
	})
}

// positionsPerSecond exceeds the rate of any cluster. At this rate positions last until the year 2242.
const positionsPerSecond = 1 << 20

// skipUnknown prevents reuse of the positions of lost leaves. Heads give only the number of leaves, not
// their positions, so it skips every position that could have been assigned between 1970 and until.
func (l *statusLog) skipUnknown(until trust.Time) {
	const maxSeconds = statuslog.MaxNumber / positionsPerSecond
	seconds := min(uint64(max(until, 0))+1, maxSeconds)
	l.given = max(l.given, seconds*positionsPerSecond)
}

// appendUnpublished appends the leaves that were saved as unpublished, in their old order, unless
// the log contains their batches. A leaf keeps its position unless the log has passed it, because
// corrections and the spans of keys name positions. Times are capped at notAfter.
func (l *statusLog) appendUnpublished(b *store.Batch, notBefore, notAfter trust.Time) error {
	lower, upper := store.UnpublishedKeys(l.code)
	saved, err := loadAll[unpublishedLeaf](b, lower, upper)
	if err != nil {
		return err
	}

	for _, a := range saved {
		old, s, err := readLeaf(a.Raw)
		if err != nil {
			return fault(err)
		}

		b.Delete(store.UnpublishedKey(l.code, old.Position))
		_, found, err := l.db().receipt(b, s.Digest)
		if err != nil {
			return err
		}

		if found {
			continue
		}

		position := old.Position
		if position < l.end.Position {
			position = l.nextPosition()
		}

		recorded := max(min(old.Recorded, notAfter), notBefore)
		if _, err := l.append(b, s, position, recorded, a.Verified); err != nil {
			return err
		}
	}

	return nil
}
