package packs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
)

// Encoding the sets reads no log, but takes time for each change that they hold. So the next
// encoding waits for reusePerChange times their number, but at most maxReuse. That is well within
// the default age of a fresh head.
const (
	encodeChange   = budget.Element / 5
	reusePerChange = 50 * time.Microsecond
	maxReuse       = 2 * time.Minute
)

// sets are the encoded result of a scan.
type sets struct {
	layers [][]pack.Set
	crls   []pack.CRL
	whole  statusParts // for all authorities

	lifetime    trust.Time // seconds for which a pack can make a credential valid
	from, until trust.Time // in [from, until), the same ends are within lifetime
	changes     int

	head     []byte          // the newest head whose log they cover
	lists    [3]trust.Digest // at that head: national list, applied trust list, published trust list
	reuseEnd time.Time       // no new encoding before
}

// setsOf returns current or recent sets of a province, or state.ErrBusy.
func (m *Maker) setsOf(r *state.ReadTx, published *registry.Province, now trust.Time) (*sets, error) {
	s, err := m.advance(r, published, m.budget)
	behind := errors.Is(err, budget.ErrExhausted)
	if err != nil && !behind {
		return nil, err
	}

	applied := r.View.Provinces[published.Code]
	lists := [3]trust.Digest{r.View.National.Digest, applied.List.Digest, published.List.Digest}
	clocks := applied.Entry.EffectiveClocks(r.View.National.Policy)
	lifetime := trust.Time(clocks.MaxHeadAge+clocks.Grace) + trust.Time(maxReuse/time.Second)

	last := s.sets
	current := last != nil && !behind && !s.changed && last.lifetime == lifetime && last.from <= now && now < last.until
	reusable := last != nil && last.lists == lists
	spent := m.budget.Err() != nil
	switch {
	case current:
	case reusable && m.cfg.Clock().Before(last.reuseEnd):
		return last, nil
	case reusable && spent && m.cfg.Clock().Before(last.reuseEnd.Add(maxReuse)):
		return last, nil // or a pack of many changing provinces might never fit into one request
	case spent:
		return nil, fmt.Errorf("%w: the log is long; ask again to continue", state.ErrBusy)
	default:
		encoded, err := s.encode(now, lifetime)
		if err != nil {
			return nil, err
		}

		_ = m.budget.Charge(encoded.changes, encodeChange) // stops the next province
		encoded.reuseEnd = m.cfg.Clock().Add(min(time.Duration(encoded.changes)*reusePerChange, maxReuse))
		s.sets = encoded
		s.changed = false
	}

	s.sets.head = published.Head.Raw
	s.sets.lists = lists
	return s.sets, nil
}

// encode returns the sets of a finished scan, without a head.
func (s *scan) encode(now, lifetime trust.Time) (*sets, error) {
	out := &sets{lifetime: lifetime, until: math.MaxInt64}
	var history pack.History
	for key, table := range s.tables {
		if s.packed(key) {
			table.merge()
			out.record(&history, key, table.sorted, now)
		}
	}

	out.layers = history.Layers()
	out.crls = slices.SortedFunc(maps.Values(s.crls), func(a, b pack.CRL) int {
		return bytes.Compare(a.Subject[:], b.Subject[:])
	})

	var err error
	out.whole, err = layersOf(out.layers, out.crls, nil)
	return out, err
}

// record adds the sorted changes of one set to history, except the ends that are still far away.
func (s *sets) record(history *pack.History, key setKey, changes []change, now trust.Time) {
	s.changes += len(changes)
	joins := false
	for i, c := range changes {
		firstOfSubject := i == 0 || c.id != changes[i-1].id
		joins = firstOfSubject || !joins
		at := trust.Time(c.recorded)

		// Sets have no dates, so a credential must be in the set of every pack that may still be in
		// use when the credential ends.
		if c.end != 0 {
			due := trust.Time(c.end) - s.lifetime
			if now < due {
				s.until = min(s.until, due)
				continue
			}

			s.from = max(s.from, due)
			at = max(at, due)
		}

		var subject trust.Subject // a pack has only the prefix
		binary.BigEndian.PutUint64(subject[:], c.id.prefix)
		history.Record(key.authority, key.kind, subject, joins, at)
	}
}
