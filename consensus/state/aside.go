package state

import (
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// asideLeaf is a leaf that stood beyond the last head when the cluster became unsettled.
type asideLeaf struct {
	_        struct{} `cbor:",toarray"`
	Raw      []byte
	Verified bool
}

// setAside takes the leaves from an index on out of the log, to be appended again later: the cluster may have
// published something else there. A second call finds nothing. In a new session their positions are not given again.
func (l *statusLog) setAside(b *store.Batch, from uint64) error {
	if from >= l.tree.Size() {
		return nil
	}
	for index := from; index < l.tree.Size(); index++ {
		raw, err := b.Load(l.db().leafKey(index))
		if err != nil {
			return err
		}
		var k mark
		if err := loadInto(b, l.db().markKey(index), &k); err != nil {
			return err
		}
		b.Set(store.AsideKey(l.code, k.Position), encode(asideLeaf{Raw: raw, Verified: k.Verified}))
	}
	return l.truncate(b, from)
}

// keepPositions makes sure that no position of the log, or of what was set aside, is given again.
func (l *statusLog) keepPositions(b *store.Batch) error {
	l.given = max(l.given, l.end.Position)
	lower, upper := store.AsideKeys(l.code)
	return scan(b, lower, upper, func(_ []byte, a *asideLeaf) error {
		leaf, _, err := readLeaf(a.Raw)
		if err != nil {
			return fault(err)
		}
		l.given = max(l.given, leaf.Position+1)
		return nil
	})
}

// positionsPerSecond is more than any cluster can give. With it positions last until the year 2242.
const positionsPerSecond = 1 << 20

// skipUnknown makes sure that no position is given again that this cluster gave before a moment, although it may have lost
// leaves that it published: heads tell how many there were, and neither their positions nor what earlier sessions and
// generations had. So the next one lies beyond all that can have been given since 1970.
func (l *statusLog) skipUnknown(until trust.Time) {
	l.given = max(l.given, min(uint64(max(until, 0))+1, statuslog.MaxNumber/positionsPerSecond)*positionsPerSecond)
}

// appendAside appends what was set aside and the log does not hold, in the old order. Where nothing was taken back,
// every leaf gets its old position and time; else positions and times are new, and so receipts are for the old ones.
func (l *statusLog) appendAside(b *store.Batch, notBefore trust.Time) error {
	lower, upper := store.AsideKeys(l.code)
	aside, err := loadAll[asideLeaf](b, lower, upper)
	if err != nil {
		return err
	}
	for _, a := range aside {
		old, s, err := readLeaf(a.Raw)
		if err != nil {
			return fault(err)
		}
		b.Delete(store.AsideKey(l.code, old.Position))
		_, found, err := l.db().receipt(b, s.Digest)
		if err == nil && !found {
			_, err = l.append(b, s, max(old.Recorded, notBefore), a.Verified)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
