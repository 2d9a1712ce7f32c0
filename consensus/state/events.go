package state

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// maxEvents bounds the events read for one subject, so that an authority cannot exhaust a verifier's memory. It allows years of hourly
// CRLs.
const maxEvents = 1 << 16

// ErrTooManyEvents is returned when an authority has more than 65,536 events about a subject.
var ErrTooManyEvents = fmt.Errorf("there are more than %d", maxEvents)

// maxOfEach bounds the events per authority in a query for all authorities. An authority with more is omitted and cannot crowd out the
// others.
const maxOfEach = 1 << 10

// Events returns an authority's counting events about a subject, in log order. It ignores staged leaves. More than 65,536 events are an
// error. An empty authority selects all authorities that have at most 1,024 events. v must be the database view that p belongs to.
func Events(v *store.View, p *registry.Province, authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	if kind == statuslog.KindDispute { // every verdict asks, and many logs have none
		if has, err := v.HasEvents(p.Code, uint8(kind)); !has {
			return nil, fault(err)
		}
	}
	if authority == "" {
		return eventsOfAll(v, p, kind, subject)
	}
	var entries []statuslog.Entry
	err := v.ScanPrefix(store.AuthorityPrefix(p.Code, uint8(kind), subject, authority), func(key, _ []byte) error {
		entry, counts, err := countedEvent(v, p, key)
		if counts && entry.Subject == subject && entry.Authority == authority {
			if len(entries) == maxEvents {
				return ErrTooManyEvents
			}
			entries = append(entries, entry)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the events of a subject of %s: %w", p.Code, err)
	}
	inLogOrder(entries)
	return entries, nil
}

func eventsOfAll(v *store.View, p *registry.Province, kind statuslog.Kind, subject trust.Subject) (entries []statuslog.Entry, err error) {
	said, omitted := map[string]int{}, p.Log.End // the position of the last leaf whose authority has too many
	skip := func(position uint64) bool { return position == omitted || uncounted(p, position) }
	err = v.ScanPrefix(store.EventPrefix(p.Code, uint8(kind), subject), func(key, _ []byte) error {
		entry, counts, err := readEvent(v, p.Code, key, skip)
		if counts && entry.Subject == subject {
			if said[entry.Authority]++; said[entry.Authority] <= maxOfEach {
				entries = append(entries, entry)
			} else {
				omitted = entry.Ref.Position
			}
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the events of a subject of %s: %w", p.Code, err)
	}
	entries = slices.DeleteFunc(entries, func(e statuslog.Entry) bool { return said[e.Authority] > maxOfEach })
	inLogOrder(entries)
	return entries, nil
}

// inLogOrder sorts entries, which the database orders by authority.
func inLogOrder(entries []statuslog.Entry) {
	slices.SortFunc(entries, func(a, b statuslog.Entry) int { return compareRefs(a.Ref, b.Ref) })
}

func compareRefs(a, b statuslog.EventRef) int {
	return cmp.Or(cmp.Compare(a.Position, b.Position), cmp.Compare(a.Index, b.Index))
}

// countedEvent reads one event of p's log, and whether it counts.
func countedEvent(r store.Reader, p *registry.Province, key []byte) (e statuslog.Entry, counts bool, err error) {
	return readEvent(r, p.Code, key, func(position uint64) bool { return uncounted(p, position) })
}

// uncounted reports whether the leaf at a position is staged, dropped or does not count.
func uncounted(p *registry.Province, position uint64) bool {
	return position >= p.Log.End || p.NotCounting.Has(position) || dropped(p.Compaction, position)
}

// dropped reports whether d, which may be nil, drops a position. Dropped leaves remain stored until they are swept.
func dropped(d *compaction.Document, position uint64) bool { return d != nil && d.Drops(position) }

// eventKeys calls f with the index and key of each event of a leaf. The keys are nearly sorted, which makes the database much faster. f
// must not keep them.
func eventKeys(p trust.Province, position uint64, s *statuslog.SignedBatch, f func(index int, key []byte)) {
	order := make([]uint64, len(s.Events))
	for i := range order {
		order[i] = binary.BigEndian.Uint64(s.Events[i].Subject[:])&^0xffff | uint64(i)
	}
	slices.Sort(order)
	keys, key := store.NewLeafIndex(p, s.Authority, position), make([]byte, 0, 40)
	for _, o := range order {
		i := int(o & 0xffff)
		f(i, keys.AppendKey(key, uint8(s.Events[i].Kind), s.Events[i].Subject, uint32(i)))
	}
}
